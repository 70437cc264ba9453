//! Action log entries for a task after placement: pull, start, health checks and stop.

use super::{Action, Kind};
use crate::state::task::{HealthStatus, TargetHealth, Task};

pub(super) fn about(origin: &Action, task: &Task) -> Action {
    Action {
        cluster: Some(task.cluster.clone()),
        service: task.service.as_ref().map(|of| of.name.clone()),
        deployment: task.deployment(),
        task: Some(task.id.clone()),
        instance: Some(task.container_instance.clone()).filter(|id| !id.is_unplaced()),
        ..origin.clone()
    }
}

/// Describes the changes between two versions of a task. The caller supplies each sentence's subject.
pub(super) fn changed(old: &Task, new: &Task) -> Vec<(Kind, String)> {
    let mut steps = Vec::new();
    if old.container_instance != new.container_instance && !old.container_instance.is_unplaced() {
        let step = "moved to another host, because its image does not support the first host's CPU architecture.";
        steps.push((Kind::Pull, step.to_owned()));
    }
    steps.extend(pull(old, new).map(|step| (Kind::Pull, step)));
    steps.extend(cached_images(old, new).map(|step| (Kind::Pull, step)));
    if old.times.started.is_none() && new.times.started.is_some() {
        steps.push((Kind::Start, "started its containers.".to_owned()));
    }
    steps.extend(checks(old, new).into_iter().map(|step| (Kind::Check, step)));
    steps.extend(stop(old, new).map(|step| (Kind::Stop, step)));
    steps
}

fn pull(old: &Task, new: &Task) -> Option<String> {
    let began = new.times.pull_started?;
    match new.times.pull_stopped {
        Some(ended) if old.times.pull_stopped.is_none() => {
            let seconds = ended.since(began).as_secs_f64();
            Some(format!("spent {seconds:.1} s on the pull of its images."))
        }
        None if old.times.pull_started.is_none() => Some("began to pull its images.".to_owned()),
        Some(_) | None => None,
    }
}

/// The agent reports a failed pull as the reason of a container that has started from a cached image.
fn cached_images(old: &Task, new: &Task) -> impl Iterator<Item = String> {
    new.containers.iter().filter_map(move |container| {
        let error = container
            .reason
            .as_ref()?
            .strip_prefix(crate::wording::CACHED_IMAGE_WARNING)?;
        let is_known = old
            .containers
            .iter()
            .any(|former| former.name == container.name && former.reason == container.reason);
        (!is_known).then(|| {
            format!(
                "started container {} from a cached image that may be out of date{}",
                container.name,
                because(Some(error))
            )
        })
    })
}

fn checks(old: &Task, new: &Task) -> Vec<String> {
    let mut steps = Vec::new();
    if old.health != new.health && new.health == HealthStatus::Healthy {
        steps.push("passed its container health checks.".to_owned());
    }
    for container in &new.containers {
        let mut former = old.containers.iter();
        let is_known = former
            .any(|previous| previous.name == container.name && previous.health == container.health);
        if container.health == HealthStatus::Unhealthy && !is_known {
            let why = because(container.reason.as_deref());
            steps.push(format!(
                "failed the health check of container {}{why}",
                container.name
            ));
        }
    }
    for (group, health) in &new.target_health {
        if old.target_health.get(group) == Some(health) {
            continue;
        }
        match health {
            TargetHealth::Initial { .. } => {}
            TargetHealth::Healthy => steps.push(format!("became healthy in target group {group}.")),
            TargetHealth::Unhealthy { description, .. } => {
                steps.push(format!(
                    "became unhealthy in target group {group}{}",
                    because(Some(description))
                ));
            }
        }
    }
    steps
}

fn stop(old: &Task, new: &Task) -> Option<String> {
    if new.stopped() && !old.stopped() {
        let reason = new.reworded(&new.detailed_stop_reason());
        Some(format!("stopped{}", because(Some(&reason))))
    } else if old.desired_status != new.desired_status {
        Some(format!("was asked to stop{}", because_stopped(new)))
    } else if old.draining_until.is_some() && new.draining_until.is_none() {
        let left = if new.target_health.is_empty() && new.assigned_address.is_some() {
            "the names of its service"
        } else {
            "the load balancers"
        };
        Some(format!("left {left}, so its containers may stop."))
    } else {
        None
    }
}

/// Returns the end of a sentence, with the task's stop reason if it has one.
pub(super) fn because_stopped(task: &Task) -> String {
    let reason = task.stopped_reason.as_deref();
    because(reason.map(|reason| task.reworded(reason)).as_deref())
}

/// Returns the end of a sentence, with the reason if there is one.
pub(super) fn because(reason: Option<&str>) -> String {
    reason.map_or_else(
        || ".".to_owned(),
        |reason| format!(": {}.", reason.trim_end_matches('.')),
    )
}
