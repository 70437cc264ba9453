//! The task network as agents and load balancers are told of it. `roadstead_core::network` has its rules.
//!
//! `view` makes each agent's part from a snapshot, with `names`, `security_groups` and `translations`. `table` does the same for a
//! load balancer. `report` reads what agents say, and `sessions` is the leader's memory of both directions.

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
use roadstead_core::action::why::Subject;
use roadstead_core::id::{ClusterName, ServiceId};
use roadstead_core::network::problems;
use roadstead_core::state::service::Service;

use security_groups::SecurityGroups;
pub(crate) use sessions::{Sessions, ViewReceiver};
pub(crate) use view::{Views, cidr};

/// A host that is cut off has a problem with every other one.
const MOST_PROBLEMS: usize = 20;

/// Says what is wrong with the task network.
pub(crate) fn problems(state: &ClusterState) -> Vec<String> {
    told(
        state,
        [
            SecurityGroups::listener_problems(state),
            state.shared_port_problems(),
            problems::of_hosts(state, |_| true),
        ]
        .concat(),
        state.services.values().map(AsRef::as_ref),
    )
}

/// Says what is wrong with the task network as far as it concerns a task, a service or a host.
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
            let service = state.services.get(&ServiceId {
                cluster: cluster.clone(),
                service: name.clone(),
            });
            let tasks = service
                .into_iter()
                .flat_map(|service| state.live_tasks_of(&service.id));
            (
                tasks.map(|task| &task.container_instance).collect(),
                service,
            )
        }
    };
    told(
        state,
        problems::of_hosts(state, |id| hosts.contains(id)),
        service.into_iter().map(AsRef::as_ref),
    )
}

fn told<'a>(
    state: &ClusterState,
    mut problems: Vec<String>,
    services: impl Iterator<Item = &'a Service>,
) -> Vec<String> {
    let groups = SecurityGroups::of(state);
    problems.extend(services.flat_map(|service| groups.problems_of(state, service)));
    if problems.len() > MOST_PROBLEMS {
        let more = problems.drain(MOST_PROBLEMS..).count();
        problems.push(format!(
            "And {more} more; `ctl why` tells those of one host or service."
        ));
    }
    problems
}
