//! Tasks and their containers.

pub(crate) mod network;
pub(crate) mod volume;

use std::net::Ipv4Addr;

use roadstead_core::health::{self, Health};
use roadstead_core::network::names::primary_task;
use roadstead_core::scheduler::capacity;
use roadstead_core::state::service::LaunchType;
use roadstead_core::state::task::{
    Container, ContainerOverride, DesiredStatus, HealthStatus, LastStatus, Size, StopCode, Task,
};
use roadstead_core::state::task_definition::{
    ContainerDefinition, NewTaskDefinition, TaskDefinition,
};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs;

use super::number::unsigned;
use super::seconds;
use super::service::settings::launch_type_name;
use super::tag::Tags;
use super::task_definition::advanced::{file_to_proto, files_from_proto};
use super::task_definition::amount;
use super::task_definition::{gpu, storage_from_proto, storage_to_proto};
use network::{Interface, Location};

const ARCHITECTURE: &str = "ecs.cpu-architecture";

pub(crate) fn last_status(status: LastStatus) -> &'static str {
    match status {
        LastStatus::Pending => "PENDING",
        LastStatus::Running => "RUNNING",
        LastStatus::Deactivating => "DEACTIVATING",
        LastStatus::Stopping => "STOPPING",
        LastStatus::Stopped => "STOPPED",
    }
}

pub(crate) fn desired_status(status: DesiredStatus) -> &'static str {
    match status {
        DesiredStatus::Running => "RUNNING",
        DesiredStatus::Stopped => "STOPPED",
    }
}

/// Only the agent runs health checks, so the last result is stale once it disconnects.
fn current_health(state: &ClusterState, task: &Task, last: HealthStatus) -> &'static str {
    let is_known = task.stopped() || state.is_connected(&task.container_instance);
    health_status(if is_known {
        last
    } else {
        HealthStatus::Unknown
    })
}

fn health_status(status: HealthStatus) -> &'static str {
    match status {
        HealthStatus::Unknown => "UNKNOWN",
        HealthStatus::Healthy => "HEALTHY",
        HealthStatus::Unhealthy => "UNHEALTHY",
    }
}

fn stop_code(code: StopCode) -> &'static str {
    match code {
        StopCode::TaskFailedToStart => "TaskFailedToStart",
        StopCode::EssentialContainerExited => "EssentialContainerExited",
        StopCode::UserInitiated => "UserInitiated",
        StopCode::ServiceSchedulerInitiated => "ServiceSchedulerInitiated",
        // ECS's code for a task whose capacity was reclaimed.
        StopCode::Displaced => "SpotInterruption",
    }
}

fn unready_health(state: &ClusterState, task: &Task) -> Option<&'static str> {
    if task.service.is_none()
        || task.last_status != LastStatus::Running
        || task.desired_status != DesiredStatus::Running
    {
        return None;
    }
    match health::task(state, task, crate::clock::now()).health {
        Health::Down => Some("UNHEALTHY"),
        Health::Changing => Some("NOT_READY"),
        Health::Degraded | Health::Healthy | Health::Idle => None,
    }
}

