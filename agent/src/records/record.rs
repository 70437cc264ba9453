//! The on-disk format of a task. These types are used for nothing else.
//!
//! They name every field of a task, so a new one does not compile until it is handled here.
//! Give a new field a serde default, because the records of running containers lack it. Increment `VERSION` if an older
//! agent would misinterpret the record.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;

use roadstead_client::proto::ecs;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::advanced::{FileSystemMount, Volume, Written};
use super::definition::ContainerDefinition;
use crate::task::health::Health;
use crate::task::health::ports::PortCheck;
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
    #[serde(with = "Definition")]
    definition: task::Definition,
    wanted: DesiredTaskState,
    containers: Vec<StoredContainer>,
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
#[derive(Serialize, Deserialize)]
#[serde(remote = "task::Definition")]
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
    #[serde(serialize_with = "write::<Vec<Volume>, _, _>")]
    #[serde(deserialize_with = "read::<Vec<Volume>, _, _>")]
    volumes: Vec<ecs::Volume>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(serialize_with = "write::<Vec<FileSystemMount>, _, _>")]
    #[serde(deserialize_with = "read::<Vec<FileSystemMount>, _, _>")]
    file_systems: Vec<ecs::FileSystemMount>,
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
#[serde(transparent)]
struct StoredContainer(#[serde(with = "Container")] task::Container);

#[derive(Serialize, Deserialize)]
#[serde(remote = "task::Container")]
struct Container {
    #[serde(serialize_with = "write::<ContainerDefinition, _, _>")]
    #[serde(deserialize_with = "read::<ContainerDefinition, _, _>")]
    definition: ecs::ContainerDefinition,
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
    // These two are reset when the agent restarts.
    #[serde(skip)]
    stop: Stop,
    #[serde(skip)]
    ports: PortCheck,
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
        let containers = containers.map(|(known, newer)| {
            StoredContainer(task::Container {
                definition: known.0.definition,
                ..newer.0
            })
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
            definition,
            wanted,
            containers: containers.into_iter().map(StoredContainer).collect(),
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
        Self {
            definition: record.definition,
            wanted: record.wanted,
            containers: record
                .containers
                .into_iter()
                .map(|stored| stored.0)
                .collect(),
            cause: record.cause,
            times: record.times,
            removed: record.removed,
            readiness: record.readiness,
            stopping: record.stopping.unwrap_or_default(),
        }
    }
}

/// Writes a wire message in its on-disk form, `Stored`.
fn write<Stored: Serialize, Message: Clone + Written<Stored>, S: Serializer>(
    message: &Message,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    message.clone().written().serialize(serializer)
}

/// Reads a wire message from its on-disk form, `Stored`.
fn read<'de, Stored: Deserialize<'de> + Written<Message>, Message, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Message, D::Error> {
    Stored::deserialize(deserializer).map(Written::written)
}
