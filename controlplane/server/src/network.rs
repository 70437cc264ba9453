//! Distributes the task network's configuration to agents and load balancers. The rules are in
//! `roadstead_core::network`.
//!
//! `view` builds each agent's configuration from a snapshot, using `names`, `security_groups` and `translations`.
//! `table` does the same for a load balancer. `report` parses agent reports, and `sessions` holds the leader's latest
//! view and report for each agent.

mod ipv6;
pub(crate) mod named;
pub(crate) mod names;
mod private_zones;
pub(crate) mod report;
mod security_groups;
mod sessions;
pub(crate) mod table;
mod translations;
mod view;

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::id::subject::Subject;
use roadstead_core::id::{ClusterName, ServiceId};
use roadstead_core::network::problems;
use roadstead_core::state::service::Service;

pub(crate) use names::has_other_fixed_names;
use security_groups::SecurityGroups;
pub(crate) use sessions::{IssuedView, SentView, Sessions, ViewReceiver, ViewSender};
pub(crate) use view::{Views, cidr};

/// Limits the list, because a partitioned host produces one problem per peer.
const MAX_PROBLEMS: usize = 20;

/// Lists the task network's problems.
pub(crate) fn problems(state: &ClusterState) -> Vec<String> {
    problems_with(state, state.shared_port_problems())
}

/// Lists the task network's problems, among them those of `shared_ports`.
pub(crate) fn problems_with(state: &ClusterState, shared_ports: Vec<String>) -> Vec<String> {
    with_service_problems(
        state,
        [
            SecurityGroups::listener_problems(state),
            shared_ports,
            problems::of_hosts(state, |_| true),
        ]
        .concat(),
        state.services.values().map(AsRef::as_ref),
    )
}

/// Lists the task network problems that affect a task, service or host.
pub(crate) fn problems_of(
    state: &ClusterState,
    cluster: &ClusterName,
    subject: &Subject,
) -> Vec<String> {
    let (hosts, service): (BTreeSet<_>, _) = match subject {
        Subject::Instance(id) => ([id].into(), None),
        Subject::Task(id) => {
            let task = state.tasks.get(id);
            (
                task.iter().map(|task| &task.container_instance).collect(),
                task.and_then(|task| state.service_of(task)),
            )
        }
        Subject::Service(name) => {
            let service = state.services.get(&ServiceId::new(cluster, name.clone()));
            let tasks = service
                .into_iter()
                .flat_map(|service| state.live_tasks_of(&service.id));
            (
                tasks.map(|task| &task.container_instance).collect(),
                service,
            )
        }
    };
    with_service_problems(
        state,
        problems::of_hosts(state, |id| hosts.contains(id)),
        service.into_iter().map(AsRef::as_ref),
    )
}

fn with_service_problems<'a>(
    state: &ClusterState,
    mut problems: Vec<String>,
    services: impl Iterator<Item = &'a Service>,
) -> Vec<String> {
    let groups = SecurityGroups::from_state(state);
    problems.extend(services.flat_map(|service| groups.problems_of(state, service)));
    if problems.len() > MAX_PROBLEMS {
        let more = problems.drain(MAX_PROBLEMS..).count();
        problems.push(format!(
            "And {more} more; `ctl why` shows the problems of one host or service."
        ));
    }
    problems
}