pub(crate) fn to_proto(state: &ClusterState, task: &Task) -> ecs::Task {
    let arns = state.arns();
    let definition = state.task_definitions.get(&task.task_definition);
    let instance = state.container_instances.get(&task.container_instance);
    let connected = instance.is_some_and(|instance| instance.agent_connected);
    let sized = definition.map(|definition| task.sized(definition));
    let content = sized.as_ref().map(|sized| &sized.content);
    let location = Location::of_task(state, task);
    let host_attribute = |name: &str| Some(instance?.attribute(name)?.to_owned());
    let on_fargate =
        |text: &str| (task.launch_type() == LaunchType::Fargate).then(|| text.to_owned());
    let primary = task
        .primary_since()
        .and_then(|_| primary_task(state, state.service_of(task)?));
    let is_primary = primary.is_some_and(|primary| primary.id == task.id);
    let attributes = [
        attribute(
            Task::PRIMARY_ATTRIBUTE,
            is_primary.then(|| "true".to_owned()),
        ),
        attribute(Task::REPLICA_NAME_ATTRIBUTE, task.replica_name()),
        attribute(
            Task::HEALTH_ATTRIBUTE,
            unready_health(state, task)
                .filter(|_| connected)
                .map(str::to_owned),
        ),
        attribute(ARCHITECTURE, host_attribute(ARCHITECTURE)),
    ];
    let volume = content.and_then(NewTaskDefinition::launch_volume);
    ecs::Task {
        attachments: attachments(state, task, location.as_ref(), volume),
        attributes: attributes.into_iter().flatten().collect(),
        availability_zone: location.map(|location| location.zone),
        capacity_provider_name: host_attribute(capacity::ATTRIBUTE),
        enable_execute_command: Some(is_execute_enabled(state, task)),
        platform_version: on_fargate("1.4.0"),
        platform_family: on_fargate("Linux"),
        ephemeral_storage: content
            .and_then(|content| content.ephemeral_storage_gib.map(storage_to_proto)),
        cluster_arn: Some(arns.cluster(&task.cluster)),
        connectivity: Some(
            if connected {
                "CONNECTED"
            } else {
                "DISCONNECTED"
            }
            .to_owned(),
        ),
        connectivity_at: instance
            .map(|instance| seconds(instance.connection_changed_at.max(task.created_at))),
        container_instance_arn: (!task.container_instance.is_unplaced()).then(|| {
            arns.container_instance(
                instance.map_or(&task.cluster, |instance| &instance.cluster),
                &task.container_instance,
            )
        }),
        containers: sized.map_or_else(Vec::new, |sized| containers(state, task, &sized)),
        cpu: Some(task.reserved.cpu_units.to_string()),
        created_at: Some(seconds(task.created_at)),
        desired_status: Some(desired_status(task.desired_status).to_owned()),
        execution_stopped_at: task.times.execution_stopped.map(seconds),
        group: Some(task.group.clone()),
        health_status: Some(current_health(state, task, task.health).to_owned()),
        last_status: Some(
            if task.is_provisioning() {
                "PROVISIONING"
            } else {
                last_status(task.last_status)
            }
            .to_owned(),
        ),
        launch_type: Some(launch_type_name(task.launch_type()).to_owned()),
        memory: Some(task.reserved.memory_mib.to_string()),
        overrides: Some(overrides(task)),
        pull_started_at: task.times.pull_started.map(seconds),
        pull_stopped_at: task.times.pull_stopped.map(seconds),
        started_at: task.times.started.map(seconds),
        started_by: task.started_by.clone(),
        // ECS reports the stop code only after the task has stopped.
        stop_code: task
            .stop_code
            .filter(|_| task.stopped())
            .map(|code| stop_code(code).to_owned()),
        stopped_at: task.times.stopped.map(seconds),
        stopped_reason: task.stopped_reason.clone(),
        stopping_at: task.stopping_at.map(seconds),
        tags: Tags::print(&task.settings.tags),
        task_arn: Some(arns.task(&task.cluster, &task.id)),
        task_definition_arn: Some(arns.task_definition(&task.task_definition)),
        version: i64::try_from(task.version).ok(),
    }
}

fn attribute(name: &str, value: Option<String>) -> Option<ecs::Attribute> {
    let name = Some(name.to_owned());
    value.is_some().then_some(ecs::Attribute { name, value })
}

/// A service's setting also applies to the tasks that are already running.
pub(crate) fn is_execute_enabled(state: &ClusterState, task: &Task) -> bool {
    match state.service_of(task) {
        Some(service) => service.spec.allows_exec(),
        None => task.settings.execute_command,
    }
}

