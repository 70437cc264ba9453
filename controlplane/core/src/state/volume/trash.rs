//! Keeps a deleted volume's files, settings and snapshots for a week. Its name is free at once.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{RepositoryId, Volume, VolumeChange, VolumeFiles};
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::limits::MAX_VOLUMES;
use crate::{ClusterState, Command, Event, Exception, Rejection, Timestamp};

const KEPT_FOR: Duration = Duration::from_hours(7 * 24);

/// A volume that can still be recovered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedVolume {
    pub id: VolumeId,
    pub volume: Volume,
    pub deleted_at: Timestamp,
    repositories: BTreeSet<RepositoryId>,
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

    pub(super) fn delete_volume(
        &mut self,
        id: VolumeId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.unused(&id)?;
        let volume = self.volume(&id)?.clone();
        // Recovering the deleted copy would choose the older data, without a word about the newer.
        let has_newer_copy = self
            .disputed_copies()
            .any(|(files, other)| *other == id && files.generation != volume.generation);
        if let Some(obstacle) = self
            .restore_obstacle(&id)
            .filter(|_| has_newer_copy || self.awaits_copies())
        {
            return Err(Rejection::client(obstacle));
        }
        if self.storage.deleted.len() >= MAX_VOLUMES {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!(
                    "The control plane keeps at most {MAX_VOLUMES} deleted volumes. Remove some with `ctl volume delete NAME --purge`."
                ),
            ));
        }
        let repositories = self
            .repositories_of(&id)
            .map(|repository| repository.id.clone())
            .collect();
        self.change_repositories(&id, |repository| {
            (repository.is_deleted, repository.is_recoverable) = (true, true);
        });
        self.end_dispute_of(&volume.clone().removed(&id));
        self.volumes.remove(&id);
        self.touch_instance(&volume.container_instance);
        let deleted = DeletedVolume {
            id: id.clone(),
            volume,
            deleted_at: at,
            repositories,
        };
        Arc::make_mut(&mut self.storage)
            .deleted
            .insert(deleted.files(), deleted.into());
        Ok(vec![Event::VolumeRemoved(id)])
    }

    pub(super) fn purge_volume(
        &mut self,
        id: VolumeId,
        files: &VolumeFiles,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let Some(deleted) = self.take_deleted(&id, files) else {
            return Err(Rejection::client(format!(
                "Volume {} has no deleted copy {}. See `ctl volume list`.",
                id.name, files.generation
            )));
        };
        for files in deleted.all_files() {
            self.discard_files(files, at);
        }
        for repository in &deleted.repositories {
            if let Some(repository) = self.repository_mut(repository) {
                (repository.is_recoverable, repository.needs_prune) = (false, true);
            }
        }
        Ok(vec![Event::VolumePurged(id)])
    }

    /// Returns whether these files are those of a deleted volume with this ID.
    #[must_use]
    pub fn is_recoverable(&self, id: &VolumeId, files: &VolumeFiles) -> bool {
        self.storage
            .deleted
            .get(files)
            .is_some_and(|deleted| deleted.id == *id)
    }

    /// Gives a deleted volume's snapshots and kept copies back to its name, and the volume itself unless the name has a new one.
    pub(super) fn recover_volume(&mut self, id: &VolumeId, files: &VolumeFiles) {
        let Some(deleted) = self.take_deleted(id, files) else {
            return;
        };
        for repository in &deleted.repositories {
            if let Some(repository) = self.repository_mut(repository) {
                (repository.is_deleted, repository.is_recoverable) = (false, false);
            }
        }
        let kept = deleted.volume.protection.kept_copies.clone();
        self.change_protection(id, |protection| protection.kept_copies.extend(kept));
        self.volumes
            .entry(id.clone())
            .or_insert_with(|| deleted.volume.clone());
        self.touch_instance(&files.container_instance);
    }

    fn take_deleted(&mut self, id: &VolumeId, files: &VolumeFiles) -> Option<Arc<DeletedVolume>> {
        self.is_recoverable(id, files)
            .then(|| Arc::make_mut(&mut self.storage).deleted.remove(files))?
    }
}
