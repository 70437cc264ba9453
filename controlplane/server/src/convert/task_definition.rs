//! Task definitions.

pub(super) mod advanced;
pub(super) mod amount;
mod capability;
mod container;
mod extensions;
pub(super) mod gpu;
mod volume;

use roadstead_core::Rejection;
use roadstead_core::arn::Arns;
use roadstead_core::id::Family;
use roadstead_core::state::task_definition::{
    CpuArchitecture, IpcMode, NetworkMode, NewTaskDefinition, OperatingSystemFamily, PidMode,
    RuntimePlatform, TaskDefinition,
};
use roadstead_proto::ecs;

use super::tag::Tags;
use super::{count, enum_value, placement, seconds};
pub(crate) use container::to_proto as container_to_proto;
pub(crate) use volume::to_proto as volume_to_proto;

const PID_MODES: [(&str, PidMode); 2] = [("host", PidMode::Host), ("task", PidMode::Task)];
const IPC_MODES: [(&str, IpcMode); 3] = [
    ("host", IpcMode::Host),
    ("task", IpcMode::Task),
    ("none", IpcMode::None),
];

/// Parses a `RegisterTaskDefinition` request. Unsupported settings are rejected by name.
pub(crate) fn from_request(
    request: ecs::RegisterTaskDefinitionRequest,
) -> Result<NewTaskDefinition, Rejection> {
    let ecs::RegisterTaskDefinitionRequest {
        family,
        network_mode,
        container_definitions,
        volumes,
        placement_constraints,
        requires_compatibilities,
        cpu,
        memory,
        task_role_arn,
        execution_role_arn,
        runtime_platform,
        tags,
        pid_mode,
        ipc_mode,
        ephemeral_storage,
        roadstead,
    } = request;
    let known = ["EC2", "FARGATE", "MANAGED_INSTANCES"];
    if let Some(other) = requires_compatibilities
        .iter()
        .find(|compatibility| !known.contains(&compatibility.as_str()))
    {
        return Err(Rejection::client(format!(
            "requiresCompatibilities '{other}' is not supported; use EC2, FARGATE or MANAGED_INSTANCES."
        )));
    }
    let network_mode = match given(network_mode).as_deref() {
        None | Some("bridge") => NetworkMode::Bridge,
        Some("host") => NetworkMode::Host,
        Some("awsvpc") => NetworkMode::Awsvpc,
        Some("none") => NetworkMode::None,
        Some(other) => {
            return Err(Rejection::client(format!(
                "networkMode '{other}' is not supported; use awsvpc, bridge, host or none."
            )));
        }
    };
    let containers: Result<Vec<_>, Rejection> = container_definitions
        .into_iter()
        .map(|definition| container::from_proto(definition, network_mode))
        .collect();
    Ok(NewTaskDefinition {
        family: Family::new(family.unwrap_or_default()),
        network_mode,
        containers: containers?,
        cpu_units: given(cpu).as_deref().map(amount::cpu_units).transpose()?,
        memory_mib: given(memory)
            .as_deref()
            .map(amount::memory_mib)
            .transpose()?,
        requires_compatibilities,
        task_role_arn: given(task_role_arn),
        execution_role_arn: given(execution_role_arn),
        runtime_platform: runtime_platform.map(platform_from_proto).transpose()?,
        tags: Tags::new(&tags).into_pairs(),
        volumes: volumes
            .into_iter()
            .map(volume::from_proto)
            .collect::<Result<_, _>>()?,
        pid_mode: choice("pidMode", PID_MODES, pid_mode)?,
        ipc_mode: choice("ipcMode", IPC_MODES, ipc_mode)?,
        placement_constraints: placement::constraints(&placement_constraints)?,
        for_daemons: false,
        extensions: super::mirror::to_stored(&roadstead, "roadstead")?,
        empty_fields: None,
        ephemeral_storage_gib: ephemeral_storage.map(storage_from_proto),
    })
}

/// A missing or negative size becomes 0, which validation rejects.
pub(super) fn storage_from_proto(storage: ecs::EphemeralStorage) -> u32 {
    u32::try_from(storage.size_in_gi_b()).unwrap_or(0)
}

pub(super) fn storage_to_proto(gib: u32) -> ecs::EphemeralStorage {
    let size_in_gi_b = Some(count(gib));
    ecs::EphemeralStorage { size_in_gi_b }
}

