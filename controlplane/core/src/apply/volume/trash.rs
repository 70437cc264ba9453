//! Deletes, recovers and purges volumes.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::advice::{LIST_VOLUMES, PURGE_VOLUMES};
use crate::id::{SecretName, VolumeId};
use crate::state::limits::MAX_VOLUMES;
use crate::state::release::ProjectId;
use crate::state::secret::{CURRENT, Secret};
use crate::state::volume::VolumeFiles;
use crate::state::volume::trash::{DeletedProject, DeletedVolume};
use crate::{ClusterState, Event, Rejection, Timestamp};

impl ClusterState {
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
            return Err(Rejection::limit_exceeded(format!(
                "The control plane keeps at most {MAX_VOLUMES} deleted volumes. {PURGE_VOLUMES}"
            )));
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
            project: None,
            secrets: BTreeMap::new(),
            variables: None,
        };
        Arc::make_mut(&mut self.storage)
            .deleted
            .insert(deleted.files(), deleted.into());
        Ok(vec![Event::VolumeRemoved(id)])
    }

    pub(super) fn keep_secret(
        &mut self,
        files: &VolumeFiles,
        project: DeletedProject,
        name: SecretName,
    ) -> Result<Vec<Event>, Rejection> {
        let mut secret = Secret::clone(self.secret(&name)?);
        secret.versions = Vec::from_iter(secret.staged(CURRENT).cloned());
        secret.stages.retain(|stage, _| stage == CURRENT);

        let deleted = Arc::make_mut(&mut self.storage).deleted.get_mut(files);
        let deleted = deleted
            .map(Arc::make_mut)
            .ok_or_else(|| Rejection::stale("the volume has been recovered or purged"))?;
        if deleted.variables.is_none() && self.settings.has_safe_defaults {
            let declared = self
                .declarations
                .get(&ProjectId::new(&deleted.id.cluster, &project.name));
            let stored = declared.and_then(|declared| declared.configuration.as_ref());
            deleted.variables = stored.map(|stored| stored.only_values().into());
        }
        deleted.project = Some(project);
        // A later project of the same name must not replace the value that fits this data.
        deleted.secrets.entry(name).or_insert(secret.into());
        Ok(vec![Event::VolumeConfigured(deleted.id.clone())])
    }

    pub(super) fn purge_volume(
        &mut self,
        id: VolumeId,
        files: &VolumeFiles,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let Some(deleted) = self.take_deleted(&id, files) else {
            return Err(Rejection::client(format!(
                "Volume {} has no deleted copy {}. {LIST_VOLUMES}",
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
