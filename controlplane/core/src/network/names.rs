//! Resolves service names to tasks, and decides when a task that was removed from DNS may stop.

use std::net::Ipv4Addr;
use std::time::Duration;

use crate::fitness::passes_checks;
use crate::state::service::{ALL_TRAFFIC, Service, ServiceRegistry, Withheld};
use crate::state::task::{HealthStatus, LastStatus, StopCode, Task};
use crate::{ClusterState, Command, Timestamp, weights};

/// How long clients may cache a DNS answer.
pub const TTL: Duration = Duration::from_secs(1);

/// Extra time for an in-flight DNS answer and the request that follows it.
const MARGIN: Duration = Duration::from_millis(500);
/// The longest that a host can delay a task's stop by failing to apply DNS updates.
const MAX_WAIT: Duration = Duration::from_secs(10);

/// Returns the tasks that a service's names resolve to: those that are running, pass their checks, and have a connected
/// agent. A revision without production traffic is excluded. With a primary check, only the
/// primary is returned.
pub fn named_tasks<'a>(
    state: &'a ClusterState,
    service: &'a Service,
) -> impl Iterator<Item = &'a Task> {
    if has_primary_check(state, service) {
        return Vec::from_iter(primary_task(state, service)).into_iter();
    }
    let side_by_side = service.primary().progress.keeps_old_tasks();
    let share = side_by_side.then(|| weights::shares(state, service).production);
    let is_control = service
        .deployment_in_progress()
        .is_some_and(|deployment| deployment.withheld == Some(Withheld::Control));
    let has_taken_over = service.is_retiring()
        && state
            .live_tasks_of(&service.id)
            .any(|task| service.is_primary(task) && passes_checks(state, service, task));
    let share = if is_control {
        Some(0)
    } else if has_taken_over {
        Some(ALL_TRAFFIC)
    } else {
        share
    };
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
    let (heard, silent): (Vec<_>, Vec<_>) =
        tasks.partition(|task| state.is_connected(&task.container_instance));
    if heard.is_empty() && silent.is_empty() {
        return last_resort(state, service).into_iter();
    }
    // Prefer tasks with disconnected agents to an empty answer: they may still be running.
    if heard.is_empty() { silent } else { heard }.into_iter()
}

/// Returns the tasks that may answer although none is ready: those that are finishing their requests, or else those that are opening
/// their ports. Members of a cluster may look for each other before they listen.
fn last_resort<'a>(state: &'a ClusterState, service: &'a Service) -> Vec<&'a Task> {
    let tasks = || state.live_tasks_of(&service.id).map(AsRef::as_ref);
    let finishing = Vec::from_iter(tasks().filter(|task| {
        task.stop_code.is_some_and(|code| {
            matches!(
                code,
                StopCode::ServiceSchedulerInitiated | StopCode::Displaced
            ) || state.moves_with_volume(task)
        }) && task.running_since.is_some()
            && task.health != HealthStatus::Unhealthy
            && state.is_connected(&task.container_instance)
    }));
    if finishing.is_empty() || service.spec.desired_count == 0 {
        return tasks()
            .filter(|task| {
                task.last_status == LastStatus::Running && task.awaited_ports().is_some()
            })
            .collect();
    }
    finishing
}

/// Returns whether a service's names lead only to its primary. A deployment that adds the check takes effect once a task passes it,
/// or once no task without the check is left.
#[must_use]
pub fn has_primary_check(state: &ClusterState, service: &Service) -> bool {
    let is_checked = |id| {
        state
            .task_definitions
            .get(id)
            .is_some_and(|definition| definition.content.has_primary_check())
    };
    let tasks = || state.live_tasks_of(&service.id);
    is_checked(&service.spec.task_definition)
        && (tasks().all(|task| is_checked(&task.task_definition))
            || tasks().any(|task| task.primary_since().is_some()))
}

/// Returns the task that passes the primary check. A stopping task counts until it hands over.
///
/// The last report of a silent host may be outdated, so a connected host takes precedence, and then the newest promotion.
#[must_use]
pub fn primary_task<'a>(state: &'a ClusterState, service: &'a Service) -> Option<&'a Task> {
    let tasks = state.live_tasks_of(&service.id).map(AsRef::as_ref);
    tasks
        .filter(|task| task.primary_since().is_some())
        .max_by_key(|task| {
            (
                state.is_connected(&task.container_instance),
                task.primary_since(),
            )
        })
}

/// Returns a task's address in DNS: its own if it has one, otherwise its host's.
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
    let containers = task.containers.iter().filter(|container| {
        registry
            .container_name
            .as_ref()
            .is_none_or(|name| *name == container.name)
    });
    let mut bindings = containers.flat_map(|container| &container.port_bindings);
    bindings
        .find(|binding| binding.container_port == port)
        .map(|binding| binding.host_port)
}

/// Returns whether a task must be removed from DNS before it is stopped.
pub(crate) fn leaves_first(state: &ClusterState, task: &Task) -> bool {
    state.service_of(task).is_some_and(|service| {
        task.assigned_address.is_some() || !service.spec.settings.registries.is_empty()
    })
}

/// Returns whether this draining task has expired from all clients' DNS caches. Any answer still cached dates from
/// `in_force` or later.
pub(crate) fn has_left(
    state: &ClusterState,
    task: &Task,
    in_force: Timestamp,
    now: Timestamp,
) -> bool {
    let since = task.stopping_at.filter(|_| leaves_first(state, task));
    since.is_none_or(|since| in_force.since(since) >= MARGIN || now.distance(since) >= MAX_WAIT)
}

/// Returns the next time after `now` at which a draining task may stop, if all hosts have applied their views.
#[must_use]
pub fn next_margin_end(state: &ClusterState, now: Timestamp) -> Option<Timestamp> {
    state
        .draining_tasks()
        .filter(|task| leaves_first(state, task))
        .filter_map(|task| Some(task.stopping_at?.after(MARGIN)))
        .filter(|end| *end > now)
        .min()
}

/// Finishes draining tasks that were only waiting for DNS. `target_reports` handles tasks in a target group.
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
