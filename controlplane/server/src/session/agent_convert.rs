//! Conversions between core types and agent protocol messages.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::Ipv4Addr;

use roadstead_core::id::{ClusterName, ContainerInstanceId, TaskId};
use roadstead_core::resources::{MAX_GPUS, Protocol, Resources};
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::task::{
    Container, DesiredStatus, HealthStatus, LastStatus, PortBinding, StopCode, Task,
    TaskStateChange, TaskTimes,
};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::state::volume::DeletedVolume;
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::{agent, ecs};
use tonic::Status;

use super::agent_lifecycle;
use crate::access::task_role::Variables;
use crate::convert;
use crate::convert::task_definition::{
    ipc_mode_name, network_mode, pid_mode_name, volume_to_proto,
};
use crate::network::named;

/// The longest text that an agent may report as a reason.
const MAX_REASON_LENGTH: usize = 1024;
const MAX_GPU_ID_BYTES: usize = 256;

/// Validates and converts a registration.
pub(super) fn registration(register: agent::Register) -> Result<InstanceRegistration, Status> {
    let id = register.container_instance_id;
    if id.len() != 32 || !id.chars().all(|character| character.is_ascii_hexdigit()) {
        return Err(Status::invalid_argument(
            "container_instance_id must have 32 hex digits",
        ));
    }
    if register.address.parse::<std::net::IpAddr>().is_err() {
        return Err(Status::invalid_argument("address must be an IP address"));
    }
    let mut ports = BTreeSet::new();
    for reserved in register.reserved_ports {
        let port = port(reserved)?;
        ports.extend([(Protocol::Tcp, port), (Protocol::Udp, port)]);
    }
    let gpu_ids = BTreeSet::from_iter(register.gpu_ids);
    let gpus = u32::try_from(gpu_ids.len()).unwrap_or(u32::MAX);
    if gpus > MAX_GPUS || gpu_ids.iter().any(|id| id.len() > MAX_GPU_ID_BYTES) {
        return Err(Status::invalid_argument(format!(
            "gpu_ids may have at most {MAX_GPUS} IDs of up to {MAX_GPU_ID_BYTES} bytes"
        )));
    }
    Ok(InstanceRegistration {
        id: ContainerInstanceId::new(id),
        cluster: ClusterName::new(register.cluster),
        host_name: register.host_name,
        address: register.address,
        agent_version: register.agent_version,
        registered: Resources {
            cpu_units: register.cpu_units,
            memory_mib: register.memory_mib,
            gpus,
            gpu_ids,
            ports,
        },
        attributes: register.attributes,
        network_namespace: bounded(register.network_namespace),
    })
}

/// Replaces implausibly long input, such as an oversized network namespace id, with an empty string.
pub(super) fn bounded(namespace: String) -> String {
    match namespace.len() {
        ..=MAX_REASON_LENGTH => namespace,
        _ => String::new(),
    }
}

/// Builds an instance's full set of desired tasks. `known` are the tasks whose definitions the agent has.
pub(super) fn desired_tasks(
    state: &ClusterState,
    id: &ContainerInstanceId,
    servers: Vec<String>,
    known: &HashSet<TaskId>,
) -> agent::DesiredTasks {
    let revision = state
        .container_instances
        .get(id)
        .map_or(0, |instance| instance.desired_version);
    let variables = Variables::new(state);
    let (mut tasks, mut running_task_ids) = (Vec::new(), Vec::new());
    for task in state.live_tasks_on(id) {
        let Some(definition) = state.task_definitions.get(&task.task_definition) else {
            continue;
        };
        if is_settled(task, definition) && known.contains(&task.id) {
            running_task_ids.push(task.id.to_string());
        } else {
            let mut desired = desired_task(state, task, definition, variables.as_ref());
            super::agent_volumes::number_replica(&mut desired, task, definition);
            tasks.push(desired);
        }
    }
    let removed = state.removed_volumes.keys();
    let removed = removed.filter(|volume| volume.container_instance == *id);
    let removed = removed.map(|volume| agent::VolumeGeneration {
        name: volume.name.clone(),
        generation: volume.generation,
    });
    agent::DesiredTasks {
        revision,
        control_plane_id: state.identity.control_plane_id.clone(),
        tasks,
        running_task_ids,
        servers,
        removed_volumes: removed.collect(),
        namesake_volumes: namesake_volumes(state, id),
        volumes: Some(super::agent_volumes::desired(state, id)),
        images: Some(crate::registry::desired_images(state, id)),
    }
}