/// Scripts index both the attachments and their details, so the order is that of ECS.
fn attachments(
    state: &ClusterState,
    task: &Task,
    location: Option<&Location>,
    volume: Option<&str>,
) -> Vec<ecs::Attachment> {
    let status = match (task.last_status, task.address) {
        (LastStatus::Pending, None) => "ATTACHING",
        (LastStatus::Stopped, _) => "DELETED",
        _ => "ATTACHED",
    };
    let attachment = |suffix: &str, kind: &str, details: &[(&str, &str)]| ecs::Attachment {
        id: Some(format!("{}{suffix}", task.id)),
        r#type: Some(kind.to_owned()),
        status: Some(status.to_owned()),
        details: Vec::from_iter(details.iter().map(|(name, value)| pair(name, value))),
    };
    let interface = Interface::of_task(state, task).map(|interface| {
        let address = interface.address.to_string();
        // Scripts use positions: the address is first, and the interface second as in ECS.
        let details = [
            ("privateIPv4Address", address.as_str()),
            ("networkInterfaceId", &interface.id),
            ("macAddress", &interface.mac),
            ("privateDnsName", &interface.dns_name),
            ("subnetId", location.map_or("", |location| &location.subnet)),
        ];
        attachment("", "ElasticNetworkInterface", &details)
    });
    let volume = volume.map(|name| {
        let details = [("volumeName", name), ("deleteOnTermination", "true")];
        attachment("-volume", "AmazonElasticBlockStorage", &details)
    });
    interface.into_iter().chain(volume).collect()
}

fn pair(name: &str, value: &str) -> ecs::KeyValuePair {
    ecs::KeyValuePair {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
    }
}

pub(super) fn pair_from_proto(pair: ecs::KeyValuePair) -> (String, String) {
    let name = pair.name.unwrap_or_default();
    (name, pair.value.unwrap_or_default())
}

/// The containers in the definition's order; one that the agent has not reported yet is PENDING.
fn containers(
    state: &ClusterState,
    task: &Task,
    definition: &TaskDefinition,
) -> Vec<ecs::Container> {
    let observed = |name: &str| {
        task.containers
            .iter()
            .find(|container| container.name == name)
    };
    let each = definition.content.containers.iter();
    each.map(|container| ecs::Container {
        gpu_ids: task
            .gpus(definition)
            .filter(|(_, owner)| **owner == container.name)
            .map(|(id, _)| id.clone())
            .collect(),
        ..self::container(state, task, container, observed(&container.name))
    })
    .collect()
}

fn container(
    state: &ClusterState,
    task: &Task,
    definition: &ContainerDefinition,
    observed: Option<&Container>,
) -> ecs::Container {
    let arns = state.arns();
    let bindings = observed
        .map(|container| container.port_bindings.as_slice())
        .unwrap_or_default();
    let binding = |binding: &roadstead_core::state::task::PortBinding| ecs::NetworkBinding {
        bind_ip: Some("0.0.0.0".to_owned()),
        container_port: Some(i32::from(binding.container_port)),
        host_port: Some(i32::from(binding.host_port)),
        protocol: Some(binding.protocol.name().to_owned()),
    };
    // A task has at most one address, so its attachment reuses the task ID.
    let interface = |address: Ipv4Addr| ecs::NetworkInterface {
        attachment_id: Some(task.id.to_string()),
        private_ipv4_address: Some(address.to_string()),
    };
    let unreported = if task.container_instance.is_unplaced() {
        task.last_status
    } else {
        LastStatus::Pending
    };
    let status = observed.map_or(unreported, |container| container.last_status);
    // Tools wait for this agent before they execute a command.
    let agent = is_execute_enabled(state, task).then(|| ecs::ManagedAgent {
        name: Some("ExecuteCommandAgent".to_owned()),
        last_status: Some(last_status(status).to_owned()),
        last_started_at: task.times.started.map(seconds),
    });
    ecs::Container {
        managed_agents: Vec::from_iter(agent),
        container_arn: Some(arns.container(&task.cluster, &task.id, &definition.name)),
        task_arn: Some(arns.task(&task.cluster, &task.id)),
        name: Some(definition.name.clone()),
        image: Some(definition.image.clone()),
        image_digest: observed.and_then(|container| container.image_digest.clone()),
        runtime_id: observed.and_then(|container| container.runtime_id.clone()),
        last_status: Some(last_status(status).to_owned()),
        exit_code: observed.and_then(|container| container.exit_code),
        reason: observed.and_then(|container| container.reason.clone()),
        network_bindings: bindings.iter().map(binding).collect(),
        health_status: Some(
            current_health(
                state,
                task,
                observed.map_or(HealthStatus::Unknown, |container| container.health),
            )
            .to_owned(),
        ),
        cpu: Some(definition.cpu_units.to_string()),
        memory: definition.memory_mib.map(|mib| mib.to_string()),
        memory_reservation: definition.memory_reservation_mib.map(|mib| mib.to_string()),
        network_interfaces: Vec::from_iter(network::address(task).map(interface)),
        gpu_ids: Vec::new(),
    }
}

