//! Lets a completed deployment fail for as long as ECS would keep it in progress.
//!
//! That is until the old tasks have stopped, and until tasks without health checks have run for 40 s. The user need not wait for either,
//! but a bad revision must not stay.

use super::{crashes, waits};
use crate::fitness::{PROBATION, healthy_by_time};
use crate::state::document::project;
use crate::state::release::Status;
use crate::state::service::{Deployment, Failure, RolloutState, Service, ServiceStatus};
use crate::state::task::Task;
use crate::{ClusterState, Timestamp};

/// Returns the deployment to which a completed one would return.
pub(crate) fn source<'a>(state: &ClusterState, service: &'a Service) -> Option<&'a Deployment> {
    let primary = service.primary();
    let may_return = state.settings.has_safe_defaults
        && service.spec.has_safe_defaults()
        && service.status == ServiceStatus::Active
        && primary.rollout_state == RolloutState::Completed
        && !(primary.rolls_back || is_final(state, service));
    let source = service.find_deployment(primary.source.filter(|_| may_return)?)?;
    (source.rollout_state == RolloutState::Completed).then_some(source)
}

/// Returns whether the previous revision may no longer work.
fn is_final(state: &ClusterState, service: &Service) -> bool {
    if let Some(release) = state.release_of_primary(service) {
        // The user may have revoked the earlier value of a secret by now. Such a release succeeds only after its probation.
        return release.status == Status::Succeeded && release.replaces_a_secret();
    }
    project::owner(service).is_some_and(|project| {
        let releases = state.releases_of(&service.id.cluster, project);
        releases.iter().any(|release| {
            release.created_at > service.primary().created_at && release.may_break_older_versions()
        })
    })
}

/// Returns the completed deployment, if errors and alarms still fail it.
///
/// An old task that never stops must not prolong that: the release no longer waits for it, and applies its final steps.
pub(crate) fn retiring<'a>(
    state: &ClusterState,
    service: &'a Service,
    now: Timestamp,
) -> Option<&'a Deployment> {
    let is_watched = service.is_retiring() && !waits::is_retirement_overdue(state, service, now);
    (is_watched && source(state, service).is_some()).then(|| service.primary())
}

/// Returns whether `failure` puts the completed deployment back in progress, where it fails as usual.
pub(crate) fn is_ended_by(
    state: &ClusterState,
    service: &Service,
    failure: &Failure,
    now: Timestamp,
) -> bool {
    match failure {
        Failure::Crashes => has_failed(state, service, now),
        Failure::Alarm(_) | Failure::Worse(_) => retiring(state, service, now).is_some(),
        Failure::CircuitBreaker
        | Failure::Stopped
        | Failure::HookFailed(_)
        | Failure::HookTimedOut(_)
        | Failure::Timeout(_)
        | Failure::OldImage(_) => false,
    }
}

fn rolls_back_on_crashes(state: &ClusterState, service: &Service) -> bool {
    let breaker = service.spec.deployment_configuration.circuit_breaker;
    breaker.is_some_and(|breaker| breaker.enable && breaker.rollback)
        && !service.primary().terms.ignores_errors
        && source(state, service).is_some()
}

/// Returns whether the deployment has completed, but its tasks have no health checks, and none has run for long enough yet.
pub(crate) fn is_under_way(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    rolls_back_on_crashes(state, service)
        && now.distance(service.primary().updated_at) < PROBATION
        && new_tasks(state, service).any(|task| healthy_by_time(state, service, task).is_some())
        && !has_passed(state, service, now)
}

/// Returns whether the tasks keep crashing while the old ones are stopping, or have done so since their first 40 s.
pub(crate) fn has_failed(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    let primary = service.primary();
    if !rolls_back_on_crashes(state, service) {
        return false;
    }

    let crashes = crashes::of_deployment(state, service, primary);
    let is_early = |crash: &crashes::Crash<'_>| {
        let began = crash.task.running_since.unwrap_or(crash.at);
        crash.at.since(began) < PROBATION && healthy_by_time(state, service, crash.task).is_some()
    };
    let began_early = crashes
        .first()
        .is_some_and(|first| first.at.since(primary.updated_at) < PROBATION);
    let is_unproven =
        began_early && crashes.iter().all(is_early) && !has_passed(state, service, now);
    crashes::is_loop(&crashes) && (retiring(state, service, now).is_some() || is_unproven)
}

fn has_passed(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    new_tasks(state, service)
        .filter_map(|task| task.running_since)
        .any(|since| now.distance(since) >= PROBATION)
}

fn new_tasks<'a>(state: &'a ClusterState, service: &'a Service) -> impl Iterator<Item = &'a Task> {
    let tasks = state.live_tasks_of(&service.id).map(AsRef::as_ref);
    tasks.filter(|task| service.is_primary(task))
}
