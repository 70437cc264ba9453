//! The steps of `ctl host patch`, which drains, updates and reboots one host at a time.
//!
//! Each step is one atomic write that includes the stored progress, so any leader can continue. `safety` has the conditions.

mod safety;

use std::time::Duration;

use crate::display::instance_name_by_id;
use crate::id::ContainerInstanceId;
use crate::network::withdrawal::Withdrawal;
use crate::network::zones;
use crate::state::container_instance::InstanceStatus;
use crate::state::document;
use crate::state::document::host_patch::{HostPatch, Phase};
use crate::state::join::Role;
use crate::{ClusterState, Command, Rejection, Timestamp};
pub use safety::{RoleStatus, command_obstacle, exclusion};

/// Keeps a run within the size of a document.
pub const MAX_HOSTS: usize = 1000;
/// Lets daemons and load balancers notice the active host before its services are judged.
const SETTLE: Duration = Duration::from_secs(5);

/// Whether a phase is complete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    Waiting(Option<String>),
    Done,
    Failed(String),
}

impl Progress {
    fn unless(obstacle: Option<String>) -> Self {
        obstacle.map_or(Self::Done, |reason| Self::Waiting(Some(reason)))
    }
}

/// Names a host in plans and messages.
#[must_use]
pub fn host_name(state: &ClusterState, host: &ContainerInstanceId) -> String {
    instance_name_by_id(state, host)
}

#[must_use]
pub fn start(
    id: String,
    hosts: Vec<ContainerInstanceId>,
    timeout_seconds: u32,
    now: Timestamp,
) -> HostPatch {
    HostPatch {
        id,
        hosts,
        done: 0,
        phase: Phase::Checking,
        since: now,
        timeout_seconds,
        reactivates: false,
        roles: Vec::new(),
        services: Vec::new(),
        waiting: None,
        failure: None,
        is_cancelled: false,
    }
}

/// Continues a failed run. Its host starts over unless it has rebooted.
#[must_use]
pub fn resume(
    state: &ClusterState,
    failed: HostPatch,
    id: String,
    timeout_seconds: u32,
    now: Timestamp,
) -> HostPatch {
    let phase =
        if failed.phase > Phase::Rebooting && !is_deregistered(state, &failed.hosts[failed.done]) {
            failed.phase
        } else {
            Phase::Checking
        };
    HostPatch {
        id,
        phase,
        since: now,
        timeout_seconds,
        waiting: None,
        failure: None,
        ..failed
    }
}

/// Ends a run. A host whose update may have started is finished first, and one that has failed stays as it is.
pub fn cancel(state: &ClusterState, mut run: HostPatch) -> Result<Command, Rejection> {
    let finishes = run.current().is_some() && run.phase >= Phase::Updating;
    let activation = if finishes {
        None
    } else {
        activate(state, &mut run)
    };
    run.hosts.truncate(run.done + usize::from(finishes));
    (run.failure, run.is_cancelled) = (None, true);
    write(state, &run, activation)
}

fn is_deregistered(state: &ClusterState, host: &ContainerInstanceId) -> bool {
    state
        .container_instances
        .get(host)
        .is_none_or(|host| host.status == InstanceStatus::Inactive)
}

/// Returns why a run must stop, whatever its host reports.
#[must_use]
pub fn expiry(state: &ClusterState, run: &HostPatch, now: Timestamp) -> Option<String> {
    if is_deregistered(state, run.current()?) {
        return Some("the host was deregistered".to_owned());
    }
    if state
        .restore
        .as_ref()
        .is_some_and(|restore| restore.at > run.since)
    {
        return Some("the control plane was restored".to_owned());
    }
    (now.since(run.since).as_secs() >= run.timeout_seconds.into()).then(|| {
        let cause = run.waiting.as_deref().unwrap_or("it has not finished");
        format!("after {} s, {cause}", run.timeout_seconds)
    })
}

