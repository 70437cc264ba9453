//! Decides whether the crashes of a deployment's tasks are its own fault.

use crate::deployment::crashes::{self, Crash, MAX_OBSERVATION, WATCH_TIME};
use crate::deployment::withholding::is_starting;
use crate::fitness::passes_checks;
use crate::state::keys::SitePart;
use crate::state::service::Service;
use crate::{ClusterState, Timestamp};

/// Returns whether the primary deployment's tasks keep crashing, and have done so since `began`.
pub(super) fn is_looping(
    state: &ClusterState,
    service: &Service,
    began: Timestamp,
    now: Timestamp,
) -> bool {
    let mut crashes = judged(state, service);
    let Some(last) = crashes.last().copied() else {
        return false;
    };

    // A task that started before its dependencies has a reason to crash.
    let since = siblings_serve_since(state, service, now);
    crashes.retain(|crash| crash.task.created_at >= since && last.at.since(crash.at) <= WATCH_TIME);
    crashes::is_loop(&crashes) && last.at >= began
}

/// Returns whether a task has just crashed, and its replacement has not outlived it yet.
pub(super) fn may_repeat(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    judged(state, service).last().is_some_and(|last| {
        let tasks = state.live_tasks_of(&service.id);
        let replacements =
            tasks.filter(|task| service.is_primary(task) && task.created_at >= last.at);
        let has_recovered = replacements
            .filter_map(|task| task.running_since)
            .any(|since| now.distance(since) >= last.time_to_outlive());
        !has_recovered && now.distance(last.at) < MAX_OBSERVATION
    })
}

/// A rollback has nothing to return to, and a user's own threshold governs a deployment until it completes.
fn judged<'a>(state: &'a ClusterState, service: &'a Service) -> Vec<Crash<'a>> {
    let primary = service.primary();
    let breaker = service.spec.deployment_configuration.circuit_breaker;
    let is_off = breaker.is_some_and(|breaker| {
        !breaker.enable || breaker.threshold.is_some() && service.deployment_in_progress().is_some()
    });
    if is_off || primary.rolls_back || primary.terms.ignores_errors {
        return Vec::new();
    }
    crashes::of_deployment(state, service, primary)
}

/// Returns since when each sibling has had a healthy task. Those that fail themselves excuse nothing.
fn siblings_serve_since(state: &ClusterState, service: &Service, now: Timestamp) -> Timestamp {
    let sound = state
        .siblings(service, SitePart::Any)
        .filter(|other| other.primary().failed_at < Some(service.primary().created_at));
    let times = sound.filter_map(|other| {
        let healthy = state
            .live_tasks_of(&other.id)
            .filter(|task| passes_checks(state, other, task));
        let since = healthy
            .filter_map(|task| task.healthy_since.or(task.running_since))
            .min();
        since.or(is_starting(state, other, now).then_some(now))
    });
    times.fold(Timestamp::default(), Timestamp::max)
}
