//! Keeps a deleted volume's files, settings and snapshots for a week. Its name is free at once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{RepositoryId, Volume, VolumeChange, VolumeFiles};
use crate::id::{ContainerInstanceId, SecretName, VolumeId};
use crate::state::release::configuration::Configuration;
use crate::state::secret::Secret;
use crate::{ClusterState, Command, Timestamp};

const KEPT_FOR: Duration = Duration::from_hours(7 * 24);

/// A volume that can still be recovered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedVolume {
    pub id: VolumeId,
    pub volume: Volume,
    pub deleted_at: Timestamp,
    pub(crate) repositories: BTreeSet<RepositoryId>,
    /// The project that was deleted with it, if that had secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<DeletedProject>,
    /// That project's secrets, without which the data may be useless.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<SecretName, Arc<Secret>>,
    /// Its stored variables and env files. Their sealed values are among the secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub variables: Option<Arc<Configuration>>,
}

/// The fields of a project's record that decide who can read its secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedProject {
    pub name: String,
    pub preview_of: Option<String>,
    pub is_delegated: bool,
}

impl DeletedVolume {
    #[must_use]
    pub fn expires_at(&self) -> Timestamp {
        self.deleted_at.after(KEPT_FOR)
    }

    #[must_use]
    pub fn files(&self) -> VolumeFiles {
        self.volume.clone().removed(&self.id)
    }

    /// Returns its own files, and the copies that it had kept.
    pub fn all_files(&self) -> impl Iterator<Item = VolumeFiles> {
        let kept = self.volume.protection.kept_copies.iter().cloned();
        kept.chain([self.files()])
    }
}

impl ClusterState {
    pub fn deleted_volumes(&self) -> impl Iterator<Item = &DeletedVolume> {
        self.storage.deleted.values().map(AsRef::as_ref)
    }

    /// Returns the names of the deleted volumes that take space on a host.
    #[must_use]
    pub fn deleted_volumes_on(&self, host: &ContainerInstanceId) -> BTreeSet<&str> {
        let is_on_host = |deleted: &&DeletedVolume| {
            let ids = deleted.repositories.iter();
            let mut repositories = ids.filter_map(|id| self.storage.repositories.get(id));
            deleted
                .all_files()
                .any(|files| files.container_instance == *host)
                || repositories.any(|repository| repository.store.host() == Some(host))
        };
        let on_host = self.deleted_volumes().filter(is_on_host);
        on_host.map(|deleted| deleted.id.name.as_str()).collect()
    }

    /// Returns the commands that purge the deleted volumes whose time is over.
    #[must_use]
    pub fn purge_expired_volumes(&self, now: Timestamp) -> Vec<Command> {
        let expired = self
            .deleted_volumes()
            .filter(|deleted| deleted.expires_at() <= now)
            // It may have been recovered after the backup from which this state was restored.
            .filter(|deleted| self.restore_obstacle(&deleted.id).is_none());
        let purge = |deleted: &DeletedVolume| {
            VolumeChange::Purge(deleted.id.clone(), deleted.files()).at(now)
        };
        expired.map(purge).collect()
    }

    /// Returns whether these files are those of a deleted volume with this ID.
    #[must_use]
    pub fn is_recoverable(&self, id: &VolumeId, files: &VolumeFiles) -> bool {
        self.storage
            .deleted
            .get(files)
            .is_some_and(|deleted| deleted.id == *id)
    }
}
