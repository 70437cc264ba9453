//! Dispatches volume changes, and applies those that configure volumes and the snapshot bucket.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::registry::Bucket;
use crate::state::volume::change::VolumeChange;
use crate::state::volume::job::Job;
use crate::state::volume::policy::{self, Protection};
use crate::state::volume::repository::Store;
use crate::{ClusterState, Event, Rejection, Timestamp, advice};

impl ClusterState {
    pub(in crate::apply) fn change_volumes(
        &mut self,
        change: VolumeChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let running = |id| {
            self.storage
                .jobs
                .get(&id)
                .map(|job| Job::clone(job))
                .ok_or_else(|| Rejection::stale("the volume job has ended"))
        };
        let changed = |job: &Job| Event::VolumeJobChanged(job.volume().clone());
        Ok(match change {
            VolumeChange::Configure(id, settings) => {
                self.configure_volume(&id, settings, at)?;
                vec![Event::VolumeConfigured(id)]
            }
            VolumeChange::SetBucket(bucket) => {
                self.set_snapshot_bucket(bucket);
                vec![Event::SettingChanged]
            }
            VolumeChange::DeleteSnapshot(id, snapshot) => {
                self.change_repositories(&id, |repository| {
                    repository.expire(|other| other.id == snapshot);
                });
                vec![Event::SnapshotDeleted(id, snapshot)]
            }
            VolumeChange::StartJob(job) => {
                self.start_job(Job::clone(&job))?;
                vec![Event::VolumeJobStarted(
                    job.kind.name().to_owned(),
                    job.volume().clone(),
                )]
            }
            VolumeChange::AdvanceJob(id, phase) => {
                let job = running(id)?;
                [vec![changed(&job)], self.advance_job(&job, phase, at)?].concat()
            }
            VolumeChange::EndJob(id, outcome) => {
                let job = running(id)?;
                [vec![changed(&job)], self.end_job(job, outcome, at)?].concat()
            }
            VolumeChange::Delete(id) => self.delete_volume(id, at)?,
            VolumeChange::KeepSecret(files, project, name) => {
                self.keep_secret(&files, project, name)?
            }
            VolumeChange::Purge(id, files) => self.purge_volume(id, &files, at)?,
            VolumeChange::AcknowledgeLosses(id) => {
                self.volume(&id)?;
                self.change_protection(&id, |protection| protection.losses.clear());
                vec![Event::VolumeConfigured(id)]
            }
            VolumeChange::CheckCopies(host, copies) => self.check_copies(host, &copies, at),
            VolumeChange::KeepCurrentCopy(id) => {
                self.volume(&id)?;
                self.settle_dispute(&id);
                vec![Event::VolumeConfigured(id)]
            }
            VolumeChange::LiftFence(task) => Vec::from_iter(
                Arc::make_mut(&mut self.storage)
                    .fences
                    .remove(&task)
                    .map(|fence| Event::ContainerInstanceChanged(fence.host)),
            ),
        })
    }

    fn configure_volume(
        &mut self,
        id: &VolumeId,
        settings: BTreeMap<String, Option<String>>,
        at: Timestamp,
    ) -> Result<(), Rejection> {
        let volume = self.volume(id)?;
        let host = volume.container_instance.clone();
        let mut protection = Protection::clone(&volume.protection);
        for (name, value) in settings {
            match value {
                Some(value) => {
                    policy::check(&name, &value)?;
                    protection.overrides.insert(name, value)
                }
                None => protection.overrides.remove(&name),
            };
        }
        let (old, new) = (volume.protection.policy(), protection.policy());
        new.check()?;
        // The host would not learn that it must pause its tasks.
        if new.failover_after.is_some()
            && new.failover_after != old.failover_after
            && !self.is_connected(&host)
        {
            return Err(Rejection::client(format!(
                "Automatic failover cannot be changed while host {} is disconnected. Run {}.",
                self.host_name(&host),
                id.step(advice::VolumeStep::FailOver)
            )));
        }
        if new.failover_after != old.failover_after {
            protection.lease_changed_at = Some(at);
        }
        if old.every.is_none() {
            protection.changed_at = Some(at);
        }
        if new.every.is_none() {
            protection.snapshot_failure = None;
        }
        self.change_protection(id, |stored| *stored = protection);
        self.touch_instance(&host);
        self.apply_retention(id);
        Ok(())
    }

    /// Existing repositories in the same bucket get its new region and secret.
    fn set_snapshot_bucket(&mut self, bucket: Option<Bucket>) {
        for (id, repository) in &self.storage.repositories.clone() {
            if let (Store::Bucket(old), Some(new)) = (&repository.store, &bucket)
                && old.url == new.url
                && let Some(stored) = self.repository_mut(id)
            {
                stored.store = Store::Bucket(new.clone());
            }
        }
        Arc::make_mut(&mut self.storage).bucket = bucket;
    }

    pub(in crate::apply) fn change_protection(
        &mut self,
        id: &VolumeId,
        change: impl FnOnce(&mut Protection),
    ) {
        if let Some(volume) = self.volumes.get_mut(id) {
            change(Arc::make_mut(&mut volume.protection));
        }
    }

    /// Forgets the snapshots on a deregistered host.
    pub(in crate::apply) fn forget_storage_on(&mut self, host: &ContainerInstanceId) {
        let storage = Arc::make_mut(&mut self.storage);
        storage.repositories = std::mem::take(&mut storage.repositories)
            .into_iter()
            .filter(|(_, repository)| repository.store.host() != Some(host))
            .collect();
    }

    /// Lifts the fences of a forgotten host, because its subnet may be reused.
    pub(in crate::apply) fn forget_fences_on(&mut self, host: &ContainerInstanceId) {
        let storage = Arc::make_mut(&mut self.storage);
        storage.fences = std::mem::take(&mut storage.fences)
            .into_iter()
            .filter(|(_, fence)| fence.host != *host)
            .collect();
    }
}
