//! The commands for snapshots, moves and failovers.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::job::{Job, Phase};
use super::outcome::{Fence, Outcome};
use super::repository::{Repository, RepositoryId};
use super::{CopyCheck, DeletedProject, DeletedVolume, HostCopy, VolumeFiles};
use crate::Timestamp;
use crate::id::{ContainerInstanceId, SecretName, TaskId, VolumeId};
use crate::state::registry::Bucket;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Storage {
    /// Where new snapshots go instead of another host.
    pub bucket: Option<Bucket>,
    pub repositories: OrdMap<RepositoryId, Arc<Repository>>,
    pub jobs: OrdMap<u64, Arc<Job>>,
    /// The last jobs that users started and that have ended, newest first.
    pub results: Vec<Arc<Job>>,
    pub fences: OrdMap<TaskId, Fence>,
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub deleted: OrdMap<VolumeFiles, Arc<DeletedVolume>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy_check: Option<CopyCheck>,
    /// The copies that have changed their role since the backup that was restored, each with its volume.
    #[serde(skip_serializing_if = "OrdMap::is_empty")]
    pub disputed: OrdMap<VolumeFiles, VolumeId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeChange {
    /// `None` removes an override.
    Configure(VolumeId, BTreeMap<String, Option<String>>),
    SetBucket(Option<Bucket>),
    DeleteSnapshot(VolumeId, String),
    StartJob(Box<Job>),
    AdvanceJob(u64, Phase),
    EndJob(u64, Outcome),
    /// The task's agent has confirmed that it does not run.
    LiftFence(TaskId),
    /// Frees a volume's name, and keeps its data for recovery.
    Delete(VolumeId),
    /// Copies a secret into a deleted volume, before the secret is deleted with the same project.
    KeepSecret(VolumeFiles, DeletedProject, SecretName),
    /// Destroys the data of a deleted volume.
    Purge(VolumeId, VolumeFiles),
    /// Clears the report of data lost in automatic failovers.
    AcknowledgeLosses(VolumeId),
    /// After a restore of the control plane, a host reports the copies that contradict the state.
    CheckCopies(ContainerInstanceId, Vec<HostCopy>),
    /// Keeps a volume's current copy, although a host has a newer one.
    KeepCurrentCopy(VolumeId),
}

impl VolumeChange {
    #[must_use]
    pub fn at(self, at: Timestamp) -> crate::Command {
        crate::Command::ChangeVolumes { change: self, at }
    }
}