fn platform_from_proto(platform: ecs::RuntimePlatform) -> Result<RuntimePlatform, Rejection> {
    let ecs::RuntimePlatform {
        cpu_architecture,
        operating_system_family,
    } = platform;
    let known = [
        ("X86_64", CpuArchitecture::X86_64),
        ("ARM64", CpuArchitecture::Arm64),
    ];
    let cpu_architecture = choice("runtimePlatform.cpuArchitecture", known, cpu_architecture)?;
    let operating_system_family = match given(operating_system_family).as_deref() {
        None => None,
        Some("LINUX") => Some(OperatingSystemFamily::Linux),
        Some(other) => {
            return Err(Rejection::client(format!(
                "runtimePlatform.operatingSystemFamily '{other}' is not supported; container instances run LINUX."
            )).unsupported());
        }
    };
    Ok(RuntimePlatform {
        cpu_architecture,
        operating_system_family,
    })
}

/// Go clients send an empty string for an absent value.
fn given(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

/// Returns a revision's ECS status.
pub(crate) fn status(definition: &TaskDefinition) -> &'static str {
    match (definition.active(), definition.deleted_at) {
        (true, _) => "ACTIVE",
        (false, None) => "INACTIVE",
        (false, Some(_)) => "DELETE_IN_PROGRESS",
    }
}

/// Describes a definition as it was sent, so that it can be registered again. An unexpected field would make Terraform
/// replace it.
pub(crate) fn to_proto(arns: &Arns, definition: &TaskDefinition) -> ecs::TaskDefinition {
    let content = &definition.content;
    let attribute = |name| ecs::Attribute {
        name: Some(name),
        value: None,
    };
    ecs::TaskDefinition {
        task_definition_arn: Some(arns.task_definition(&definition.id)),
        container_definitions: content.containers.iter().map(container::to_proto).collect(),
        family: Some(definition.id.family.to_string()),
        network_mode: Some(network_mode(content.network_mode).to_owned()),
        revision: Some(count(definition.id.revision.get())),
        volumes: content.volumes.iter().map(volume::to_proto).collect(),
        status: Some(status(definition).to_owned()),
        requires_attributes: capability::requires_attributes(content)
            .into_iter()
            .map(attribute)
            .collect(),
        placement_constraints: placement::constraints_to_proto(&content.placement_constraints),
        compatibilities: capability::compatibilities(content),
        requires_compatibilities: content.requires_compatibilities.clone(),
        cpu: content.cpu_units.map(|units| units.to_string()),
        memory: content.memory_mib.map(|mib| mib.to_string()),
        registered_at: Some(seconds(definition.registered_at)),
        deregistered_at: definition.deregistered_at.map(seconds),
        delete_requested_at: definition.deleted_at.map(seconds),
        roadstead: content.extensions.as_deref().map(extensions::of_task),
        task_role_arn: content.task_role_arn.clone(),
        execution_role_arn: content.execution_role_arn.clone(),
        runtime_platform: content.runtime_platform.map(platform_to_proto),
        pid_mode: content.pid_mode.map(|mode| pid_mode_name(mode).to_owned()),
        ipc_mode: content.ipc_mode.map(|mode| ipc_mode_name(mode).to_owned()),
        ephemeral_storage: content.ephemeral_storage_gib.map(storage_to_proto),
    }
}

fn platform_to_proto(platform: RuntimePlatform) -> ecs::RuntimePlatform {
    ecs::RuntimePlatform {
        cpu_architecture: platform.cpu_architecture.map(|architecture| {
            match architecture {
                CpuArchitecture::X86_64 => "X86_64",
                CpuArchitecture::Arm64 => "ARM64",
            }
            .to_owned()
        }),
        operating_system_family: platform.operating_system_family.map(|family| {
            match family {
                OperatingSystemFamily::Linux => "LINUX",
            }
            .to_owned()
        }),
    }
}

pub(crate) fn pid_mode_name(mode: PidMode) -> &'static str {
    match mode {
        PidMode::Host => "host",
        PidMode::Task => "task",
    }
}

pub(crate) fn ipc_mode_name(mode: IpcMode) -> &'static str {
    match mode {
        IpcMode::Host => "host",
        IpcMode::Task => "task",
        IpcMode::None => "none",
    }
}

pub(crate) fn network_mode(mode: NetworkMode) -> &'static str {
    match mode {
        NetworkMode::Bridge => "bridge",
        NetworkMode::Host => "host",
        NetworkMode::Awsvpc => "awsvpc",
        NetworkMode::None => "none",
    }
}

/// Like [`enum_value`], with the exception that ECS uses for task definitions. An empty name is absent.
fn choice<T, const KNOWN: usize>(
    field: &str,
    known: [(&str, T); KNOWN],
    name: Option<String>,
) -> Result<Option<T>, Rejection> {
    let value = enum_value(field, known, given(name).as_deref());
    value.map_err(|rejection| Rejection::client(rejection.message))
}

#[cfg(test)]
mod tests;
