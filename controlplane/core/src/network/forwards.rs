//! Sends the connections to a stopping or stopped task's address on to its service, for clients that cache DNS answers.

use std::net::Ipv4Addr;

use super::names::{has_primary_check, named_tasks};
use crate::ClusterState;
use crate::state::network::ADDRESS_REUSE_DELAY;
use crate::state::service::Service;
use crate::state::task::{DesiredStatus, Task};
use crate::state::task_definition::NetworkMode;

/// Enough to spread the load of stale clients.
const MAX_TARGETS: usize = 32;

#[derive(Debug, PartialEq, Eq)]
pub struct Forward {
    pub addresses: Vec<Ipv4Addr>,
    pub targets: Vec<Ipv4Addr>,
    /// The service's own tasks. To them, an address stands for one peer.
    pub exempt_clients: Vec<Ipv4Addr>,
}

#[must_use]
pub fn of_service(state: &ClusterState, service: &Service) -> Option<Forward> {
    let live = || state.live_tasks_of(&service.id);
    let stopping = live().filter(|task| task.desired_status == DesiredStatus::Stopped);
    let stopped = state
        .stopped_tasks_of(&service.id)
        .filter(|task| still_holds_address(state, task));
    let addresses = Vec::from_iter(
        stopping
            .chain(stopped)
            .filter_map(|task| forwardable_address(task)),
    );
    if addresses.is_empty() || has_primary_check(state, service) {
        return None;
    }

    let serving =
        named_tasks(state, service).filter(|task| task.desired_status == DesiredStatus::Running);
    let targets = Vec::from_iter(
        serving
            .filter_map(|task| task.assigned_address)
            .take(MAX_TARGETS),
    );
    (!targets.is_empty()).then(|| Forward {
        addresses,
        targets,
        exempt_clients: live().filter_map(|task| task.assigned_address).collect(),
    })
}

/// Numbered replicas are not interchangeable.
fn forwardable_address(task: &Task) -> Option<Ipv4Addr> {
    task.assigned_address
        .filter(|_| task.settings.replica.is_none() && task.running_since.is_some())
}

/// An address is held back for the last task that had it. Any earlier one stopped at least a whole delay before that.
fn still_holds_address(state: &ClusterState, task: &Task) -> bool {
    let host = state
        .network
        .hosts
        .get(&task.container_instance)
        .filter(|_| state.member(&task.container_instance).is_some());
    let held_until = host
        .zip(task.assigned_address)
        .and_then(|(host, address)| *host.taken.get(&address)?);
    held_until
        .zip(task.times.stopped)
        .is_some_and(|(until, stopped)| {
            until.distance(stopped.after(ADDRESS_REUSE_DELAY)) < ADDRESS_REUSE_DELAY / 2
        })
}

/// Returns whether forwarding reaches every client, so that a task need not wait for cached DNS answers to expire.
#[must_use]
pub fn cover_all_clients(state: &ClusterState) -> bool {
    let is_covered = |task: &Task| {
        forwardable_address(task).is_some()
            && state.service_of(task).is_some_and(|service| {
                service.spec.settings.registries.is_empty() && !has_primary_check(state, service)
            })
    };
    let mut waiting = state
        .draining_tasks()
        .filter(|task| super::names::leaves_first(state, task))
        .peekable();
    if waiting.peek().is_none() || !waiting.all(|task| is_covered(task)) {
        return false;
    }

    // A host's own connections are not forwarded.
    let mut definitions = state
        .services_with_tasks()
        .filter_map(|service| state.task_definitions.get(&service.spec.task_definition));
    definitions.all(|definition| definition.content.network_mode != NetworkMode::Host)
}
