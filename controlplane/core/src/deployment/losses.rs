//! Explains the work that a deployment has interrupted, for its receipt.

use crate::ClusterState;
use crate::state::service::{Counts, Deployment, RolloutState, Service};
use crate::state::task::UncleanStop;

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
    let replaced = state.stopped_tasks_of(&service.id).filter(|task| {
        let is_before_end = deployment.rollout_state == RolloutState::InProgress
            || task.stopping_at <= Some(deployment.updated_at);
        task.stopping_at >= Some(deployment.created_at) && is_before_end
    });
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
