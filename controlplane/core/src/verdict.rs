//! Decides whether a deployment has worked. `ctl service update`, releases, Express, stacks and the console all ask [`judge`].
//!
//! [`monitor()`] acts on the same rules: it fails a deployment in progress, and rolls it back. Where a service's settings rule that out,
//! as those of the plain ECS API do, the deployment keeps trying, and only the change that waits for it fails.

mod crashes;
mod monitor;

use std::time::Duration;

use crate::deployment::evidence::Evidence;
use crate::deployment::probation;
use crate::deployment::waits::{self, Wait};
use crate::fitness::{first_start, passes_checks};
use crate::id::{DeploymentId, ServiceId, TaskId};
use crate::state::release::{self, Cause, Kind};
use crate::state::schedule::outcome::essential_containers;
use crate::state::service::{Deployment, Failure, RolloutState, Service, ServiceStatus};
use crate::state::task::StopCode;
use crate::{ClusterState, Timestamp, health, wording};
pub use monitor::{BalancerReports, monitor, monitored};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Running,
    /// Its tasks are not the reason for which it has not ended.
    Waiting(Wait),
    /// It has succeeded, but its old tasks have not stopped yet, or its new ones are on probation.
    Retiring(Wait),
    Succeeded,
    Failed(release::Failure),
}

/// One service's part of a change.
#[derive(Debug, Clone, Copy)]
pub struct Change<'a> {
    pub service: &'a ServiceId,
    /// `None` if the change only waits for the service.
    pub deployment: Option<DeploymentId>,
    /// Crashes and stalls from before this time do not fail the change, so a repeated one gets its own chance.
    pub began: Timestamp,
    /// Replaces the deployment's timeout.
    pub progress_timeout: Option<Duration>,
}

/// Returns the leader's evidence about a deployment.
pub type Witness<'a> = &'a (dyn Fn(&Deployment) -> Evidence + Sync);

#[must_use]
pub fn judge(
    state: &ClusterState,
    change: Change<'_>,
    witness: Witness<'_>,
    now: Timestamp,
) -> Verdict {
    let failed = |cause, reason: &str, deployment: Option<&Deployment>| {
        Verdict::Failed(explain(state, change.service, cause, reason, deployment))
    };
    let failed_with = |failure: &Failure, deployment: &Deployment| {
        let cause = if matches!(failure, Failure::Timeout(_)) {
            Cause::Timeout
        } else {
            Cause::Deployment
        };
        failed(cause, &failure.to_string(), Some(deployment))
    };
    let service = state.services.get(change.service);
    let Some(service) = service.filter(|service| service.status == ServiceStatus::Active) else {
        return failed(Cause::Replaced, "it was deleted", None);
    };

    let primary = service.primary();
    let own = change
        .deployment
        .and_then(|id| service.find_deployment(id))
        .unwrap_or(primary);
    match (own.rollout_state, &own.failure) {
        (RolloutState::Failed, Some(failure)) => return failed_with(failure, own),
        (RolloutState::Failed, None) => {
            return failed(Cause::Deployment, "its deployment failed", Some(own));
        }
        _ if own.id == primary.id => {}
        _ if primary.rolls_back && !own.rolls_back => {
            return failed(Cause::Deployment, "it was rolled back", Some(own));
        }
        (RolloutState::Completed, _) => return Verdict::Succeeded,
        // A restart, such as for a new secret, deploys the same revision and takes the place of the change's deployment.
        (RolloutState::InProgress, _) if own.task_definition == primary.task_definition => {
            return judge(
                state,
                Change {
                    deployment: Some(primary.id),
                    ..change
                },
                witness,
                now,
            );
        }
        (RolloutState::InProgress, _) => {
            return failed(
                Cause::Replaced,
                &format!("another client updated it to {}", primary.task_definition),
                None,
            );
        }
    }

    // The verdict comes after the rollback has begun, so that the user learns of both.
    let evidence = witness(primary);
    if monitor::fault_to_record(state, service, &evidence, now).is_some()
        || monitor::fails_probation(state, service, now)
    {
        return Verdict::Running;
    }
    if let Some(failure) = fault(state, service, change, &evidence, now) {
        return failed_with(&failure, primary);
    }

    if primary.rollout_state == RolloutState::InProgress {
        waits::current(state, service, &evidence, now).map_or(Verdict::Running, Verdict::Waiting)
    } else if service.dormancy.failed > 0 {
        failed(
            Cause::Exited,
            "its task failed, and its restart policy does not replace it",
            Some(primary),
        )
    } else if change.deployment.is_some() && crashes::may_repeat(state, service, now) {
        Verdict::Waiting(Wait::Crashes)
    } else if service.is_retiring() && !waits::is_retirement_overdue(state, service, now) {
        Verdict::Retiring(waits::current(state, service, &evidence, now).unwrap_or(Wait::Stopping))
    } else if probation::is_under_way(state, service, now) {
        Verdict::Retiring(Wait::Probation)
    } else {
        Verdict::Succeeded
    }
}

