//! Switches a volume to other files, and tells hosts which files to delete.

use crate::id::{ContainerInstanceId, TaskId, VolumeId};
use crate::state::task::{LastStatus, StopCode};
use crate::state::volume::policy::Protection;
use crate::state::volume::{Volume, VolumeFiles, unknown};
use crate::{ClusterState, Event, Rejection, Timestamp};

/// How long a deletion is remembered for a disconnected host.
const REMOVED_FOR_MS: i64 = 30 * 24 * 3600 * 1000;

impl ClusterState {
    /// Points a volume at other files, and creates it if necessary. It keeps its settings and snapshots.
    pub(crate) fn replace_files(
        &mut self,
        id: &VolumeId,
        host: ContainerInstanceId,
        generation: u64,
        at: Timestamp,
    ) {
        let is_capable = self
            .container_instances
            .get(&host)
            .is_some_and(|host| host.attribute(crate::state::volume::CAPABILITY).is_some());
        let old = self.volumes.remove(id);
        let mut protection = old.as_ref().map_or_else(
            || Protection {
                is_on_by_default: is_capable,
                ..Protection::default()
            },
            |old| Protection::clone(&old.protection),
        );
        // Otherwise the command is from an old log, which must replay as it ran.
        if is_capable {
            protection.restored_at = old.is_some().then_some(at);
            protection.former_hosts.extend(
                old.map(|old| old.container_instance)
                    .filter(|former| *former != host),
            );
            protection
                .kept_copies
                .retain(|copy| copy.generation != generation);
            protection = Protection {
                changed_at: Some(at),
                found_empty_at: None,
                snapshot_failure: None,
                store_failures: 0,
                move_failure: None,
                ..protection
            };
        }
        self.volumes.insert(
            id.clone(),
            Volume {
                container_instance: host,
                generation,
                created_at: at,
                protection: protection.into(),
            },
        );
    }

    pub(in crate::apply) fn remove_volume(
        &mut self,
        id: &VolumeId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.unused(id)?;
        let Some(volume) = self.volumes.remove(id) else {
            return Err(unknown(id));
        };
        for copy in &volume.protection.kept_copies {
            self.discard_files(copy.clone(), at);
        }
        self.discard(volume.removed(id), at);
        self.change_repositories(id, |repository| {
            (repository.is_deleted, repository.needs_prune) = (true, true);
        });
        Ok(vec![Event::VolumeRemoved(id.clone())])
    }

    /// Replaces a volume's files, and deletes the old ones.
    pub(in crate::apply) fn restore_volume(
        &mut self,
        id: VolumeId,
        container_instance: ContainerInstanceId,
        generation: u64,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        id.check()?;
        self.unused(&id)?;
        self.check_volume_host(&id, &container_instance)?;
        self.enforce_volume_limit([&id])?;
        if let Some(replaced) = self.files_of(&id) {
            self.discard(replaced, at);
        }
        self.replace_files(&id, container_instance, generation, at);
        Ok(vec![Event::VolumeRestored(id)])
    }

    /// Points a volume at another copy, and stops the tasks that are waiting for it so that their replacements get that copy.
    pub(in crate::apply) fn use_volume_copy(
        &mut self,
        id: VolumeId,
        container_instance: ContainerInstanceId,
        generation: u64,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        id.check()?;
        let files = VolumeFiles {
            container_instance: container_instance.clone(),
            name: id.name.clone(),
            generation,
        };
        self.enforce_volume_limit([&id])?;
        // Its host may be gone. It can then fail over to its snapshots.
        if self.is_recoverable(&id, &files) && !self.volumes.contains_key(&id) {
            self.recover_volume(&id, &files);
            self.settle_dispute(&id);
            return Ok(vec![Event::VolumeRestored(id)]);
        }
        self.check_volume_host(&id, &container_instance)?;
        let waiting: Vec<TaskId> = self.tasks_with_volume(&id).cloned().collect();
        let has_started = |task: &TaskId| {
            let mut containers = self.tasks[task].containers.iter();
            containers.any(|container| container.last_status != LastStatus::Pending)
        };
        if waiting.iter().any(has_started) {
            self.unused(&id)?;
        }
        let reason = format!("Volume {} was switched to another copy", id.name);
        let mut events = self.stop_tasks(&waiting, StopCode::UserInitiated, &reason, at)?;
        self.removed_volumes.remove(&files);
        self.recover_volume(&id, &files);
        self.touch_instance(&container_instance);
        let previous = self.files_of(&id);
        self.change_protection(&id, |protection| protection.kept_copies.extend(previous));
        if self.dispute(&id).is_some() {
            let message = format!(
                "has volume {} on host {} after a restore of the control plane.",
                id.name,
                self.host_name(&container_instance)
            );
            self.move_services(&id, &container_instance, &message, at);
        }
        self.replace_files(&id, container_instance, generation, at);
        self.settle_dispute(&id);
        events.push(Event::VolumeRestored(id));
        Ok(events)
    }

    /// Discards files, unless a volume, a deleted volume or a job has them.
    pub(in crate::apply) fn discard_files(
        &mut self,
        files: VolumeFiles,
        at: Timestamp,
    ) -> Vec<Event> {
        let is_volume = |(id, volume): (&VolumeId, &Volume)| {
            id.name == files.name
                && volume.generation == files.generation
                && volume.container_instance == files.container_instance
        };
        if self.volumes.iter().any(is_volume)
            || self.storage.jobs.contains_key(&files.generation)
            || self.storage.deleted.contains_key(&files)
        {
            return Vec::new();
        }
        self.discard(files.clone(), at);
        vec![Event::VolumeFilesDiscarded(files)]
    }

    /// Marks files for deletion by their host.
    pub(in crate::apply) fn discard(&mut self, volume: VolumeFiles, at: Timestamp) {
        self.forget_removed_volumes(|_, removed| removed.0 + REMOVED_FOR_MS < at.0);
        self.touch_instance(&volume.container_instance);
        self.end_dispute_of(&volume);
        self.removed_volumes.insert(volume, at);
    }

    /// Forgets the pending deletions that match `is_over`.
    pub(in crate::apply) fn forget_removed_volumes(
        &mut self,
        is_over: impl Fn(&VolumeFiles, Timestamp) -> bool,
    ) {
        let removed = self.removed_volumes.iter();
        let over: Vec<VolumeFiles> = removed
            .filter(|(volume, at)| is_over(volume, **at))
            .map(|(volume, _)| volume.clone())
            .collect();
        for volume in over {
            self.removed_volumes.remove(&volume);
        }
    }
}
