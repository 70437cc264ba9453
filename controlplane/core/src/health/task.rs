//! The health of a task.

use super::{Health, Kind, Row, sentence};
use crate::fitness::{Fitness, fitness, passes_checks};
use crate::state::task::{DesiredStatus, HealthStatus, LastStatus, StopCode, TargetHealth, Task};
use crate::{ClusterState, Timestamp, wording};

/// Evaluates a task, which may be stopped.
#[must_use]
pub fn row(state: &ClusterState, task: &Task, now: Timestamp) -> Row {
    let has_failed = failed_at(task).is_some();
    let (health, reason) = if task.stopped() {
        (
            if has_failed {
                Health::Down
            } else {
                Health::Idle
            },
            Some(sentence(&task.reworded(&task.detailed_stop_reason()))),
        )
    } else if let Some(trouble) = trouble(state, task, now) {
        (Health::Down, Some(trouble))
    } else if let Some(awaited) = awaited(state, task) {
        (Health::Changing, Some(awaited))
    } else if let Some(warning) = warning(task) {
        (Health::Degraded, Some(warning))
    } else {
        (Health::Healthy, None)
    };
    let host = state.container_instances.get(&task.container_instance);
    let absent = if task.container_instance.is_unplaced() {
        "no host"
    } else {
        "a host that is gone"
    };
    let host = host.map_or(absent, |host| &host.host_name);
    Row {
        name: format!("{:.8}", task.id.as_str()),
        health,
        reason,
        failed_task: has_failed.then(|| task.id.clone()),
        ..Row::healthy(
            Kind::Task,
            Some(&task.cluster),
            task.id.as_str(),
            format!("{} on {host}", task.task_definition),
        )
    }
}

/// Returns when a task stopped, if it failed. Only a standalone task can exit successfully.
pub(super) fn failed_at(task: &Task) -> Option<Timestamp> {
    let has_failed = match task.stop_code.filter(|_| task.stopped())? {
        StopCode::TaskFailedToStart => true,
        StopCode::EssentialContainerExited => task.service.is_some() || !has_succeeded(task),
        StopCode::ServiceSchedulerInitiated => failed_check(task).is_some(),
        StopCode::UserInitiated | StopCode::Displaced => false,
    };
    has_failed.then(|| {
        task.times
            .stopped
            .or(task.stopping_at)
            .unwrap_or(task.created_at)
    })
}

fn has_succeeded(task: &Task) -> bool {
    /// Exit code (SIGTERM) of a sidecar that is stopped after the work is done.
    const TERMINATED: i32 = 143;
    let codes = || task.containers.iter().map(|container| container.exit_code);
    codes().any(|code| code == Some(0)) && codes().all(|code| matches!(code, Some(0 | TERMINATED)))
}

/// Describes the problem, if any, with a task whose desired status is RUNNING.
pub(super) fn trouble(state: &ClusterState, task: &Task, now: Timestamp) -> Option<String> {
    if task.desired_status != DesiredStatus::Running {
        return None;
    }
    let host = state.container_instances.get(&task.container_instance)?;
    let is_in_grace = state
        .service_of(task)
        .is_some_and(|service| fitness(state, service, task, now) == Fitness::Pending);
    let mut containers = task.containers.iter();
    let blocked = containers.find_map(|container| {
        container
            .reason
            .as_ref()
            .filter(|_| container.last_status == LastStatus::Pending)
    });
    let what = if let Some(reason) = blocked.filter(|_| host.agent_connected) {
        format!("cannot start: {reason}")
    } else if host.agent_connected {
        failed_check(task).filter(|_| task.was_healthy || !is_in_grace)?
    } else {
        format!("is on {}, whose agent is not connected", host.host_name)
    };
    Some(format!("Task {:.8} {}", task.id.as_str(), sentence(&what)))
}

pub(super) fn warning(task: &Task) -> Option<String> {
    let output = task.check_warning()?;
    let name = task
        .replica_name()
        .unwrap_or_else(|| format!("{:.8}", task.id.as_str()));
    Some(format!("Task {name} warns: {}", sentence(output)))
}

/// Explains why a service's running task fails its checks, if its agent has reported a cause.
#[must_use]
pub fn unready_cause(state: &ClusterState, task: &Task) -> Option<String> {
    if task.desired_status != DesiredStatus::Running
        || passes_checks(state, state.service_of(task)?, task)
    {
        return None;
    }
    let mut running = task
        .containers
        .iter()
        .filter(|container| container.last_status == LastStatus::Running);
    let reported = running.find_map(|container| {
        let reason = container.reason.as_deref()?;
        let check = reason
            .strip_prefix("Health check failed: ")
            .map(|output| format!("the health check fails: {output}"));
        let cause = check
            .as_deref()
            .or(reason.strip_prefix(wording::PORT_WARNING))?;
        Some(format!("container {}: {cause}", container.name))
    });
    reported.or_else(|| {
        let (protocol, port) = task.awaited_ports().filter(|_| task.last_status == LastStatus::Running)?.first()?;
        Some(format!("port {port}/{}: nothing listens on it yet; if the service has dropped this port, add a health check", protocol.name()))
    })
}

fn failed_check(task: &Task) -> Option<String> {
    if task.health == HealthStatus::Unhealthy {
        return Some("fails its container health check".to_owned());
    }
    task.target_health
        .iter()
        .find_map(|(group, health)| match health {
            TargetHealth::Unhealthy { description, .. } => Some(format!(
                "is unhealthy in target group {group}: {description}"
            )),
            TargetHealth::Initial { .. } | TargetHealth::Healthy => None,
        })
}

fn awaited(state: &ClusterState, task: &Task) -> Option<String> {
    if task.desired_status == DesiredStatus::Stopped || task.last_status > LastStatus::Running {
        let why = task
            .stopped_reason
            .as_deref()
            .unwrap_or("its containers end");
        return Some(format!("It is stopping: {}", sentence(&task.reworded(why))));
    }
    let what = match (
        task.last_status,
        task.times.pull_started,
        task.times.pull_stopped,
    ) {
        _ if task.is_provisioning() => "It is waiting for a new host.",
        (LastStatus::Pending, Some(_), None) => "It is pulling its images.",
        (LastStatus::Pending, ..) => "Its host is starting its containers.",
        _ if passes_checks(state, state.service_of(task)?, task) => return None,
        _ => {
            let cause = unready_cause(state, task).map(|cause| format!(": {cause}"));
            return Some(sentence(&format!(
                "It runs, and has not passed its health checks yet{}",
                cause.unwrap_or_default()
            )));
        }
    };
    Some(what.to_owned())
}
