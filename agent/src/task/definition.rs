//! The immutable part of a task, validated from the control plane's message.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

use roadstead_client::proto::agent::DesiredTask;
use roadstead_client::proto::ecs::{ContainerDefinition, FileSystemMount, Volume};
use serde::{Deserialize, Serialize};

/// With every driver, the log is stored beside the container and sent to the control plane.
pub(crate) const LOG_DRIVERS: [&str; 3] = ["json-file", "awslogs", "awsfirelens"];

/// A task's id, safe as a part of a path and of a containerd id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TaskId(String);

impl TaskId {
    /// Returns the id, or `None` unless it consists of 1 to 64 letters and digits.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let sound =
            (1..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
        sound.then(|| Self(text.to_owned()))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TaskId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// How the containers of a task reach the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NetworkMode {
    /// Each container has a network namespace and an address of its own.
    Bridge,
    /// The containers use the machine's network.
    Host,
    /// The containers share one network namespace and one address.
    Awsvpc,
    /// Each container has a network namespace with nothing but localhost.
    None,
}

impl NetworkMode {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "bridge" | "" => Some(Self::Bridge),
            "host" => Some(Self::Host),
            "awsvpc" => Some(Self::Awsvpc),
            "none" => Some(Self::None),
            _ => None,
        }
    }
}

/// The PID or IPC namespace mode of a task's containers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Sharing {
    /// Each container has its own namespace.
    #[default]
    Own,
    /// Containers use the host's namespace.
    Host,
    /// Containers share the namespace of the first essential container.
    Task,
}

impl Sharing {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "" | "none" => Some(Self::Own),
            "host" => Some(Self::Host),
            "task" => Some(Self::Task),
            _ => None,
        }
    }
}

/// A task's immutable settings.
#[derive(Debug, Clone, PartialEq)]
pub struct Definition {
    pub id: TaskId,
    pub arn: String,
    pub cluster: String,
    pub family: String,
    pub revision: u32,
    pub group: String,
    pub network_mode: NetworkMode,
    /// Its address in the task network.
    pub assigned_address: Option<Ipv4Addr>,
    /// Hard limits of the whole task; 0 for none.
    pub cpu_units: u32,
    pub memory_mib: u32,
    pub volumes: Vec<Volume>,
    /// The generation of each persistent volume, by name. Distinguishes it from earlier volumes with that name.
    pub volume_generations: BTreeMap<String, u64>,
    pub file_systems: Vec<FileSystemMount>,
    pub pid_mode: Sharing,
    pub ipc_mode: Sharing,
    /// The ID of each GPU, with the name of the container that gets it.
    pub gpus: BTreeMap<String, String>,
    /// Whether a release is trying this revision.
    pub is_new_revision: bool,
}

/// The reason that the agent rejects a task.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum DefinitionError {
    #[error("task id `{0}` is not made of letters and digits")]
    Id(String),
    #[error("task {task} has the {member} `{mode}`, which this agent does not know")]
    Mode {
        task: TaskId,
        member: &'static str,
        mode: String,
    },
    /// The control plane's error for secrets that it could not resolve.
    #[error("{0}")]
    Secrets(String),
    #[error(
        "container {0} has a logDriver other than json-file, awslogs and awsfirelens, which this agent does not know"
    )]
    LogDriver(String),
}

