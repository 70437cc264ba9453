//! Checks the hosts' copies of volumes after a restore, and settles disputes between them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::id::{ContainerInstanceId, TaskId, VolumeId};
use crate::state::task::StopCode;
use crate::state::volume::VolumeFiles;
use crate::state::volume::dispute::{CopyCheck, HostCopy};
use crate::{ClusterState, Event, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn begin_copy_check(&mut self, backup_version: u64) {
        let storage = Arc::make_mut(&mut self.storage);
        // The backup's own disputes continue, and hosts do not report those copies again.
        let mut current_since = storage
            .copy_check
            .take()
            .map_or_else(BTreeMap::new, |check| check.current_since);
        current_since.retain(|generation, _| {
            storage
                .disputed
                .keys()
                .any(|files| files.generation == *generation)
        });
        storage.copy_check = Some(CopyCheck {
            lost_versions: backup_version + 1..self.version,
            unchecked: self.container_instances.keys().cloned().collect(),
            current_since,
            settled: BTreeSet::new(),
        });
    }

    pub(super) fn check_copies(
        &mut self,
        host: ContainerInstanceId,
        copies: &[HostCopy],
        at: Timestamp,
    ) -> Vec<Event> {
        let mut events = Vec::new();
        for (id, copy) in self.contradicting_copies(&host, copies) {
            let files = copy.files(&host);
            // A late host's replaced copy is no reason to choose again. If its successor is not the chosen copy, that one is reported too.
            if !copy.is_current && self.has_chosen_another_copy(&id, &files) {
                self.change_protection(&id, |protection| {
                    protection.kept_copies.insert(files);
                });
                continue;
            }
            // An old task would keep serving older data, and adding writes to it that conflict with the newer ones.
            let outdated = self.tasks_with_volume(&id).filter(|_| copy.is_current);
            let reason = format!(
                "Host {} has a newer copy of volume {}",
                self.host_name(&host),
                id.name
            );
            for task in outdated.cloned().collect::<Vec<TaskId>>() {
                self.fence(&task);
                events.extend(self.end_task(&task, StopCode::UserInitiated, &reason, at));
            }
            let storage = Arc::make_mut(&mut self.storage);
            storage.disputed.insert(files, id);
            if let Some(check) = storage.copy_check.as_mut().filter(|_| copy.is_current) {
                check.current_since.insert(copy.generation, copy.version);
            }
        }
        if let Some(check) = &mut Arc::make_mut(&mut self.storage).copy_check {
            check.unchecked.remove(&host);
        }
        self.touch_instance(&host);
        events.push(Event::ContainerInstanceChanged(host));
        events
    }

    fn has_chosen_another_copy(&self, id: &VolumeId, files: &VolumeFiles) -> bool {
        let check = self.storage.copy_check.as_ref();
        check.is_some_and(|check| check.settled.contains(id))
            && self.files_of(id).is_some_and(|current| current != *files)
    }

    /// Ends a volume's dispute in favour of its current copy. The others become kept copies.
    pub(super) fn settle_dispute(&mut self, id: &VolumeId) {
        let current = self.files_of(id);
        for (files, _) in self
            .storage
            .disputed
            .clone()
            .iter()
            .filter(|(_, other)| *other == id)
        {
            self.end_dispute_of(files);
            if let Some(check) = &mut Arc::make_mut(&mut self.storage).copy_check {
                check.settled.insert(id.clone());
            }
            if Some(files) != current.as_ref() && !self.storage.deleted.contains_key(files) {
                self.change_protection(id, |protection| {
                    protection.kept_copies.insert(files.clone());
                });
            }
        }
    }

    pub(super) fn end_dispute_of(&mut self, files: &VolumeFiles) {
        if self.storage.disputed.contains_key(files) {
            Arc::make_mut(&mut self.storage).disputed.remove(files);
            self.touch_instance(&files.container_instance);
        }
    }
}