/// Returns what is wrong with the tasks of the primary deployment, which may have completed while the rest of its change runs.
fn fault(
    state: &ClusterState,
    service: &Service,
    change: Change<'_>,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Failure> {
    if change.deployment.is_some() && crashes::is_looping(state, service, change.began, now) {
        return Some(Failure::Crashes);
    }
    if let Some(error) = waits::old_image(state, service) {
        return Some(Failure::OldImage(error.to_owned()));
    }

    let deployment = service.deployment_in_progress()?;
    let timeout = change
        .progress_timeout
        .unwrap_or_else(|| waits::progress_timeout(service));
    (evidence.stalled_for.min(now.distance(change.began)) > timeout).then(|| {
        let obstacle = obstacle(state, service).filter(|_| deployment.newest_failure.is_none());
        let obstacle = obstacle.map(|text| format!("; {}", text.trim_end_matches('.'))).unwrap_or_default();
        let mut text = format!("no progress within {}{obstacle}", humantime::format_duration(timeout));
        if first_start::is_under_way(state, service) {
            text += "; this first start may be importing data, which needs a longer --progress-timeout; if the task is stopped before \
                it is healthy, delete its new volume";
        }
        Failure::Timeout(text)
    })
}

fn obstacle(state: &ClusterState, service: &Service) -> Option<String> {
    service.problem.as_deref().map(wording::event).or_else(|| {
        let mut tasks = state.live_tasks_of(&service.id);
        let task =
            tasks.find(|task| service.is_primary(task) && !passes_checks(state, service, task))?;
        let reason = health::unready_cause(state, task)
            .or_else(|| health::task(state, task, task.created_at).reason);
        Some(reason.unwrap_or_else(|| format!("task {} is not healthy yet", task.id)))
    })
}

/// Adds the deployment's newest task failure to a reason, and names the task whose log may explain it.
pub(crate) fn explain(
    state: &ClusterState,
    service: &ServiceId,
    cause: Cause,
    reason: &str,
    deployment: Option<&Deployment>,
) -> release::Failure {
    let newest = deployment.and_then(|deployment| deployment.newest_failure.as_deref());
    let newest = newest.map(|failure| format!("; newest failure: {}", wording::event(failure)));
    release::Failure {
        cause,
        rejected_for: None,
        kind: Kind::Service,
        name: service.service.to_string(),
        reason: format!("{reason}{}", newest.unwrap_or_default()),
        task: deployment.and_then(|deployment| telling_task(state, service, deployment.id)),
    }
}

/// Returns a crashed task and its container, if a service's first deployment keeps retrying after several crashes. Its verdict is far off,
/// because a dependency may still be starting.
#[must_use]
pub fn crash_of_first_deployment<'a>(
    state: &'a ClusterState,
    service: &Service,
) -> Option<(&'a TaskId, &'a str)> {
    let deployment = service.deployment_in_progress()?;
    if !service.completed.is_empty() || deployment.failed_tasks < 2 {
        return None;
    }
    let task = state
        .tasks
        .get(&telling_task(state, &service.id, deployment.id)?)?;
    // The other containers exit with 0, or with the code of the signal that stops them.
    let containers = essential_containers(state, task).into_iter();
    let container = containers.min_by_key(|container| match container.exit_code {
        Some(1..128) => 0,
        Some(128..) => 1,
        _ => 2,
    });
    let container = container.filter(|_| task.stopped())?;
    Some((&task.id, &container.name))
}

/// Returns the deployment's newest task that crashed, or else its newest one that ran.
fn telling_task(
    state: &ClusterState,
    service: &ServiceId,
    deployment: DeploymentId,
) -> Option<TaskId> {
    let tasks = state.known_tasks_of(service);
    let own = tasks.filter(|task| task.deployment() == Some(deployment));
    let best = own.max_by_key(|task| {
        let has_crashed = task.stop_code == Some(StopCode::EssentialContainerExited);
        (has_crashed, task.running_since.is_some(), task.created_at)
    });
    best.map(|task| task.id.clone())
}
