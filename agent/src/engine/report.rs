//! Builds task reports for the control plane.

use std::collections::BTreeMap;

use roadstead_client::proto::agent::{ObservedContainer, ObservedTask, PortBinding, TaskReport};

use crate::task::readiness::Readiness;
use crate::task::{Container, Phase, StopCode, Task, TaskId, health};

/// Returns a report of all tasks, including stopped ones, except those retained only for their logs.
#[must_use]
pub(crate) fn of(tasks: &BTreeMap<TaskId, Task>) -> TaskReport {
    let reported = tasks.values().filter(|task| !task.is_record_only());
    TaskReport {
        tasks: reported.map(observed_task).collect(),
    }
}

/// Returns the task's ECS `lastStatus`.
#[must_use]
pub(crate) fn last_status(task: &Task) -> &'static str {
    if task.has_stopped() {
        "STOPPED"
    } else if task.is_ending() {
        "STOPPING"
    } else if task.times.started_at != 0 {
        "RUNNING"
    } else {
        "PENDING"
    }
}

pub(crate) fn observed_task(task: &Task) -> ObservedTask {
    let last_status = last_status(task);
    let cause = task.cause.as_ref().filter(|_| last_status == "STOPPED");
    let checked = task.containers.iter().filter_map(|container| {
        let health = container.health.as_ref()?;
        Some((container.essential(), health.status))
    });
    // Like port bindings, the address is only reported once it can receive traffic.
    let started = task.containers.iter().any(|c| c.started_at != 0);
    let address = task.address().filter(|_| started);
    ObservedTask {
        task_id: task.definition.id.to_string(),
        last_status: last_status.to_owned(),
        containers: (0..task.containers.len())
            .map(|index| observed_container(task, index))
            .collect(),
        stop_code: cause.map_or(String::new(), |cause| {
            match cause.code {
                StopCode::TaskFailedToStart => "TaskFailedToStart",
                StopCode::EssentialContainerExited => "EssentialContainerExited",
            }
            .to_owned()
        }),
        stopped_reason: cause.map_or(String::new(), |cause| cause.reason.clone()),
        health_status: health::of_task(checked).name().to_owned(),
        pull_started_at: task.times.pull_started_at,
        pull_stopped_at: task.times.pull_stopped_at,
        started_at: task.times.started_at,
        execution_stopped_at: task.times.execution_stopped_at,
        stopped_at: task.times.stopped_at,
        address: address.map(|address| address.to_string()),
        ports: task.port_readiness().and_then(Readiness::report),
        unclean_stop: task.unclean_stop(),
    }
}

fn observed_container(task: &Task, index: usize) -> ObservedContainer {
    let container = &task.containers[index];
    let last_status = match container.phase {
        Phase::Pending | Phase::Launching if container.restarts => "RUNNING",
        Phase::Pending | Phase::Launching => "PENDING",
        Phase::Running => "RUNNING",
        Phase::Stopped | Phase::Released => "STOPPED",
    };
    let health = container.health.as_ref();
    let failure = health.and_then(health::Health::failure);
    let health = health.map_or(health::Status::Unknown, |health| health.status);
    let image = container.image.as_ref();
    // The warning must not hide why a container waits or has failed.
    let is_fine = container.reason.is_empty()
        && failure.is_none()
        && (container.phase == Phase::Running
            || (container.phase >= Phase::Stopped && container.exit_code == Some(0)));
    let port_warning = container
        .ports
        .warning
        .as_ref()
        .filter(|_| container.phase == Phase::Running);
    let status = (container.phase == Phase::Running).then_some(&container.status);
    let warnings = [
        (
            "CheckWarning",
            status.and_then(|status| status.warning.as_ref()),
        ),
        ("PortWarning", port_warning),
        (
            "CachedImageWarning",
            image.and_then(|image| image.pull_error.as_ref()),
        ),
    ];
    let warning = warnings
        .into_iter()
        .find_map(|(kind, text)| Some(format!("{kind}: {}", text?)));
    let reason = warning
        .filter(|_| is_fine)
        .unwrap_or_else(|| container.reason.clone());
    let primary_since = status.and_then(|status| status.primary_since);
    ObservedContainer {
        name: container.name().to_owned(),
        last_status: last_status.to_owned(),
        exit_code: container.exit_code,
        reason,
        runtime_id: if container.started_at == 0 {
            String::new()
        } else {
            task.container_id(index).to_string()
        },
        image_digest: image.map_or(String::new(), |image| image.digest.clone()),
        health_status: health.name().to_owned(),
        port_bindings: bindings(container),
        primary_since: primary_since.unwrap_or_default(),
        health_output: failure.map(str::to_owned),
    }
}

/// Bindings are only reported once they can receive traffic.
fn bindings(container: &Container) -> Vec<PortBinding> {
    let network = container.network.as_ref();
    let bindings = network.map_or(&[][..], |network| network.bindings.as_slice());
    bindings
        .iter()
        .filter(|_| container.started_at != 0)
        .map(|binding| PortBinding {
            container_port: binding.container_port.into(),
            host_port: binding.host_port.into(),
            protocol: binding.protocol.name().to_owned(),
        })
        .collect()
}
