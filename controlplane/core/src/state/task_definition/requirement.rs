//! The instance attributes that a task definition requires.
//!
//! Agents register their capabilities as ECS-style attributes. An agent would silently ignore a feature that it does
//! not support, so it is not given tasks that use the feature.

use std::fmt;

use super::{CpuArchitecture, LogDriver, NetworkMode, OperatingSystemFamily, TaskDefinition};
use crate::state::container_instance::ContainerInstance;
use crate::state::volume;

/// The agent gives a task a network namespace with an address of its own.
const TASK_ADDRESS: &str = "ecs.capability.task-eni";

/// The agent supports `readonlyRootFilesystem` and `workingDirectory`.
const ROOT_FILESYSTEM: &str = "roadstead.capability.root-filesystem";

/// The agent supports the advanced container parameters, which were introduced together with volumes.
const ADVANCED_PARAMETERS: &str = "roadstead.capability.advanced-parameters";

/// The agent enforces `ephemeralStorage`.
const EPHEMERAL_STORAGE: &str = "roadstead.capability.ephemeral-storage";
const EXTENSIONS: &str = "roadstead.capability.extensions";
const STATUS_CHECKS: &str = "roadstead.capability.status-checks";
const PRE_STOP: &str = "roadstead.capability.pre-stop";
const APPARMOR: &str = "com.amazonaws.ecs.capability.apparmor";
const EFS: &str = "ecs.capability.efs";
const ARCHITECTURE: &str = "ecs.cpu-architecture";
/// The agent enforces the size of a volume that is `configuredAtLaunch`.
const VOLUME_SIZE: &str = "roadstead.capability.volume-size";

/// A required instance attribute. If `value` is `None`, any value matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requirement {
    pub attribute: &'static str,
    pub value: Option<&'static str>,
}

impl fmt::Display for Requirement {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.attribute)?;
        match self.value {
            Some(value) => write!(formatter, " = {value}"),
            None => Ok(()),
        }
    }
}

impl From<CpuArchitecture> for Requirement {
    fn from(architecture: CpuArchitecture) -> Self {
        Self {
            attribute: ARCHITECTURE,
            value: Some(architecture.name()),
        }
    }
}

impl ContainerInstance {
    pub(crate) fn architecture(&self) -> Option<CpuArchitecture> {
        [CpuArchitecture::X86_64, CpuArchitecture::Arm64]
            .into_iter()
            .find(|architecture| Requirement::from(*architecture).met_by(self))
    }
}

impl Requirement {
    /// Returns the end of a sentence that says why a host can lack this attribute.
    pub(crate) fn origin(&self) -> &'static str {
        match self.attribute {
            ARCHITECTURE => ", which the task definition sets in runtimePlatform.cpuArchitecture",
            APPARMOR => ", which an AppArmor profile in dockerSecurityOptions needs",
            name if name.starts_with("roadstead.capability.") => ", which needs a newer agent",
            _ => "",
        }
    }

    pub(crate) fn is_task_address(&self) -> bool {
        self.attribute == TASK_ADDRESS
    }

    #[must_use]
    pub fn met_by(&self, instance: &ContainerInstance) -> bool {
        instance
            .attribute(self.attribute)
            .is_some_and(|found| self.value.is_none_or(|value| value == found))
    }
}

impl TaskDefinition {
    /// Returns the instance attributes that its tasks require.
    #[must_use]
    pub fn requirements(&self) -> Vec<Requirement> {
        let content = &self.content;
        let capability = |attribute| Requirement {
            attribute,
            value: None,
        };
        let logs = content.containers.iter();
        let drivers =
            logs.filter_map(|container| Some(container.log_configuration.as_ref()?.driver));
        let drivers = drivers.chain(content.log_router().map(|_| LogDriver::Firelens));
        let files = content.containers.iter().any(|container| {
            container.readonly_root_filesystem == Some(true)
                || container.working_directory.is_some()
        });
        let advanced = content.network_mode == NetworkMode::None
            || content.pid_mode.is_some()
            || content.ipc_mode.is_some()
            || !content.volumes.is_empty()
            || content.containers.iter().any(|container| {
                let check = container.health_check.as_ref();
                let is_port_probe_target = check.and_then(|check| check.command.first());
                let is_port_probe_target =
                    is_port_probe_target.is_some_and(|kind| !kind.starts_with("CMD"));
                is_port_probe_target || !container.advanced.is_empty()
            });
        let extended =
            !content.networks().is_empty() || content.container_extensions().next().is_some();
        let platform = content.runtime_platform.unwrap_or_default();
        let architecture = platform.cpu_architecture.map(Requirement::from);
        let system = platform.operating_system_family.map(|family| Requirement {
            attribute: "ecs.os-type",
            value: Some(match family {
                OperatingSystemFamily::Linux => "linux",
            }),
        });
        let mut profiles = content.apparmor_profiles();
        let is_confined = profiles.any(|profile| profile != "unconfined");
        let capabilities = [
            (content.network_mode == NetworkMode::Awsvpc, TASK_ADDRESS),
            (files, ROOT_FILESYSTEM),
            (advanced, ADVANCED_PARAMETERS),
            (content.ephemeral_storage_gib.is_some(), EPHEMERAL_STORAGE),
            (extended, EXTENSIONS),
            (content.has_status_checks(), STATUS_CHECKS),
            (content.has_pre_stop(), PRE_STOP),
            (is_confined, APPARMOR),
            (content.efs_volumes().next().is_some(), EFS),
            (content.launch_volume().is_some(), VOLUME_SIZE),
            (content.has_volume_settings(), volume::CAPABILITY),
        ];
        let mut all: Vec<_> = capabilities
            .into_iter()
            .filter_map(|(is_needed, attribute)| is_needed.then_some(attribute))
            .chain(drivers.map(LogDriver::capability))
            .map(capability)
            .chain(architecture)
            .chain(system)
            .collect();
        all.sort_unstable();
        all.dedup();
        all
    }
}
