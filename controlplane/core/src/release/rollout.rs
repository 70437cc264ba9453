//! Judges the deployments of a release.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::fitness::{first_start, passes_checks};
use crate::id::{DeploymentId, TaskId};
use crate::state::release::{Cause, Failure, Kind, Release};
use crate::state::service::{Activity, Deployment, RolloutState, Service, ServiceStatus};
use crate::state::task::StopCode;
use crate::{ClusterState, wording};

pub(super) enum Rollout {
    InProgress,
    Completed,
    Failed(Failure),
}

pub(super) fn judge(
    state: &ClusterState,
    release: &Release,
    name: &str,
    is_stalled: bool,
) -> Rollout {
    let failed = |cause, reason: &str, deployment: Option<&Deployment>| {
        let newest = deployment.and_then(|deployment| deployment.newest_failure.as_deref());
        let newest = newest.map(|failure| format!("; newest failure: {}", wording::event(failure)));
        Rollout::Failed(Failure {
            cause,
            rejected_for: None,
            kind: Kind::Service,
            name: name.to_owned(),
            reason: format!("{reason}{}", newest.unwrap_or_default()),
            task: deployment.and_then(|deployment| telling_task(state, deployment.id)),
        })
    };
    let service = state.services.get(&release.id.service(name));
    let Some(service) = service.filter(|service| service.status == ServiceStatus::Active) else {
        return failed(Cause::Replaced, "it was deleted", None);
    };
    let primary = service.primary();
    let watched = release
        .services
        .get(name)
        .and_then(|member| member.deployment);
    let own = watched.and_then(|id| find(service, id)).unwrap_or(primary);
    // A restart, such as for a new secret, deploys the same revision and takes the place of the release's deployment.
    let is_restart = own.rollout_state == RolloutState::InProgress
        && own.task_definition == primary.task_definition;
    let own = if is_restart { primary } else { own };
    let is_replaced = own.task_definition != primary.task_definition;
    match own.rollout_state {
        RolloutState::Failed => {
            let reason = own
                .failure
                .as_ref()
                .map_or_else(|| "its deployment failed".to_owned(), ToString::to_string);
            failed(Cause::Deployment, &reason, Some(own))
        }
        _ if is_replaced && primary.rolls_back => {
            failed(Cause::Deployment, "it was rolled back", Some(own))
        }
        RolloutState::InProgress if is_replaced => failed(
            Cause::Replaced,
            &format!("another client updated it to {}", primary.task_definition),
            None,
        ),
        RolloutState::InProgress if is_stalled => {
            let timeout = humantime::format_duration(release.progress_timeout);
            let obstacle = obstacle(state, service).filter(|_| own.newest_failure.is_none());
            let mut obstacle = obstacle.map(|text| format!("; {text}")).unwrap_or_default();
            if first_start::is_under_way(state, service) {
                obstacle.truncate(obstacle.trim_end_matches('.').len());
                obstacle += "; this first start may be importing data, which needs a longer --progress-timeout; if the task is \
                    stopped before it is healthy, delete its new volume";
            }
            failed(
                Cause::Timeout,
                &format!("no progress within {timeout}{obstacle}"),
                Some(own),
            )
        }
        RolloutState::InProgress => Rollout::InProgress,
        RolloutState::Completed if service.dormancy.failed > 0 => failed(
            Cause::Exited,
            "its task failed, and its restart policy does not replace it",
            Some(own),
        ),
        RolloutState::Completed => Rollout::Completed,
    }
}

fn find(service: &Service, id: DeploymentId) -> Option<&Deployment> {
    let past = service.history.iter().map(|past| &past.deployment);
    service
        .deployments
        .iter()
        .chain(past)
        .find(|deployment| deployment.id == id)
}

/// Returns the reason for a stalled deployment. It is recorded now, because a rollback stops the tasks that show it.
fn obstacle(state: &ClusterState, service: &Service) -> Option<String> {
    service.problem.as_deref().map(wording::event).or_else(|| {
        let mut tasks = state.live_tasks_of(&service.id);
        let task =
            tasks.find(|task| service.is_primary(task) && !passes_checks(state, service, task))?;
        let reason = crate::health::unready_cause(state, task)
            .or_else(|| crate::health::task(state, task, task.created_at).reason);
        Some(reason.unwrap_or_else(|| format!("task {} is not healthy yet", task.id)))
    })
}

/// Returns the deployment's newest task that crashed, or else its newest one that ran.
fn telling_task(state: &ClusterState, deployment: DeploymentId) -> Option<TaskId> {
    let tasks = state.tasks.values().filter(|task| {
        task.service
            .as_ref()
            .is_some_and(|of| of.deployment == deployment)
    });
    let best = tasks.max_by_key(|task| {
        let has_crashed = task.stop_code == Some(StopCode::EssentialContainerExited);
        (has_crashed, task.running_since.is_some(), task.created_at)
    });
    best.map(|task| task.id.clone())
}

/// Measures for how long each deployment has made no progress. It is in the leader's memory, so a new leader starts from zero.
#[derive(Debug, Default)]
pub struct Stalls(BTreeMap<DeploymentId, Mark>);

/// The farthest that a deployment has come. A task that keeps failing and recovering is therefore no progress.
#[derive(Debug)]
struct Mark {
    max_healthy: usize,
    min_older: usize,
    since: Duration,
}

impl Stalls {
    /// Restarts the timeout of a deployment that [waits](crate::deployment::waits) for a reason.
    pub fn excuse(&mut self, deployment: DeploymentId, elapsed: Duration) {
        self.0
            .entry(deployment)
            .and_modify(|mark| mark.since = elapsed);
    }

    /// Returns the services that have exceeded the release's progress timeout. `elapsed` is from a monotonic clock.
    pub fn update(
        &mut self,
        state: &ClusterState,
        release: &Release,
        elapsed: Duration,
    ) -> BTreeSet<String> {
        let mut stalled = BTreeSet::new();
        for name in release.services.keys() {
            let Some(service) = state.services.get(&release.id.service(name)) else {
                continue;
            };
            let Some(deployment) = service.deployment_in_progress() else {
                continue;
            };
            let (own, older): (Vec<_>, Vec<_>) = state
                .live_tasks_of(&service.id)
                .partition(|task| service.is_primary(task));
            let healthy = own
                .iter()
                .filter(|task| passes_checks(state, service, task))
                .count();
            let waits_on_purpose = deployment.progress.paused
                || matches!(
                    deployment.progress.activity(),
                    Some(Activity::Bake { .. } | Activity::Hook(_))
                )
                || older.iter().any(|task| task.draining_until.is_some())
                || state.is_being_restored();
            let mark = self.0.entry(deployment.id).or_insert(Mark {
                max_healthy: healthy,
                min_older: older.len(),
                since: elapsed,
            });
            if waits_on_purpose || healthy > mark.max_healthy || older.len() < mark.min_older {
                *mark = Mark {
                    max_healthy: healthy.max(mark.max_healthy),
                    min_older: older.len().min(mark.min_older),
                    since: elapsed,
                };
            }
            // A short timeout must not roll back tasks that are healthy and only being monitored.
            let monitoring = service
                .min_ready()
                .filter(|_| healthy > 0)
                .unwrap_or_default();
            if elapsed.saturating_sub(mark.since) > release.progress_timeout + monitoring {
                stalled.insert(name.clone());
            }
        }
        stalled
    }
}
