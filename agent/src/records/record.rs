//! The on-disk format of a task. These types are used for nothing else.
//!
//! Conversions name every field on both sides, so a new task or wire field does not compile until it is handled here.
//! Give a new field a serde default, because the records of running containers lack it. Increment `VERSION` if an older
//! agent would misinterpret the record.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use super::advanced::{FileSystemMount, Volume};
use super::definition::ContainerDefinition;
use crate::task::health::Health;
use crate::task::health::status::StatusChecks;
use crate::task::readiness::Readiness;
use crate::task::{
    self, Attachment, DesiredTaskState, Image, NetworkMode, Phase, Sharing, Stop, StopCause, Task,
    TaskId, Times,
};

/// The format version that this agent writes. Legacy records have no version.
const VERSION: u32 = 2;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Record {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<u32>,
    definition: Definition,
    wanted: DesiredTaskState,
    containers: Vec<Container>,
    cause: Option<StopCause>,
    times: Times,
    #[serde(default)]
    removed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    readiness: Option<Readiness>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    stopping: Option<task::Stopping>,
    /// Set in a legacy record that is a copy of the versioned one. A legacy record without it was written last.
    #[serde(default, skip_serializing)]
    beside: Option<String>,
}

/// A task's immutable fields.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Definition {
    id: TaskId,
    arn: String,
    cluster: String,
    family: String,
    revision: u32,
    group: String,
    network_mode: NetworkMode,
    cpu_units: u32,
    memory_mib: u32,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    volumes: Vec<Volume>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    file_systems: Vec<FileSystemMount>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    volume_generations: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "is_own")]
    pid_mode: Sharing,
    #[serde(default, skip_serializing_if = "is_own")]
    ipc_mode: Sharing,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    assigned_address: Option<Ipv4Addr>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    gpus: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_new_revision: bool,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde wants a reference")]
fn is_own(sharing: &Sharing) -> bool {
    *sharing == Sharing::Own
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Container {
    definition: ContainerDefinition,
    phase: Phase,
    image: Option<Image>,
    network: Option<Attachment>,
    exit_code: Option<i32>,
    reason: String,
    started_at: i64,
    health: Option<Health>,
    #[serde(default, skip_serializing_if = "StatusChecks::is_empty")]
    status: StatusChecks,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    restarts: bool,
}

impl Record {
    /// Reads a record of this version or of an older one.
    pub(super) fn parse(bytes: &[u8]) -> io::Result<Self> {
        #[derive(Deserialize)]
        struct Versioned {
            version: Option<u32>,
        }
        // Parse the version first, because the rest of a newer record may be unparseable.
        let versioned: Versioned = serde_json::from_slice(bytes)?;
        match versioned.version {
            Some(version) if version > VERSION => Err(io::Error::other(format!(
                "it has version {version}, and this agent supports versions up to {VERSION}"
            ))),
            Some(_) | None => Ok(serde_json::from_slice(bytes)?),
        }
    }

    /// Returns whether this legacy record was written together with the versioned record.
    pub(super) fn is_copy(&self) -> bool {
        self.beside.is_some()
    }

    /// Merges in a record that an older agent wrote later. Immutable fields come from `self`, because the older agent
    /// may have dropped some.
    pub(super) fn overtaken_by(self, newer: Self) -> Self {
        let containers = self.containers.into_iter().zip(newer.containers);
        let containers = containers.map(|(known, newer)| Container {
            definition: known.definition,
            ..newer
        });
        Self {
            definition: self.definition,
            containers: containers.collect(),
            ..newer
        }
    }
}

impl From<&Task> for Record {
    fn from(task: &Task) -> Self {
        let Task {
            definition,
            wanted,
            containers,
            cause,
            times,
            removed,
            readiness,
            stopping,
        } = task.clone();
        Self {
            version: Some(VERSION),
            definition: definition.into(),
            wanted,
            containers: containers.into_iter().map(Container::from).collect(),
            cause,
            times,
            removed,
            readiness,
            stopping: (stopping != task::Stopping::default()).then_some(stopping),
            beside: None,
        }
    }
}

impl From<Record> for Task {
    fn from(record: Record) -> Self {
        let Record {
            version: _,
            definition,
            wanted,
            containers,
            cause,
            times,
            removed,
            readiness,
            stopping,
            beside: _,
        } = record;
        Self {
            definition: definition.into(),
            wanted,
            containers: containers.into_iter().map(task::Container::from).collect(),
            cause,
            times,
            removed,
            readiness,
            stopping: stopping.unwrap_or_default(),
        }
    }
}

impl From<task::Definition> for Definition {
    fn from(definition: task::Definition) -> Self {
        let task::Definition {
            id,
            arn,
            cluster,
            family,
            revision,
            group,
            network_mode,
            cpu_units,
            memory_mib,
            volumes,
            file_systems,
            volume_generations,
            pid_mode,
            ipc_mode,
            assigned_address,
            gpus,
            is_new_revision,
        } = definition;
        Self {
            id,
            arn,
            cluster,
            family,
            revision,
            group,
            network_mode,
            cpu_units,
            memory_mib,
            volumes: volumes.into_iter().map(Into::into).collect(),
            file_systems: file_systems.into_iter().map(Into::into).collect(),
            volume_generations,
            pid_mode,
            ipc_mode,
            assigned_address,
            gpus,
            is_new_revision,
        }
    }
}

impl From<Definition> for task::Definition {
    fn from(definition: Definition) -> Self {
        let Definition {
            id,
            arn,
            cluster,
            family,
            revision,
            group,
            network_mode,
            cpu_units,
            memory_mib,
            volumes,
            file_systems,
            volume_generations,
            pid_mode,
            ipc_mode,
            assigned_address,
            gpus,
            is_new_revision,
        } = definition;
        Self {
            id,
            arn,
            cluster,
            family,
            revision,
            group,
            network_mode,
            cpu_units,
            memory_mib,
            volumes: volumes.into_iter().map(Into::into).collect(),
            file_systems: file_systems.into_iter().map(Into::into).collect(),
            volume_generations,
            pid_mode,
            ipc_mode,
            assigned_address,
            gpus,
            is_new_revision,
        }
    }
}

impl From<task::Container> for Container {
    fn from(container: task::Container) -> Self {
        let task::Container {
            definition,
            phase,
            image,
            network,
            exit_code,
            reason,
            started_at,
            health,
            status,
            restarts,
            // Not persisted: these are reset when the agent restarts.
            stop: _,
            ports: _,
        } = container;
        Self {
            definition: definition.into(),
            phase,
            image,
            network,
            exit_code,
            reason,
            started_at,
            health,
            status,
            restarts,
        }
    }
}

impl From<Container> for task::Container {
    fn from(container: Container) -> Self {
        let Container {
            definition,
            phase,
            image,
            network,
            exit_code,
            reason,
            started_at,
            health,
            status,
            restarts,
        } = container;
        Self {
            definition: definition.into(),
            phase,
            image,
            network,
            exit_code,
            reason,
            started_at,
            health,
            status,
            restarts,
            stop: Stop::NotBegun,
            ports: Default::default(),
        }
    }
}