/// Returns whether the agent needs no news about a task. The generations of volumes can change while their task runs.
fn is_settled(task: &Task, definition: &TaskDefinition) -> bool {
    task.last_status == LastStatus::Running
        && task.instruction() == DesiredStatus::Running
        && definition.content.volumes.is_empty()
}

/// Returns the files on a host that share a name with other files, but are not a misplaced copy: those of another cluster's volume,
/// and those of a deleted volume.
fn namesake_volumes(
    state: &ClusterState,
    host: &ContainerInstanceId,
) -> Vec<agent::VolumeGeneration> {
    let mut by_name = BTreeMap::<_, Vec<_>>::new();
    for (id, volume) in state
        .volumes
        .iter()
        .filter(|(_, volume)| volume.container_instance == *host)
    {
        by_name
            .entry(&id.name)
            .or_default()
            .push(agent::VolumeGeneration {
                name: id.name.clone(),
                generation: volume.generation,
            });
    }
    let shared = by_name.into_values().filter(|volumes| volumes.len() > 1);
    let deleted = state.deleted_volumes().flat_map(DeletedVolume::all_files);
    let deleted = deleted
        .filter(|files| files.container_instance == *host)
        .map(|files| agent::VolumeGeneration {
            name: files.name,
            generation: files.generation,
        });
    shared.flatten().chain(deleted).collect()
}

fn desired_task(
    state: &ClusterState,
    task: &Task,
    definition: &TaskDefinition,
    variables: Option<&Variables<'_>>,
) -> agent::DesiredTask {
    let definition = task.sized(definition);
    let content = &definition.content;
    let containers = content.containers_to_run();
    let containers = containers.iter().map(|own| {
        let image = state.image_for(task, own);
        let mut container = convert::task_definition::container_to_proto(own);
        container.image = Some(image);
        if let Some(extensions) = container
            .roadstead
            .as_mut()
            .filter(|_| task.last_status == LastStatus::Pending)
        {
            extensions.network_names = named::names_for(state, task);
            named::remove_shared_names(
                &mut extensions.own_names,
                content,
                task,
                container.hostname.as_deref(),
            );
        }
        if let Some(name) = state.lasting_host_name(task, own) {
            container.hostname = Some(name.to_owned());
        }
        let changes = task
            .overrides
            .iter()
            .find(|changes| container.name.as_ref() == Some(&changes.name));
        if let Some(changes) = changes {
            merge(&mut container, &changes.command, &changes.environment);
        }
        let variables = variables.map(|variables| variables.of(task, &definition, own));
        for (name, value) in variables.unwrap_or_default() {
            let is_own = |pair: &ecs::KeyValuePair| pair.name.as_deref() == Some(name);
            if !container.environment.iter().any(is_own) {
                container.environment.push(ecs::KeyValuePair {
                    name: Some(name.to_owned()),
                    value: Some(value),
                });
            }
        }
        container
    });
    let volumes = state.volumes_of(task).into_iter();
    let launch_volume = content.launch_volume().map(str::to_owned);
    agent::DesiredTask {
        task_id: task.id.to_string(),
        task_arn: state.arns().task(&task.cluster, &task.id),
        cluster: task.cluster.to_string(),
        family: definition.id.family.to_string(),
        revision: definition.id.revision.get(),
        desired_status: match task.instruction() {
            DesiredStatus::Running => "RUNNING".to_owned(),
            DesiredStatus::Stopped => "STOPPED".to_owned(),
        },
        known_status: convert::task::last_status(task.last_status).to_owned(),
        network_mode: network_mode(content.network_mode).to_owned(),
        cpu_units: content.cpu_units.unwrap_or(0),
        memory_mib: content.memory_mib.unwrap_or(0),
        ephemeral_storage_gib: content.ephemeral_storage_gib.unwrap_or(0),
        volume_sizes_gib: BTreeMap::from_iter(launch_volume.zip(task.settings.volume_gib)),
        containers: containers.collect(),
        gpus: task
            .gpus(&definition)
            .map(|(id, container)| (id.clone(), container.clone()))
            .collect(),
        group: task.group.clone(),
        assigned_address: task.assigned_address.map(Ipv4Addr::to_bits),
        volumes: content.volumes.iter().map(volume_to_proto).collect(),
        pid_mode: content.pid_mode.map_or("", pid_mode_name).to_owned(),
        ipc_mode: content.ipc_mode.map_or("", ipc_mode_name).to_owned(),
        volume_generations: volumes
            .filter_map(|id| Some((id.name.clone(), state.volumes.get(&id)?.generation)))
            .collect(),
        file_systems: super::agent_file_systems::mounts(state, task, &definition),
        request_id: agent_lifecycle::request_id(state, task)
            .unwrap_or_default()
            .to_owned(),
        expected_ports: agent_lifecycle::expected_ports(state, task),
        drain: agent_lifecycle::drain(state, task),
        is_new_revision: agent_lifecycle::is_new_revision(state, task),
        // `agent_secrets` adds them.
        secrets: Vec::new(),
        secrets_error: String::new(),
    }
}

