//! Derives a deployment's progress from a service view.

use std::collections::BTreeMap;

use roadstead_client::proto::console::ServiceView;
use roadstead_client::proto::ecs::{
    Deployment, DeploymentLifecycleHookDetail, DeploymentReport, Service, ServiceDeployment,
    ServiceEvent, TrafficComparison,
};
use roadstead_core::wording;

use crate::views::arn::last_part;

/// Finds a deployment by ID.
pub(crate) fn find<'a>(service: &'a Service, deployment: &str) -> Option<&'a Deployment> {
    service
        .deployments
        .iter()
        .find(|candidate| candidate.id.as_deref() == Some(deployment))
}

/// Returns a deployment and its report. The view includes them even after the service stops listing the deployment.
pub(crate) fn reported<'a>(
    view: &'a ServiceView,
    deployment: &str,
) -> Option<(&'a ServiceDeployment, &'a DeploymentReport)> {
    let mut all = view
        .service_deployments
        .iter()
        .filter_map(|deployment| Some((deployment, deployment.report.as_ref()?)));
    all.find(|(_, report)| report.deployment() == deployment)
}

/// Returns the comparison of a deployment's responses with the old revision's.
pub(crate) fn comparison<'a>(
    view: &'a ServiceView,
    deployment: &str,
) -> Option<&'a TrafficComparison> {
    reported(view, deployment)?.1.comparison.as_ref()
}

pub(crate) fn is_worse(comparison: Option<&TrafficComparison>) -> bool {
    matches!(
        comparison.map(TrafficComparison::verdict),
        Some("MORE_ERRORS" | "SLOWER")
    )
}

/// Returns the pause or hook that awaits manual action. A pause takes precedence.
pub(crate) fn awaited_hook(
    deployment: &ServiceDeployment,
) -> Option<&DeploymentLifecycleHookDetail> {
    let mut hooks = deployment.lifecycle_hook_details.iter();
    hooks.rfind(|hook| hook.status() == "AWAITING_ACTION")
}

/// Returns labelled fields for a deployment's step, traffic weights and any required manual action.
pub(crate) fn standing(view: &ServiceView, deployment: &str) -> Vec<(&'static str, String)> {
    let Some((ours, report)) = reported(view, deployment) else {
        return Vec::new();
    };
    let step = report.step.map(|step| {
        (
            "step",
            format!("{step} of {}: {}", report.steps(), report.activity()),
        )
    });
    let weight = ours
        .target_service_revision
        .as_ref()
        .and_then(|revision| revision.requested_production_traffic_weight);
    let weights = weight.map(|new| {
        (
            "weights",
            format!("new {new:.1} %, old {:.1} %", 100.0 - new),
        )
    });
    let service = short(ours.service_arn.as_deref());
    let waits = awaited_hook(ours).map(|_| ("waits", format!("for `ctl service deployment continue {service}` or `ctl service rollback {service}`")));
    [step, weights, waits].into_iter().flatten().collect()
}

/// Returns why a deployment was rolled back, if it was.
pub(crate) fn rolled_back<'a>(view: &'a ServiceView, deployment: &str) -> Option<&'a str> {
    Some(reported(view, deployment)?.0.rollback.as_ref()?.reason())
}

/// Returns the newest deployment, unless it is `deployment`.
pub(crate) fn successor<'a>(service: &'a Service, deployment: &str) -> Option<&'a Deployment> {
    let newest = service.deployments.first();
    newest.filter(|newest| newest.id.as_deref() != Some(deployment))
}

/// Explains why a deployment whose tasks are all running is still in progress, if it is only waiting for health checks
/// that no load balancer reports. Waiting for old tasks to stop is already visible in the task states.
pub(crate) fn waits_for_health(deployment: &Deployment, view: &ServiceView) -> Option<String> {
    let mut ours = view
        .tasks
        .iter()
        .filter(|task| task.deployment == deployment.id);
    if let Some(cause) = ours.find_map(|task| task.unready_cause.as_ref()) {
        return Some(format!(
            "waiting for {}",
            roadstead_base::output::terminal::line(cause)
        ));
    }
    if let Some(reason) = &view.waiting_for
        && view
            .tasks
            .iter()
            .all(|task| task.desired_status() != "STOPPED")
    {
        return Some(format!("waiting for {reason}"));
    }
    let wanted = deployment.desired_count.unwrap_or(0);
    let runs = wanted > 0 && deployment.running_count == Some(wanted);
    let going = deployment.rollout_state.as_deref() == Some("IN_PROGRESS");
    let stops = task_states(view).contains_key("STOPPING");
    let bakes = reported(view, deployment.id()).is_some_and(|(_, report)| report.waits());
    let is_checking = view.tasks.is_empty()
        || view
            .tasks
            .iter()
            .any(|task| task.deployment == deployment.id && !task.healthy());
    (runs && going && is_checking && !stops && !bakes && target_health(view).is_empty()).then(
        || {
            let service = view
                .service
                .as_ref()
                .map_or("SERVICE", Service::service_name);
            format!("waiting for the new tasks to become healthy; see `ctl why {service}`")
        },
    )
}