fn overrides(task: &Task) -> ecs::TaskOverride {
    let pair = |(name, value): &(String, String)| pair(name, value);
    let file = |arn: &String| file_to_proto(arn.clone());
    let one = |overrides: &ContainerOverride| ecs::ContainerOverride {
        name: Some(overrides.name.clone()),
        command: overrides.command.clone(),
        environment: overrides.environment.iter().map(pair).collect(),
        environment_files: overrides.environment_files.iter().map(file).collect(),
        cpu: signed(overrides.size.cpu_units),
        memory: signed(overrides.size.memory_mib),
        memory_reservation: signed(overrides.size.memory_reservation_mib),
        resource_requirements: gpu::to_proto(overrides.size.gpus),
    };
    let size = task.settings.size;
    ecs::TaskOverride {
        container_overrides: task.overrides.iter().map(one).collect(),
        cpu: size.cpu_units.map(|units| units.to_string()),
        memory: size.memory_mib.map(|mib| mib.to_string()),
        ephemeral_storage: size.ephemeral_storage_gib.map(storage_to_proto),
        task_role_arn: task.settings.task_role_arn.clone(),
        execution_role_arn: task.settings.execution_role_arn.clone(),
    }
}

fn signed(number: Option<u32>) -> Option<i32> {
    number.and_then(|number| i32::try_from(number).ok())
}

/// Parses one container's overrides.
pub(crate) fn override_from_proto(
    given: ecs::ContainerOverride,
) -> Result<ContainerOverride, Rejection> {
    let size = Size {
        ephemeral_storage_gib: None,
        gpus: gpu::from_proto(&given.resource_requirements)?,
        cpu_units: unsigned(given.cpu, "overrides.containerOverrides.cpu")?,
        memory_mib: unsigned(given.memory, "overrides.containerOverrides.memory")?,
        memory_reservation_mib: unsigned(
            given.memory_reservation,
            "overrides.containerOverrides.memoryReservation",
        )?,
    };
    Ok(ContainerOverride {
        name: given.name.unwrap_or_default(),
        command: given.command,
        environment: given.environment.into_iter().map(pair_from_proto).collect(),
        size,
        environment_files: files_from_proto(given.environment_files)?,
    })
}

/// Parses the task-level CPU, memory and storage overrides.
pub(crate) fn size_from_proto(given: &ecs::TaskOverride) -> Result<Size, Rejection> {
    Ok(Size {
        cpu_units: given.cpu.as_deref().map(amount::cpu_units).transpose()?,
        memory_mib: given
            .memory
            .as_deref()
            .map(amount::memory_mib)
            .transpose()?,
        memory_reservation_mib: None,
        gpus: None,
        ephemeral_storage_gib: given.ephemeral_storage.map(storage_from_proto),
    })
}
