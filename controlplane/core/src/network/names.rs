//! Which tasks the names of a service lead to, and when a task that has left them may stop.

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::deployment::passes_checks;
use crate::state::service::{ALL_TRAFFIC, Service, ServiceRegistry};
use crate::state::task::Task;
use crate::{ClusterState, Command, Timestamp, weights};

/// How long a client may keep an answer.
pub const TTL: Duration = Duration::from_secs(1);
/// The zone of internal load balancers.
pub const OF_LOAD_BALANCERS: &str = "elb.internal";

/// Returns the name by which containers reach a load balancer.
#[must_use]
pub fn of_load_balancer(name: &crate::id::LoadBalancerName) -> String {
    format!("{name}.{OF_LOAD_BALANCERS}").to_ascii_lowercase()
}
/// For the answer that was on its way, and the request that follows it.
const MARGIN: Duration = Duration::from_millis(500);
/// A host that does not take new names holds up a stop for so long at most.
const LONGEST_WAIT: Duration = Duration::from_secs(10);

/// Returns the tasks that the names of a service lead to: those that run, pass their checks, and whose host is heard from. Of
/// two revisions side by side, one that gets no production traffic is left out.
pub fn named_tasks<'a>(
    state: &'a ClusterState,
    service: &'a Service,
) -> impl Iterator<Item = &'a Task> {
    let side_by_side = service.primary().progress.keeps_old_tasks();
    let share = side_by_side.then(|| weights::shares(state, service).production);
    let tasks = state
        .live_tasks_of(&service.id)
        .map(AsRef::as_ref)
        .filter(|task| {
            let idle_at = if service.is_primary(task) {
                0
            } else {
                ALL_TRAFFIC
            };
            passes_checks(state, service, task) && share != Some(idle_at)
        });
    let (heard, silent): (Vec<_>, Vec<_>) = tasks.partition(|task| {
        let instance = state.container_instances.get(&task.container_instance);
        instance.is_some_and(|instance| instance.agent_connected)
    });
    // Only their agent may be away, and an empty answer helps nobody.
    if heard.is_empty() { silent } else { heard }.into_iter()
}

/// Returns the address that names give for a task: its own, or else that of its host.
#[must_use]
pub fn address(state: &ClusterState, task: &Task) -> Option<Ipv4Addr> {
    match state.member(&task.container_instance) {
        Some(host) => task
            .assigned_address
            .or(host.address())
            .or(Some(host.subnet.gateway())),
        None => state
            .container_instances
            .get(&task.container_instance)?
            .address
            .parse()
            .ok(),
    }
}

/// Returns the port of a task's SRV record, which goes with its `address`.
#[must_use]
pub fn registered_port(task: &Task, registry: &ServiceRegistry) -> Option<u16> {
    let port = registry.container_port.or(registry.port)?;
    if task.assigned_address.is_some() {
        return Some(port);
    }
    let containers = task.containers.iter().filter(|one| {
        registry
            .container_name
            .as_ref()
            .is_none_or(|name| *name == one.name)
    });
    let mut bindings = containers.flat_map(|one| &one.port_bindings);
    bindings
        .find(|one| one.container_port == port)
        .map(|one| one.host_port)
}

/// Tells whether a task leaves the answers of resolvers before it is told to stop.
pub(crate) fn leaves_first(state: &ClusterState, task: &Task) -> bool {
    state.service_of(task).is_some_and(|service| {
        task.assigned_address.is_some() || !service.spec.settings.registries.is_empty()
    })
}

/// Tells whether no client has an answer with this draining task any more. Every answer that a client may
/// still have is of `in_force` or newer.
pub(crate) fn has_left(
    state: &ClusterState,
    task: &Task,
    in_force: Timestamp,
    now: Timestamp,
) -> bool {
    let since = task.stopping_at.filter(|_| leaves_first(state, task));
    since.is_none_or(|since| in_force.since(since) >= MARGIN || now.distance(since) >= LONGEST_WAIT)
}

/// Lets the tasks stop that have waited for nothing but their names. `verdict` looks after those in a target group.
#[must_use]
pub fn finish_drains(state: &ClusterState, in_force: Timestamp, now: Timestamp) -> Vec<Command> {
    state
        .draining_tasks()
        .filter(|task| {
            state.target_groups_of(task).next().is_none() && has_left(state, task, in_force, now)
        })
        .map(|task| Command::FinishDrain {
            task: task.id.clone(),
        })
        .collect()
}
