//! Fails a release whose tasks keep crashing, and marks one whose tasks start to crash soon afterwards.

use super::rollout::Rollout;
use crate::deployment::crashes::{self, Crash, MAX_OBSERVATION, WATCH_TIME};
use crate::fitness::passes_checks;
use crate::state::keys::{ReleaseKey, ServiceKey};
use crate::state::release::{Cause, Failure, Kind, Release, ReleaseChange, Status};
use crate::state::service::Service;
use crate::{ClusterState, Command, Timestamp, wording};

/// Returns `None` unless crashes fail a changed service, or make the release wait for the next one.
pub(super) fn judge(
    state: &ClusterState,
    release: &Release,
    name: &str,
    now: Timestamp,
) -> Option<Rollout> {
    let service = deployed_service(state, release, name)
        .filter(|_| release.status == Status::Running && release.restores.is_none())?;
    if service
        .spec
        .deployment_configuration
        .circuit_breaker
        .is_some_and(|breaker| !breaker.enable)
    {
        return None;
    }
    let mut crashes = crashes::of_deployment(state, service, service.primary());
    let last = *crashes.last()?;

    // A task that started before its dependencies has a reason to crash. A repeated release needs a crash of its own.
    let since = others_serve_since(state, release, name, now);
    crashes.retain(|crash| crash.task.created_at >= since && last.at.since(crash.at) <= WATCH_TIME);
    if crashes::is_loop(&crashes) && last.at >= release.created_at {
        return Some(Rollout::Failed(failure(name, last)));
    }

    let tasks = state
        .live_tasks_of(&service.id)
        .filter(|task| service.is_primary(task) && task.created_at >= last.at);
    let has_recovered = tasks
        .filter_map(|task| task.running_since)
        .any(|since| now.distance(since) >= last.time_to_outlive());
    (!has_recovered && now.distance(last.at) < MAX_OBSERVATION).then_some(Rollout::InProgress)
}

/// Returns a service whose newest deployment belongs to the release.
fn deployed_service<'a>(
    state: &'a ClusterState,
    release: &Release,
    name: &str,
) -> Option<&'a Service> {
    let service = state.services.get(&release.id.service(name))?;
    (release.services.get(name)?.deployment == Some(service.primary().id)).then_some(service)
}

/// Returns since when each of the release's other services has had a healthy task. Services that fail themselves excuse nothing.
fn others_serve_since(
    state: &ClusterState,
    release: &Release,
    name: &str,
    now: Timestamp,
) -> Timestamp {
    let others = release
        .services
        .keys()
        .filter(|other| *other != name)
        .filter_map(|other| state.services.get(&release.id.service(other)));
    let times = others
        .filter(|service| service.primary().failed_at < Some(release.created_at))
        .filter_map(|service| {
            let healthy = state
                .live_tasks_of(&service.id)
                .filter(|task| passes_checks(state, service, task));
            let since = healthy
                .filter_map(|task| task.healthy_since.or(task.running_since))
                .min();
            since.or(service.deployment_in_progress().map(|_| now))
        });
    times.fold(Timestamp::default(), Timestamp::max)
}

fn failure(name: &str, last: Crash<'_>) -> Failure {
    Failure {
        cause: Cause::Deployment,
        rejected_for: None,
        kind: Kind::Service,
        name: name.to_owned(),
        reason: format!(
            "its tasks keep crashing; newest failure: {}",
            wording::event(&last.task.detailed_stop_reason())
        ),
        task: Some(last.task.id.clone()),
    }
}

/// Returns the commands that record crash loops in the history of the releases that have caused them.
#[must_use]
pub fn mark_crash_loops(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    let since = |age| [now.before(age), Timestamp(i64::MAX)];
    let [first, last] = since(3 * WATCH_TIME).map(ServiceKey::FailedAt);
    if state.services.find_between(first, last).next().is_none() {
        return Vec::new();
    }

    let [first, last] = since(2 * WATCH_TIME).map(ReleaseKey::SucceededAt);
    let succeeded = state
        .releases
        .find_between(first, last)
        .filter(|release| release.crash_loop.is_none());
    Vec::from_iter(succeeded.filter_map(|release| {
        let finished = release.finished_at?;
        let failure = release.services.keys().find_map(|name| {
            let last =
                crashes::loop_after(state, deployed_service(state, release, name)?, finished)?;
            Some(Box::new(failure(name, last)))
        })?;
        let change = ReleaseChange::MarkCrashLoop {
            id: release.id.clone(),
            failure,
        };
        Some(Command::ChangeReleases { change, at: now })
    }))
}