/// Returns whether a task's definition or overrides set a variable. Any other variable comes from the control plane.
pub(super) fn names_variable(
    state: &ClusterState,
    task: &TaskId,
    container: &str,
    variable: &str,
) -> bool {
    let task = state.tasks.get(task);
    let definition = task.and_then(|task| state.task_definitions.get(&task.task_definition));
    let containers = definition
        .iter()
        .flat_map(|definition| &definition.content.containers);
    let own = containers.filter(|candidate| candidate.name == container);
    let overrides = task.iter().flat_map(|task| &task.overrides);
    let overrides = overrides.filter(|candidate| candidate.name == container);
    let mut named = own
        .flat_map(|container| &container.environment)
        .chain(overrides.flat_map(|changes| &changes.environment));
    named.any(|(name, _)| name == variable)
}

pub(super) fn merge(
    container: &mut ecs::ContainerDefinition,
    command: &[String],
    environment: &[(String, String)],
) {
    if !command.is_empty() {
        container.command = command.to_vec();
    }
    for (name, value) in environment {
        container
            .environment
            .retain(|pair| pair.name.as_ref() != Some(name));
        container.environment.push(ecs::KeyValuePair {
            name: Some(name.clone()),
            value: Some(value.clone()),
        });
    }
}

/// Converts an agent's report of one task.
pub(crate) fn task_state_change(
    instance: &ContainerInstanceId,
    observed: agent::ObservedTask,
) -> Result<TaskStateChange, Status> {
    let containers: Result<Vec<Container>, Status> =
        observed.containers.into_iter().map(container).collect();
    Ok(TaskStateChange {
        task: TaskId::new(observed.task_id),
        container_instance: instance.clone(),
        last_status: last_status(&observed.last_status)?,
        containers: containers?,
        health: health(&observed.health_status)?,
        times: TaskTimes {
            pull_started: time(observed.pull_started_at),
            pull_stopped: time(observed.pull_stopped_at),
            started: time(observed.started_at),
            execution_stopped: time(observed.execution_stopped_at),
            stopped: time(observed.stopped_at),
        },
        stop_code: stop_code(&observed.stop_code)?,
        stopped_reason: text(&observed.stopped_reason),
        address: observed.address.as_deref().map(address).transpose()?,
        ports: observed
            .ports
            .as_ref()
            .map(agent_lifecycle::port_report)
            .map(Box::new),
        unclean_stop: observed
            .unclean_stop
            .map(agent_lifecycle::unclean_stop)
            .map(Box::new),
    })
}

fn address(text: &str) -> Result<Ipv4Addr, Status> {
    text.parse()
        .map_err(|_| Status::invalid_argument(format!("{text:?} is no IPv4 address")))
}

