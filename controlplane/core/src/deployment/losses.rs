//! Explains the work that a deployment has interrupted, for its receipt and the service's health.

use std::time::Duration;

use super::waits;
use crate::state::service::{Counts, Deployment, RolloutState, Service};
use crate::state::task::{Task, UncleanStop};
use crate::{ClusterState, Timestamp};

/// Returns one line for each kind of loss, with the setting that avoids it.
#[must_use]
pub fn describe(
    state: &ClusterState,
    service: &Service,
    deployment: &Deployment,
    counts: Counts,
) -> Vec<String> {
    let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
        return Vec::new();
    };
    let replaced = replaced_tasks(state, service, deployment);
    let stops = Vec::from_iter(replaced.filter_map(|task| task.unclean_stop.as_deref()));
    let mut lines = UncleanStop::describe(&stops, &definition.content);

    let stops_first = service
        .spec
        .deployment_configuration
        .minimum_healthy_percent
        == 0;
    if counts.failed > 0 && stops_first && deployment.source.is_some() {
        lines.push(
            "the service was unavailable for a while, because its old tasks stop first".to_owned(),
        );
    }

    if counts.cut > 0 {
        let setting = match definition.content.compose_project() {
            Some(_) => "`stop_grace_period`",
            None => "the target group's `--deregistration-delay`",
        };
        let requests = if counts.cut == 1 {
            "request or connection was"
        } else {
            "requests or connections were"
        };
        lines.push(format!(
            "{} {requests} cut when the old tasks stopped; raise {setting} to wait longer",
            counts.cut
        ));
    }
    lines
}

/// Returns what has gone wrong with the old tasks since the newest deployment completed, when no command was watching any more.
pub(crate) fn after_verdict(
    state: &ClusterState,
    service: &Service,
    max_age: Duration,
    now: Timestamp,
) -> Vec<String> {
    let primary = service.primary();
    let Some(counts) = primary.receipt.filter(|_| service.spec.has_safe_defaults()) else {
        return Vec::new();
    };

    let mut stops = replaced_tasks(state, service, primary).filter_map(|task| task.times.stopped);
    let mut lines = Vec::new();
    if stops.any(|at| at > primary.updated_at && now.distance(at) < max_age) {
        lines = describe(state, service, primary, counts);
    }
    if waits::is_retirement_overdue(state, service, now) {
        lines.push("the old tasks have not stopped".to_owned());
    }
    lines
}

/// Returns the tasks that were stopped during a deployment, and the old ones that it has retired afterwards.
fn replaced_tasks<'a>(
    state: &'a ClusterState,
    service: &'a Service,
    deployment: &'a Deployment,
) -> impl Iterator<Item = &'a Task> {
    let stopped = state.stopped_tasks_of(&service.id).map(AsRef::as_ref);
    stopped.filter(|task: &&Task| {
        let is_before_end = deployment.rollout_state == RolloutState::InProgress
            || task.stopping_at <= Some(deployment.updated_at);
        let is_retired = deployment.id == service.primary().id && !service.is_primary(task);
        // This includes the tasks that the deployment before it was still retiring.
        task.times.stopped >= Some(deployment.created_at) && (is_before_end || is_retired)
    })
}