/// Formats a task failure, with a hint for known causes.
pub(crate) fn failure_message(failure: &str, service: &Service) -> String {
    let name = service.service_name.as_deref().unwrap_or_default();
    let help = if failure.contains("exit code") {
        format!("; see `ctl logs {name}`")
    } else if failure.contains("setting rlimit") {
        "; a ulimit is above the host's limit: lower it, or raise the limit of the host's containerd".to_owned()
    } else if failure.contains("failed ELB health checks") {
        let longer = service.health_check_grace_period_seconds.unwrap_or(0) * 2;
        let longer = longer.max(120);
        format!(
            "; if it needs more time to start, run `ctl service update {name} --health-check-grace-period {longer}`"
        )
    } else {
        String::new()
    };
    format!("a task failed: {}{help}", wording::event(failure))
}

/// Counts targets by health state.
pub(crate) fn target_health(view: &ServiceView) -> BTreeMap<&str, usize> {
    let states = view
        .tasks
        .iter()
        .filter_map(|task| task.target_health.as_deref());
    count(states.map(|state| {
        if state == "initial" {
            "starting"
        } else {
            state
        }
    }))
}

/// Counts tasks by state. A task that was asked to stop counts as STOPPING.
pub(crate) fn task_states(view: &ServiceView) -> BTreeMap<&str, usize> {
    let states = view.tasks.iter().map(|task| {
        let is_stopping = task.desired_status.as_deref() == Some("STOPPED");
        match task.last_status.as_deref().unwrap_or("-") {
            "PENDING" | "RUNNING" if is_stopping => "STOPPING",
            status => status,
        }
    });
    count(states)
}

fn count<'a>(states: impl Iterator<Item = &'a str>) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    for state in states {
        *counts.entry(state).or_default() += 1;
    }
    counts
}

/// Returns counts as text, such as `2 healthy, 1 initial`.
pub(crate) fn tally(counts: &BTreeMap<&str, usize>) -> String {
    let parts: Vec<String> = counts
        .iter()
        .map(|(state, count)| format!("{count} {state}"))
        .collect();
    parts.join(", ")
}

/// Returns the service's events since the deployment began, newest first as ECS sends them.
pub(crate) fn events_since<'a>(
    service: &'a Service,
    deployment: &str,
) -> impl DoubleEndedIterator<Item = &'a ServiceEvent> + use<'a> {
    // If the deployment no longer exists, its start time is unknown and no event matches.
    let began = find(service, deployment)
        .and_then(|ours| ours.created_at)
        .unwrap_or(f64::INFINITY);
    service
        .events
        .iter()
        .filter(move |event| event.created_at.unwrap_or(0.0) >= began)
}

/// Returns the text to show for an event. Unless `verbose` is set, events that only narrate the rollout are left out.
pub(crate) fn event_line(event: &ServiceEvent, verbose: bool) -> Option<String> {
    const ROUTINE: [&str; 11] = [
        // The receipt sums these up.
        ") did not stop cleanly",
        ") has started ",
        ") has stopped ",
        ") registered ",
        ") deregistered ",
        ") has begun draining ",
        ") has reached a steady state",
        ") fetches its images ",
        ") deployment completed",
        ") deployment failed",
        ") rolling back to ",
    ];
    let message = event.message();
    if verbose {
        return Some(message.to_owned());
    }
    if let Some((_, reason)) = message.split_once(" due to (reason ") {
        // Without the task's ID, so that the same reason is shown once.
        let reason = reason.strip_suffix(')').unwrap_or(reason);
        // A slow start fails its first checks too. A task that is replaced gets a line of its own.
        return Some(format!(
            "waiting for a task to pass its health check: {reason}"
        ));
    }
    if message.contains("unable to consistently start tasks") {
        return Some(format!(
            "{}; Ctrl-C stops waiting",
            wording::event(message).trim_end_matches('.')
        ));
    }
    let is_routine = ROUTINE.iter().any(|words| message.contains(words));
    (!is_routine).then(|| wording::event(message))
}

/// Returns the last part of an ARN.
pub(crate) fn short(arn: Option<&str>) -> &str {
    arn.map_or("-", last_part)
}
