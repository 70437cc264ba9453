//! Task definitions. Revisions are immutable, and revision numbers are never reused.

mod advanced;
mod deletion;
mod efs;
pub mod extensions;
pub(crate) mod fargate;
mod firelens;
pub mod host_access;
mod linux_parameters;
mod log_configuration;
mod order;
mod requirement;
mod runtime_platform;
mod security_option;
pub(crate) mod validate;
mod volume;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::id::{ClusterName, Family, TaskDefinitionId};
use crate::resources::{Protocol, Resources};
use crate::state::placement::Constraint;
use crate::{Cause, Rejection, Timestamp};
pub use advanced::{
    AdvancedParameters, ContainerCondition, ContainerDependency, HostEntry, RestartPolicy, Secret,
    Ulimit,
};
pub use efs::{EfsAuthorization, EfsVolume};
pub use firelens::{Firelens, FirelensType};
pub use host_access::{HostAccess, Reach};
pub use linux_parameters::{Device, LinuxParameters, Tmpfs};
pub use log_configuration::{LogConfiguration, LogDriver};
pub use requirement::Requirement;
pub use runtime_platform::{CpuArchitecture, OperatingSystemFamily, RuntimePlatform};
pub use volume::{DockerVolume, MountPoint, Volume, VolumeFrom, VolumeSource, may_hold_data};

/// The network of a task's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NetworkMode {
    /// A network namespace for each container, ports mapped to the host.
    Bridge,
    /// The host's own network.
    Host,
    /// One network namespace for the whole task, with an address of its own.
    Awsvpc,
    /// No network but localhost.
    None,
}

/// The PID namespace of a task's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PidMode {
    Host,
    Task,
}

/// The IPC namespace of a task's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IpcMode {
    Host,
    Task,
    None,
}

/// A port's application protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppProtocol {
    Http,
    Http2,
    Grpc,
}

/// A container port mapping. In `bridge` mode, a `host_port` of 0 lets the agent choose. In `awsvpc` mode it equals the
/// container port, and no host port is used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortMapping {
    pub container_port: u16,
    pub host_port: u16,
    pub protocol: Protocol,
    pub name: Option<String>,
    #[serde(default)]
    pub app_protocol: Option<AppProtocol>,
}

/// A container's health check command. Times are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerHealthCheck {
    pub command: Vec<String>,
    pub interval: u32,
    pub timeout: u32,
    pub retries: u32,
    pub start_period: Option<u32>,
}

/// One container of a task definition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerDefinition {
    pub name: String,
    pub image: String,
    pub cpu_units: u32,
    pub memory_mib: Option<u32>,
    pub memory_reservation_mib: Option<u32>,
    pub essential: bool,
    pub port_mappings: Vec<PortMapping>,
    pub environment: Vec<(String, String)>,
    pub command: Vec<String>,
    pub entry_point: Vec<String>,
    pub user: Option<String>,
    pub health_check: Option<ContainerHealthCheck>,
    /// Seconds between the stop signal and SIGKILL; the agent's default when absent.
    pub stop_timeout: Option<u32>,
    /// Where its output goes; the agent's default when absent.
    #[serde(default)]
    pub log_configuration: Option<LogConfiguration>,
    #[serde(default)]
    pub docker_labels: BTreeMap<String, String>,
    /// `None` if not specified.
    #[serde(default)]
    pub readonly_root_filesystem: Option<bool>,
    /// Defaults to the image's working directory.
    #[serde(default)]
    pub working_directory: Option<String>,
    #[serde(default, skip_serializing_if = "AdvancedParameters::is_empty")]
    pub advanced: AdvancedParameters,
}

/// The contents of a RegisterTaskDefinition request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTaskDefinition {
    pub family: Family,
    pub network_mode: NetworkMode,
    pub containers: Vec<ContainerDefinition>,
    pub cpu_units: Option<u32>,
    pub memory_mib: Option<u32>,
    pub requires_compatibilities: Vec<String>,
    /// The role of the task's own code.
    #[serde(default)]
    pub task_role_arn: Option<String>,
    /// The role used to start the task.
    #[serde(default)]
    pub execution_role_arn: Option<String>,
    #[serde(default)]
    pub runtime_platform: Option<RuntimePlatform>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
    #[serde(default)]
    pub volumes: Vec<Volume>,
    #[serde(default)]
    pub pid_mode: Option<PidMode>,
    #[serde(default)]
    pub ipc_mode: Option<IpcMode>,
    #[serde(default)]
    pub placement_constraints: Vec<Constraint>,
    /// Whether it was registered as a daemon task definition; the two kinds are listed apart.
    #[serde(default)]
    pub for_daemons: bool,
    /// The limit on data that a task writes outside its shared volumes and host paths.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ephemeral_storage_gib: Option<u32>,
    /// The empty fields that an AWS client sent in `containerDefinitions`, as JSON. They are only returned to AWS clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub empty_fields: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extensions: Option<Box<extensions::TaskExtensions>>,
}

impl NewTaskDefinition {
    pub(crate) fn port_mappings(&self) -> impl Iterator<Item = &PortMapping> {
        let containers = self.containers.iter();
        containers.flat_map(|container| &container.port_mappings)
    }

    pub(crate) fn requires_fargate(&self) -> bool {
        let mut compatibilities = self.requires_compatibilities.iter();
        compatibilities.any(|compatibility| compatibility == "FARGATE")
    }

