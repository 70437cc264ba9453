//! Finds crash loops that the circuit breaker misses, because each task runs long enough to count as ready.

use std::time::Duration;

use crate::state::schedule::outcome::essential_containers;
use crate::state::service::{Deployment, RolloutState, Service};
use crate::state::task::Task;
use crate::{ClusterState, Timestamp, wording};

/// A loop that starts within this time after a deployment is blamed on it. Crashes that are further apart are no loop.
pub const WATCH_TIME: Duration = Duration::from_mins(10);
/// Crashes that end sooner come from the restart of a dependency.
const MIN_LOOP: Duration = Duration::from_secs(10);
/// A task must outlive its crashed predecessor by this much.
const MARGIN: Duration = Duration::from_secs(15);
pub(crate) const MAX_OBSERVATION: Duration = Duration::from_mins(2);
/// The longest backoff after a crash, so that a service returns within a minute of its dependency.
const MAX_RESTART_DELAY: Duration = Duration::from_secs(40);

#[derive(Debug, Clone, Copy)]
pub struct Crash<'a> {
    pub task: &'a Task,
    pub at: Timestamp,
}

impl Crash<'_> {
    /// Returns how long another task must run to show that it does not crash in the same way.
    pub(crate) fn time_to_outlive(&self) -> Duration {
        let lifetime = self.at.since(self.task.running_since.unwrap_or(self.at));
        MAX_OBSERVATION.min(lifetime + MARGIN)
    }
}

/// Tasks that ended with their host, or exited with code 0, have not crashed.
fn of_service<'a>(
    state: &'a ClusterState,
    service: &'a Service,
) -> impl Iterator<Item = Crash<'a>> {
    let crashed = state.stopped_tasks_of(&service.id).filter(|task| {
        task.stopped_reason.as_deref() == Some(wording::ESSENTIAL_EXITED)
            && essential_containers(state, task)
                .iter()
                .any(|container| container.exit_code.is_some_and(|code| code != 0))
    });
    crashed.filter_map(|task| {
        Some(Crash {
            task,
            at: task.stopping_at?,
        })
    })
}

/// Returns the crashes of a deployment's tasks that came too late for the circuit breaker, oldest first.
#[must_use]
pub fn of_deployment<'a>(
    state: &'a ClusterState,
    service: &'a Service,
    deployment: &Deployment,
) -> Vec<Crash<'a>> {
    if deployment.failed_at.is_none() && deployment.id == service.primary().id {
        return Vec::new();
    }
    let min_ready = Duration::from_secs(service.spec.rollout.min_ready_seconds.unwrap_or(0).into());

    let mut crashes = Vec::from_iter(of_service(state, service).filter(|Crash { task, at }| {
        let was_ready = task.was_healthy
            && task
                .healthy_since
                .or(task.running_since)
                .is_none_or(|since| at.since(since) >= min_ready);
        let is_after_end =
            deployment.rollout_state == RolloutState::Completed && *at > deployment.updated_at;
        task.deployment() == Some(deployment.id) && (was_ready || is_after_end)
    }));
    crashes.sort_by_key(|crash| crash.at);
    crashes
}

/// Returns whether the replacement of a crashed task has crashed too.
#[must_use]
pub fn is_loop(crashes: &[Crash<'_>]) -> bool {
    crashes.first().is_some_and(|first| {
        crashes.iter().any(|later| {
            later.task.created_at >= first.at
                && (MIN_LOOP..=WATCH_TIME).contains(&later.at.since(first.at))
        })
    })
}

/// Returns the latest crash of a loop that began soon after the service's deployment, or the release around it, had `succeeded`.
#[must_use]
pub fn loop_after<'a>(
    state: &'a ClusterState,
    service: &'a Service,
    succeeded: Timestamp,
) -> Option<Crash<'a>> {
    let primary = service.primary();
    if primary.rollout_state != RolloutState::Completed || primary.rolls_back {
        return None;
    }
    let mut crashes = of_deployment(state, service, primary);
    crashes.retain(|crash| crash.at >= succeeded);
    (crashes.first()?.at.since(succeeded) <= WATCH_TIME && is_loop(&crashes))
        .then(|| crashes.pop())?
}

/// Returns when the service may start its next task, if it must wait. The full backoff is for tasks that cannot start at all.
pub(super) fn backoff_end(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
) -> Option<Timestamp> {
    let end = service.retry_at.filter(|_| service.attempts().pause(now))?;
    let crashed_at = service.primary().failed_at.filter(|at| {
        at.after(MAX_RESTART_DELAY) < end
            && service.spec.has_safe_defaults()
            && of_service(state, service).any(|crash| crash.at == *at)
    });
    Some(crashed_at.map_or(end, |at| at.after(MAX_RESTART_DELAY))).filter(|end| now < *end)
}
