//! Jobs that agents run on volumes, and their phases.
//!
//! ```text
//! Copying ─► Ready ─► Stopping ─► Finishing ─► Done     a move, or a restore in place
//! Copying ─► Done                                       every other job
//! ```
//!
//! A job can fail in any phase. A volume changes its files only in the command that ends its job, so a failed job loses nothing.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::VolumeFiles;
use super::repository::{RepositoryId, Store};
use crate::id::{ContainerInstanceId, TaskId, VolumeId};
use crate::state::container_instance::InstanceStatus;
use crate::{ClusterState, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Also the generation of the files that it creates.
    pub id: u64,
    pub kind: JobKind,
    /// The host whose agent runs it.
    pub host: ContainerInstanceId,
    /// Volumes that tasks use together are in one job. The one that was asked for comes first.
    pub parts: Vec<Part>,
    pub is_automatic: bool,
    /// Whether the user has overridden the checks that `--force` overrides.
    pub is_forced: bool,
    /// Whether a failover continues although the old host responds.
    pub skips_host_check: bool,
    pub phase: Phase,
    pub started_at: Timestamp,
    pub warnings: Vec<String>,
    /// Whether an automatic job may record a loss and correct the times of snapshots. Jobs in older logs replay without that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_format_13: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum JobKind {
    Snapshot(Store),
    Prune,
    Move {
        to: ContainerInstanceId,
    },
    Restore,
    Failover {
        from: ContainerInstanceId,
    },
    /// Restores a snapshot, and deletes the result.
    Drill,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub volume: VolumeId,
    /// The volume's files when the job was planned. `None` for a new volume.
    pub files: Option<VolumeFiles>,
    pub repository: Option<RepositoryId>,
    /// The snapshot to restore, or the one that was taken.
    pub snapshot: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    Copying,
    /// The agent waits until no task uses the volumes.
    Ready,
    /// From here on, no task can start with the volumes.
    Stopping,
    Finishing,
    Done,
    Failed(String),
}

impl JobKind {
    #[must_use]
    pub fn name(&self) -> &'static str {
        self.into()
    }
}

impl Job {
    #[must_use]
    pub fn volume(&self) -> &VolumeId {
        &self.parts[0].volume
    }

    /// Returns the host that gets the volumes' new files.
    #[must_use]
    pub fn destination(&self) -> Option<&ContainerInstanceId> {
        match &self.kind {
            JobKind::Move { to } => Some(to),
            JobKind::Restore | JobKind::Failover { .. } => Some(&self.host),
            JobKind::Snapshot(_) | JobKind::Prune | JobKind::Drill => None,
        }
    }

    #[must_use]
    pub fn stops_tasks(&self) -> bool {
        matches!(self.kind, JobKind::Move { .. } | JobKind::Restore)
            && self.parts.iter().any(|part| part.files.is_some())
    }

    /// A prune concerns only its repository.
    #[must_use]
    pub fn concerns(&self, volume: &VolumeId) -> bool {
        self.kind != JobKind::Prune && self.parts.iter().any(|part| part.volume == *volume)
    }

    pub fn repositories(&self) -> impl Iterator<Item = &RepositoryId> {
        self.parts
            .iter()
            .filter_map(|part| part.repository.as_ref())
    }
}

impl ClusterState {
    #[must_use]
    pub fn job_of(&self, volume: &VolumeId) -> Option<&Job> {
        self.volume_jobs().find(|job| job.concerns(volume))
    }

    pub(crate) fn moves_with_volume(&self, task: &crate::state::task::Task) -> bool {
        self.volume_jobs().any(|job| {
            matches!(job.kind, JobKind::Move { .. }) && self.tasks_of_job(job).contains(&task.id)
        })
    }

    /// Returns the running jobs.
    pub fn volume_jobs(&self) -> impl Iterator<Item = &Job> {
        self.storage.jobs.values().map(AsRef::as_ref)
    }

    /// Returns a running job that must end before `job` can start.
    #[must_use]
    pub fn job_blocking(&self, job: &Job) -> Option<&Job> {
        self.volume_jobs().find(|other| {
            other
                .parts
                .iter()
                .any(|part| job.concerns(&part.volume) && other.concerns(&part.volume))
                || other
                    .repositories()
                    .any(|id| job.repositories().any(|own| own == id))
        })
    }

    /// Returns the hosts that take part in a job.
    pub fn hosts_of_job<'a>(
        &'a self,
        job: &'a Job,
    ) -> impl Iterator<Item = &'a ContainerInstanceId> {
        let stores = job
            .repositories()
            .filter_map(|id| self.storage.repositories.get(id)?.store.host());
        [&job.host]
            .into_iter()
            .chain(job.destination())
            .chain(stores)
    }

    /// Returns the first of these volumes with which no task may start now.
    #[must_use]
    pub fn locked_volume<'a>(&self, volumes: &'a [VolumeId]) -> Option<&'a VolumeId> {
        volumes.iter().find(|id| {
            self.awaits_copies()
                || self.job_of(id).is_some_and(|job| {
                    matches!(job.phase, Phase::Stopping | Phase::Finishing)
                        || !self.volumes.contains_key(*id)
                })
        })
    }

    #[must_use]
    pub fn tasks_of_job(&self, job: &Job) -> Vec<TaskId> {
        let tasks = job
            .parts
            .iter()
            .flat_map(|part| self.tasks_with_volume(&part.volume))
            .cloned();
        std::collections::BTreeSet::from_iter(tasks)
            .into_iter()
            .collect()
    }

    /// Explains why a job must not change its volumes any more.
    pub(crate) fn job_obstacle(&self, job: &Job) -> Option<String> {
        // A snapshot of outdated files would become the newest one, and expire those that have the newer data.
        let mut parts = job.parts.iter().filter(|part| job.concerns(&part.volume));
        if let Some(dispute) = parts.find_map(|part| self.dispute(&part.volume)) {
            return Some(dispute);
        }
        if let JobKind::Failover { from } = &job.kind
            && self.container_instances.get(from).is_some_and(|host| {
                host.agent_connected
                    || host.status != InstanceStatus::Inactive
                        && host.connection_changed_at > job.started_at
            })
        {
            return Some(format!(
                "host {} is back, so the volume stays there with its newest data",
                self.host_name(from)
            ));
        }
        let changed = job
            .parts
            .iter()
            .find(|part| job.concerns(&part.volume) && self.files_of(&part.volume) != part.files);
        let replaced = changed.map(|part| {
            format!(
                "volume {} was replaced or deleted meanwhile",
                part.volume.name
            )
        });
        replaced.or_else(|| {
            Some(
                self.check_volume_host(job.volume(), job.destination()?)
                    .err()?
                    .message,
            )
        })
    }
}