fn container(observed: agent::ObservedContainer) -> Result<Container, Status> {
    let bindings: Result<Vec<PortBinding>, Status> =
        observed.port_bindings.iter().map(port_binding).collect();
    Ok(Container {
        name: observed.name,
        last_status: last_status(&observed.last_status)?,
        exit_code: observed.exit_code,
        reason: text(&observed.reason).or_else(|| unhealthy(observed.health_output.as_deref()?)),
        runtime_id: text(&observed.runtime_id),
        image_digest: text(&observed.image_digest),
        health: health(&observed.health_status)?,
        port_bindings: bindings?,
        primary_since: time(observed.primary_since),
    })
}

/// Formats a failed health check's output as one line for the container's reason. ECS has no other field for it, and
/// allows a reason on running containers.
fn unhealthy(output: &str) -> Option<String> {
    let words: Vec<&str> = output.split_whitespace().collect();
    let words = words.join(" ");
    // Keep the end of the output, which describes the failure.
    let over = words.chars().count().saturating_sub(MAX_REASON_LENGTH);
    let end: String = words.chars().skip(over).collect();
    text(&end).map(|end| format!("Health check failed: {end}"))
}

fn port_binding(binding: &agent::PortBinding) -> Result<PortBinding, Status> {
    let protocol = match binding.protocol.as_str() {
        "tcp" => Protocol::Tcp,
        "udp" => Protocol::Udp,
        other => return Err(unknown("protocol", other)),
    };
    let (container_port, host_port) = (port(binding.container_port)?, port(binding.host_port)?);
    Ok(PortBinding {
        container_port,
        host_port,
        protocol,
    })
}

fn port(number: u32) -> Result<u16, Status> {
    u16::try_from(number).map_err(|_| Status::invalid_argument(format!("{number} is not a port")))
}

fn last_status(text: &str) -> Result<LastStatus, Status> {
    match text {
        "PENDING" => Ok(LastStatus::Pending),
        "RUNNING" => Ok(LastStatus::Running),
        "STOPPING" => Ok(LastStatus::Stopping),
        "STOPPED" => Ok(LastStatus::Stopped),
        other => Err(unknown("last_status", other)),
    }
}

fn health(text: &str) -> Result<HealthStatus, Status> {
    match text {
        "HEALTHY" => Ok(HealthStatus::Healthy),
        "UNHEALTHY" => Ok(HealthStatus::Unhealthy),
        "UNKNOWN" | "" => Ok(HealthStatus::Unknown),
        other => Err(unknown("health_status", other)),
    }
}

fn stop_code(text: &str) -> Result<Option<StopCode>, Status> {
    match text {
        "" => Ok(None),
        "TaskFailedToStart" => Ok(Some(StopCode::TaskFailedToStart)),
        "EssentialContainerExited" => Ok(Some(StopCode::EssentialContainerExited)),
        other => Err(unknown("stop_code", other)),
    }
}

fn unknown(field: &str, value: &str) -> Status {
    Status::invalid_argument(format!("unknown {field} {value:?}"))
}

fn time(milliseconds: i64) -> Option<Timestamp> {
    (milliseconds > 0).then_some(Timestamp(milliseconds))
}

fn text(text: &str) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    Some(text.chars().take(MAX_REASON_LENGTH).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(reason: &str, health_output: &str) -> Option<String> {
        let observed = agent::ObservedContainer {
            last_status: "RUNNING".into(),
            reason: reason.into(),
            health_output: Some(health_output.into()),
            ..agent::ObservedContainer::default()
        };
        container(observed).unwrap().reason
    }

    #[test]
    fn a_failing_health_check_is_the_reason_unless_there_is_another() {
        let check = "exit code 22: curl: (22)\nThe requested URL returned error: 500";
        let expected =
            "Health check failed: exit code 22: curl: (22) The requested URL returned error: 500";
        assert_eq!(reported("", check).as_deref(), Some(expected));
        assert_eq!(
            reported("OutOfMemoryError", check).as_deref(),
            Some("OutOfMemoryError")
        );
        assert_eq!(reported("", ""), None);
        let long = reported("", &format!("{}end", "x".repeat(4000))).unwrap();
        assert!(long.len() < 1100 && long.ends_with("end"));
    }
}
