//! The commands for snapshots, moves and failovers.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::job::{Job, Phase};
use super::outcome::{Fence, Outcome};
use super::policy::{self, Protection};
use super::repository::{Repository, RepositoryId, Store};
use super::{CopyCheck, DeletedVolume, HostCopy, VolumeFiles};
use crate::id::{ContainerInstanceId, TaskId, VolumeId};
use crate::state::registry::Bucket;
use crate::{ClusterState, Event, Rejection, Timestamp};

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

impl ClusterState {
    pub(in crate::state) fn change_volumes(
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
        let (host, mut protection) = (
            volume.container_instance.clone(),
            Protection::clone(&volume.protection),
        );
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
                "Automatic failover cannot be changed while host {} is disconnected. Run `ctl volume failover {}`.",
                self.host_name(&host),
                id.name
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

    pub(super) fn change_protection(
        &mut self,
        id: &VolumeId,
        change: impl FnOnce(&mut Protection),
    ) {
        if let Some(volume) = self.volumes.get_mut(id) {
            change(Arc::make_mut(&mut volume.protection));
        }
    }

    /// Forgets the snapshots on a deregistered host.
    pub(in crate::state) fn forget_storage_on(&mut self, host: &ContainerInstanceId) {
        let storage = Arc::make_mut(&mut self.storage);
        storage.repositories = std::mem::take(&mut storage.repositories)
            .into_iter()
            .filter(|(_, repository)| repository.store.host() != Some(host))
            .collect();
    }

    /// Lifts the fences of a forgotten host, because its subnet may be reused.
    pub(in crate::state) fn forget_fences_on(&mut self, host: &ContainerInstanceId) {
        let storage = Arc::make_mut(&mut self.storage);
        storage.fences = std::mem::take(&mut storage.fences)
            .into_iter()
            .filter(|(_, fence)| fence.host != *host)
            .collect();
    }
}