    /// Counts the GPUs of all containers.
    #[must_use]
    pub fn gpus(&self) -> u32 {
        self.containers
            .iter()
            .filter_map(|container| container.advanced.gpus)
            .fold(0, u32::saturating_add)
    }
}

/// A registered revision.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskDefinition {
    pub id: TaskDefinitionId,
    pub content: NewTaskDefinition,
    pub registered_at: Timestamp,
    /// Set when it is INACTIVE. Running tasks continue, but new ones are rejected.
    pub deregistered_at: Option<Timestamp>,
    /// Set when it is marked for deletion. It is removed once nothing uses it.
    #[serde(default)]
    pub deleted_at: Option<Timestamp>,
    /// Set if the user who registered it had a role in these clusters only. Schedules and rules of other clusters do not follow it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub registered_for: Vec<ClusterName>,
    /// Set if a release of a project registered it. The leader deletes it once nothing uses it: see [`crate::retirement`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retirable: bool,
}

impl TaskDefinition {
    /// Returns the resources that a task of this definition reserves on its instance.
    ///
    /// - Memory: the task's if set, otherwise the sum of each container's `memoryReservation` or, failing that,
    ///   `memory`.
    /// - CPU: the task's if set, otherwise the sum over its containers.
    /// - Static host ports, unless the task has its own address.
    #[must_use]
    pub fn reservation(&self) -> Resources {
        let content = &self.content;
        let sum = |amount: fn(&ContainerDefinition) -> u32| {
            content
                .containers
                .iter()
                .map(amount)
                .fold(0, u32::saturating_add)
        };
        let ports = content.port_mappings();
        Resources {
            cpu_units: content
                .cpu_units
                .unwrap_or_else(|| sum(|container| container.cpu_units)),
            memory_mib: content
                .memory_mib
                .unwrap_or_else(|| sum(validate::reserved_memory)),
            gpus: content.gpus(),
            gpu_ids: BTreeSet::new(),
            ports: ports
                .filter(|mapping| {
                    mapping.host_port != 0 && content.network_mode != NetworkMode::Awsvpc
                })
                .map(|mapping| (mapping.protocol, mapping.host_port))
                .chain(
                    content
                        .host_ports()
                        .filter(|port| port.host_port != 0)
                        .map(|port| (port.protocol(), port.host_port)),
                )
                .collect(),
        }
    }

    /// Returns its placement constraints, and those of a service or a request.
    #[must_use]
    pub fn constraints_with<'a>(&'a self, others: &'a [Constraint]) -> Vec<&'a Constraint> {
        self.content
            .placement_constraints
            .iter()
            .chain(others)
            .collect()
    }

    /// Returns the container of that name.
    #[must_use]
    pub fn container(&self, name: &str) -> Option<&ContainerDefinition> {
        self.content
            .containers
            .iter()
            .find(|container| container.name == name)
    }

    /// Returns whether agents judge the health of its tasks: an essential container has a health check.
    pub(crate) fn is_checked(&self) -> bool {
        self.content
            .containers
            .iter()
            .any(|container| container.essential && container.reports_health())
    }

    /// Returns whether a schedule or rule of this cluster that names only the family may run it.
    #[must_use]
    pub fn is_followed_in(&self, cluster: &ClusterName) -> bool {
        self.registered_for.is_empty() || self.registered_for.contains(cluster)
    }

    /// Returns whether its registrant may deploy wherever an operator of `clusters` may. `None` stands for all clusters.
    #[must_use]
    pub fn is_trusted_in(&self, clusters: Option<&[ClusterName]>) -> bool {
        clusters.map_or(self.registered_for.is_empty(), |clusters| {
            clusters.iter().all(|cluster| self.is_followed_in(cluster))
        })
    }

    /// Returns whether new tasks may use it.
    #[must_use]
    pub fn active(&self) -> bool {
        self.deregistered_at.is_none()
    }
}

impl ClusterState {
    /// Finds the definition that new tasks of `family` use: the revision, or the newest active one.
    ///
    /// # Errors
    /// `ClientException` when there is none or it is inactive.
    pub fn usable_task_definition(
        &self,
        family: &Family,
        revision: Option<NonZeroU32>,
    ) -> Result<&Arc<TaskDefinition>, Rejection> {
        let Some(revision) = revision else {
            return self
                .revisions(family)
                .rev()
                .find(|definition| definition.active())
                .ok_or_else(|| {
                    Rejection::client("TaskDefinition not found.")
                        .because(Cause::NoActiveTaskDefinition)
                });
        };
        let id = TaskDefinitionId {
            family: family.clone(),
            revision,
        };
        match self.task_definitions.get(&id) {
            Some(definition) if definition.active() => Ok(definition),
            Some(_) => Err(Rejection::client("TaskDefinition is inactive")
                .because(Cause::InactiveTaskDefinition)),
            None => Err(Rejection::client("TaskDefinition not found.")
                .because(Cause::NoActiveTaskDefinition)),
        }
    }

    /// Returns the revisions of `family`, oldest first.
    pub fn revisions(
        &self,
        family: &Family,
    ) -> impl DoubleEndedIterator<Item = &Arc<TaskDefinition>> {
        let id = |revision| TaskDefinitionId {
            family: family.clone(),
            revision,
        };
        self.task_definitions
            .range(id(NonZeroU32::MIN)..=id(NonZeroU32::MAX))
            .map(|(_, definition)| definition)
    }
}

#[cfg(test)]
mod tests;