impl Definition {
    /// Extracts a task's immutable settings. Also returns the reason if this agent cannot run the task.
    ///
    /// # Errors
    /// Fails if the task ID is invalid.
    pub(crate) fn read(
        desired: &DesiredTask,
    ) -> Result<(Self, Option<DefinitionError>), DefinitionError> {
        // Destructure every field, so that a new wire field cannot be silently ignored.
        let DesiredTask {
            // The disk monitor reads these two from the desired set.
            volume_sizes_gib: _,
            ephemeral_storage_gib: _,
            task_id,
            task_arn,
            cluster,
            family,
            revision,
            // These two change: `DesiredTaskState::from_proto` and `Task::admit` read them.
            desired_status: _,
            known_status: _,
            // These describe the task's start and stop, and are not part of its definition.
            expected_ports: _,
            request_id: _,
            drain: _,
            network_mode,
            cpu_units,
            memory_mib,
            containers,
            group,
            volumes,
            pid_mode,
            ipc_mode,
            volume_generations,
            file_systems,
            assigned_address,
            gpus,
            is_new_revision,
            // Handled by `Secrets::take`.
            secrets: _,
            secrets_error,
        } = desired;
        let id = TaskId::parse(task_id).ok_or_else(|| DefinitionError::Id(task_id.clone()))?;
        let mode = NetworkMode::parse(network_mode);
        let (pids, ipc) = (Sharing::parse(pid_mode), Sharing::parse(ipc_mode));
        let unknown = |member, mode: &String| DefinitionError::Mode {
            task: id.clone(),
            member,
            mode: mode.clone(),
        };
        let refusal = match (mode, pids, ipc) {
            _ if !secrets_error.is_empty() => Some(DefinitionError::Secrets(secrets_error.clone())),
            (None, ..) => Some(unknown("network mode", network_mode)),
            (_, None, _) => Some(unknown("pidMode", pid_mode)),
            (.., None) => Some(unknown("ipcMode", ipc_mode)),
            _ => containers.iter().find_map(refusal),
        };
        let definition = Self {
            id,
            arn: task_arn.clone(),
            cluster: cluster.clone(),
            family: family.clone(),
            revision: *revision,
            group: group.clone(),
            network_mode: mode.unwrap_or(NetworkMode::Bridge),
            assigned_address: assigned_address.map(Ipv4Addr::from_bits),
            cpu_units: *cpu_units,
            memory_mib: *memory_mib,
            volumes: volumes.clone(),
            gpus: gpus.clone(),
            is_new_revision: *is_new_revision,
            volume_generations: volume_generations.clone(),
            file_systems: file_systems.clone(),
            pid_mode: pids.unwrap_or_default(),
            ipc_mode: ipc.unwrap_or_default(),
        };
        Ok((definition, refusal))
    }
}

/// Returns an error if the container uses an unsupported log driver.
fn refusal(definition: &ContainerDefinition) -> Option<DefinitionError> {
    let driver = definition.log_configuration.as_ref();
    let driver = driver.and_then(|log| log.log_driver.as_deref());
    driver.filter(|driver| !LOG_DRIVERS.contains(driver))?;
    Some(DefinitionError::LogDriver(definition.name().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::fixture::desired;
    use roadstead_client::proto::ecs::LogConfiguration;

    #[test]
    fn an_id_that_could_leave_its_directory_is_refused() {
        for text in ["", "..", "a/b", "a.b", &"x".repeat(65)] {
            assert_eq!(TaskId::parse(text), None, "{text}");
        }
        assert!(TaskId::parse("0123456789abcdef0123456789abcdef").is_some());
    }

    fn refusal_of(desired: &DesiredTask) -> Option<String> {
        let (_, refusal) = Definition::read(desired).unwrap();
        refusal.map(|refusal| refusal.to_string())
    }

    #[test]
    fn an_unknown_network_mode_is_refused_by_name() {
        let desired = DesiredTask {
            network_mode: "macvlan".into(),
            ..desired("a1", &["web"])
        };
        assert_eq!(
            refusal_of(&desired).unwrap(),
            "task a1 has the network mode `macvlan`, which this agent does not know"
        );
    }

    #[test]
    fn unsupported_container_settings_are_rejected_by_name() {
        let mut desired = desired("a1", &["web"]);
        let log = |driver: &str| LogConfiguration {
            log_driver: Some(driver.into()),
            ..LogConfiguration::default()
        };
        desired.containers[0].log_configuration = Some(log("awslogs"));
        assert_eq!(refusal_of(&desired), None);
        desired.containers[0].log_configuration = Some(log("splunk"));
        let refusal = refusal_of(&desired).unwrap();
        assert!(
            refusal.contains("container web has a logDriver"),
            "{refusal}"
        );
        let missing = "ResourceInitializationError: there is no secret db";
        desired.secrets_error = missing.into();
        assert_eq!(refusal_of(&desired).unwrap(), missing);
    }
}