/// Returns the next write of a run. `command` is the agent's report in the two phases that run a command.
pub fn advance(
    state: &ClusterState,
    run: &HostPatch,
    roles: &[RoleStatus],
    command: Progress,
    now: Timestamp,
) -> Result<Option<Command>, Rejection> {
    let Some(host) = run.current() else {
        return Ok(None);
    };
    if run.phase == Phase::Checking && is_deregistered(state, host) {
        let mut next = HostPatch {
            done: run.done,
            ..start(run.id.clone(), run.hosts.clone(), run.timeout_seconds, now)
        };
        next.hosts.remove(run.done);
        return write(state, &next, None).map(Some);
    }
    let progress = match (expiry(state, run, now), run.phase) {
        (Some(cause), _) => Progress::Failed(cause),
        (None, Phase::Checking) => Progress::unless(safety::drain_obstacle(state, run, roles)),
        (None, Phase::Draining) => Progress::unless(command_obstacle(state, run, roles)),
        (None, Phase::Withdrawing) => wait_for_clients(state, run, now)?,
        (None, Phase::Updating | Phase::Rebooting) => command,
        (None, Phase::Rejoining) => Progress::unless(safety::unhealthy_role(run, roles)),
        (None, Phase::Recovering) if now.distance(run.since) < SETTLE => Progress::Waiting(None),
        (None, Phase::Recovering) => Progress::unless(
            safety::unhealthy_role(run, roles)
                .or_else(|| safety::short_service(state, &run.services))
                .or_else(|| unnoticed_return(state, run, now)),
        ),
    };
    let (mut next, mut change) = (run.clone(), None);
    match progress {
        Progress::Waiting(reason) => next.waiting = reason,
        Progress::Done => {
            (next.since, next.waiting) = (now, None);
            change = complete_phase(state, &mut next, host, roles);
        }
        Progress::Failed(cause) => {
            if matches!(run.phase, Phase::Draining | Phase::Withdrawing) {
                change = activate(state, &mut next);
            }
            next.failure = Some(format!(
                "Patching stopped at host {} while {}: {}. {}Run `ctl host patch` to continue, or add --cancel.",
                host_name(state, host),
                run.phase.description(),
                cause.trim_end_matches('.'),
                if next.reactivates {
                    "The host stays drained. "
                } else {
                    ""
                },
            ));
        }
    }
    (next != *run)
        .then(|| write(state, &next, change))
        .transpose()
}

fn wait_for_clients(
    state: &ClusterState,
    run: &HostPatch,
    now: Timestamp,
) -> Result<Progress, Rejection> {
    let seconds = Withdrawal::current(state).seconds(&zones::public(state)?);
    let reason = format!("health checks and DNS caches need {seconds} s");
    Ok(if seconds >= run.timeout_seconds {
        Progress::Failed(format!(
            "{reason}; raise --timeout, or lower the TTL of the host's records"
        ))
    } else {
        Progress::unless((now.since(run.since).as_secs() < seconds.into()).then_some(reason))
    })
}

/// If the next load balancer were withdrawn sooner, an outer one could have no healthy target.
fn unnoticed_return(state: &ClusterState, run: &HostPatch, now: Timestamp) -> Option<String> {
    let seconds = Withdrawal::seconds_to_return(state, &run.roles);
    (now.distance(run.since).as_secs() < seconds.into())
        .then(|| format!("health checks need {seconds} s to use its load balancer again"))
}

fn complete_phase(
    state: &ClusterState,
    run: &mut HostPatch,
    host: &ContainerInstanceId,
    roles: &[RoleStatus],
) -> Option<Command> {
    let mut change = None;
    run.phase = match run.phase {
        Phase::Checking => {
            run.roles = safety::roles_on(roles, host)
                .map(|role| role.id.clone())
                .collect();
            run.services = safety::affected_services(state, run, host);
            run.reactivates |= state.container_instances[host].is_in_service();
            change = Some(Command::SetContainerInstanceStatus {
                id: host.clone(),
                status: InstanceStatus::Draining,
            });
            Phase::Draining
        }
        Phase::Draining
            if safety::roles_on(roles, host).any(|role| role.role == Role::LoadBalancer) =>
        {
            Phase::Withdrawing
        }
        Phase::Draining | Phase::Withdrawing => Phase::Updating,
        Phase::Updating => Phase::Rebooting,
        Phase::Rebooting => Phase::Rejoining,
        Phase::Rejoining => {
            change = activate(state, run);
            Phase::Recovering
        }
        Phase::Recovering => {
            run.done += 1;
            run.roles.clear();
            run.services.clear();
            Phase::Checking
        }
    };
    change
}

/// Ends the drain, unless the host was already drained before the run.
fn activate(state: &ClusterState, run: &mut HostPatch) -> Option<Command> {
    let host = state.container_instances.get(run.current()?)?;
    (std::mem::take(&mut run.reactivates) && host.status == InstanceStatus::Draining).then(|| {
        Command::SetContainerInstanceStatus {
            id: host.id.clone(),
            status: InstanceStatus::Active,
        }
    })
}

fn write(
    state: &ClusterState,
    run: &HostPatch,
    change: Option<Command>,
) -> Result<Command, Rejection> {
    let progress = document::replacement(state, HostPatch::NAME, run)?;
    Ok(Command::Atomic(
        [progress].into_iter().chain(change).collect(),
    ))
}
