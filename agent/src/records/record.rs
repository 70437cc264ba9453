//! A task as it is written down. These types are the disk format, and nothing else is made of them.
//!
//! Each is converted by naming every field of both sides, so that a field that comes to a task, or to the
//! wire, does not compile until somebody has thought of its record. To add one, give it a serde default: the
//! records of running containers lack it. `VERSION` grows when an older agent would misunderstand the rest.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use super::advanced::{FileSystemMount, Volume};
use super::definition::ContainerDefinition;
use crate::health::Health;
use crate::task::{
    self, Attachment, Image, NetworkMode, Phase, Sharing, Stop, StopCause, Task, TaskId, Times,
    Wanted,
};

/// What this agent writes; records without a version are from before there was one.
const VERSION: u32 = 2;

/// A record cannot be understood.
#[derive(Debug, thiserror::Error)]
pub(super) enum FormatError {
    #[error("it is of version {0}, and this agent knows {VERSION} at most")]
    Newer(u32),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// A task.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Record {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    version: Option<u32>,
    definition: Definition,
    wanted: Wanted,
    containers: Vec<Container>,
    cause: Option<StopCause>,
    times: Times,
    #[serde(default)]
    removed: bool,
    /// In the old shape alone: the name of the newer record beside it. An agent that knows no other shape
    /// drops this when it writes, so a record without it is newer than its neighbour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    beside: Option<String>,
}

/// What never changes about a task.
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
    // What follows is not in the old shape.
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
    /// Not in the old shape.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    restarts: bool,
}

impl Record {
    /// Reads a record of this version or of an older one.
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, FormatError> {
        #[derive(Deserialize)]
        struct Versioned {
            version: Option<u32>,
        }
        // First alone: the rest of a newer one may make no sense at all.
        let versioned: Versioned = serde_json::from_slice(bytes)?;
        match versioned.version {
            Some(version) if version > VERSION => Err(FormatError::Newer(version)),
            Some(_) | None => Ok(serde_json::from_slice(bytes)?),
        }
    }

    /// Returns the record as an agent without versions reads it: with nothing in it that such an agent does
    /// not know. It finds its containers by that, and looks after them as well as it can.
    pub(super) fn in_old_shape(mut self, beside: &str) -> Self {
        self.version = None;
        // As if each container had a network of its own: the first one's is that of all, and goes with it.
        match self.definition.network_mode {
            NetworkMode::Awsvpc => self.definition.network_mode = NetworkMode::Bridge,
            NetworkMode::None => self.definition.network_mode = NetworkMode::Host,
            NetworkMode::Bridge | NetworkMode::Host => {}
        }
        self.definition.volumes.clear();
        self.definition.file_systems.clear();
        self.definition.volume_generations.clear();
        self.definition.pid_mode = Sharing::Own;
        self.definition.ipc_mode = Sharing::Own;
        self.definition.assigned_address = None;
        self.definition.gpus.clear();
        self.beside = Some(beside.to_owned());
        for container in &mut self.containers {
            container.definition.forget_news();
            container.restarts = false;
        }
        self
    }

    /// Tells whether the newer record beside this one was written with it.
    pub(super) fn has_newer(&self) -> bool {
        self.beside.is_some()
    }

    /// Goes on from a record that an older agent wrote after this one. What never changes about a task is
    /// taken from here: the older agent may not have known all of it.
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
        } = task.clone();
        Self {
            version: Some(VERSION),
            definition: definition.into(),
            wanted,
            containers: containers.into_iter().map(Container::from).collect(),
            cause,
            times,
            removed,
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
            beside: _,
        } = record;
        Self {
            definition: definition.into(),
            wanted,
            containers: containers.into_iter().map(task::Container::from).collect(),
            cause,
            times,
            removed,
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
            restarts,
            // The next agent begins anew with it.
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
            restarts,
            stop: Stop::NotBegun,
            ports: Default::default(),
        }
    }
}
