//! Turns a request into a job, or explains why it cannot run.

mod failover;
mod restore;

use std::time::Duration;

use super::group::Group;
use super::placement;
use crate::advice::VolumeStep;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::volume::{
    CAPABILITY, Job, JobKind, Part, Phase, Repository, RepositoryId, Snapshot, Store,
};
use crate::{ClusterState, Rejection, Timestamp};
pub use restore::find_snapshot;

const MAX_MANUAL_SNAPSHOTS: usize = 100;
/// An agent that cannot reach the control plane stops pruning within this time.
const PRUNE_LEASE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy)]
pub struct Planner<'a> {
    pub state: &'a ClusterState,
    pub now: Timestamp,
    /// A random ID for the job.
    pub id: u64,
    pub is_automatic: bool,
    pub is_forced: bool,
}

impl<'a> Planner<'a> {
    /// Returns a planner for a job that no user asked for.
    pub(crate) fn automatic(state: &'a ClusterState, now: Timestamp, id: u64) -> Self {
        Self {
            state,
            now,
            id,
            is_automatic: true,
            is_forced: false,
        }
    }

    /// Fails if no job could ever copy a volume.
    pub fn check_supported(&self, id: &VolumeId) -> Result<(), Rejection> {
        self.check_capability(&self.state.volume(id)?.container_instance)?;
        if Group::around(self.state, id).is_bind(self.state, id) {
            return reject(format!(
                "Volume {} is a bind mount of a host directory, so it cannot have snapshots. Remove its driverOpts, and copy its files in with `ctl volume restore`.",
                id.name
            ));
        }
        Ok(())
    }

    pub fn snapshot(&self, id: &VolumeId) -> Result<Job, Rejection> {
        let (state, host) = (self.state, self.running_host(id)?);
        self.check_supported(id)?;
        if !self.is_automatic
            && state
                .snapshots_of(id)
                .iter()
                .filter(|(_, snapshot)| snapshot.is_manual)
                .count()
                >= MAX_MANUAL_SNAPSHOTS
        {
            return reject(format!(
                "Volume {} has {MAX_MANUAL_SNAPSHOTS} manual snapshots, which is the limit. Delete one with `ctl volume delete {0} --snapshot ID`.",
                id.name
            ));
        }
        let store =
            placement::off_host_store(state, id).unwrap_or_else(|| Store::Host(host.clone()));
        let group = Group::around(state, id);
        let is_included = |other: &&VolumeId| {
            let protection = &state.volumes[*other].protection;
            *other == id
                || (protection.policy().every.is_some() || !protection.has_explicit_schedule())
                    && !group.is_bind(state, other)
        };
        let mut parts = Vec::new();
        for (volume, offset) in group.volumes.iter().filter(is_included).zip(0..) {
            let existing = state.repositories_of(volume).find(|repository| {
                repository.store == store
                    && (repository.sealing_key.is_none()
                        || repository.sealing_key == state.sealing_key)
            });
            if existing
                .and_then(|repository| repository.prune_failure.as_ref())
                .is_some_and(|failure| self.now.since(failure.at) < PRUNE_LEASE)
            {
                return reject(format!(
                    "A prune of the snapshots of volume {} was just interrupted. Try again in {} seconds.",
                    volume.name,
                    PRUNE_LEASE.as_secs()
                ));
            }
            let repository = existing.map_or_else(
                || RepositoryId {
                    volume: volume.clone(),
                    number: self.id.wrapping_add(offset),
                },
                |repository| repository.id.clone(),
            );
            parts.push(Part {
                repository: Some(repository),
                ..self.part(volume, None)
            });
        }
        let warning = (store.host() == Some(host)).then(|| "No other host is available, so the snapshot is on the volume's own host. To survive its loss, add a host or run `ctl volume bucket`.".to_owned());
        Ok(Job {
            warnings: warning.into_iter().collect(),
            ..self.job(JobKind::Snapshot(store), host, parts)
        })
    }

    pub fn relocate(
        &self,
        id: &VolumeId,
        to: Option<&ContainerInstanceId>,
    ) -> Result<Job, Rejection> {
        let (state, host) = (self.state, self.running_host(id)?);
        if to == Some(host) {
            return reject(format!(
                "Volume {} is already on host {}.",
                id.name,
                state.host_name(host)
            ));
        }
        let group = Group::around(state, id);
        group
            .volumes
            .iter()
            .try_for_each(|volume| self.check_no_standalone_task(volume))?;
        let warnings = self.left_behind(&group)?.into_iter().collect();
        let kind = JobKind::Move {
            to: placement::destination(state, &group, to)?,
        };
        Ok(Job {
            warnings,
            ..self.job(
                kind,
                host,
                group
                    .volumes
                    .iter()
                    .map(|volume| self.part(volume, None))
                    .collect(),
            )
        })
    }

    pub(super) fn prune(&self, repository: &Repository) -> Result<Job, Rejection> {
        let own = self.running_host(&repository.id.volume).ok();
        let host = self.reader(repository, repository.store.host().or(own))?;
        Ok(self.job(
            JobKind::Prune,
            &host,
            vec![Part {
                repository: Some(repository.id.clone()),
                ..self.part(&repository.id.volume, None)
            }],
        ))
    }

    fn job(&self, kind: JobKind, host: &ContainerInstanceId, parts: Vec<Part>) -> Job {
        Job {
            id: self.id,
            kind,
            host: host.clone(),
            parts,
            is_automatic: self.is_automatic,
            is_forced: self.is_forced,
            skips_host_check: false,
            has_format_13: false,
            phase: Phase::Copying,
            started_at: self.now,
            warnings: Vec::new(),
        }
    }

    fn part(&self, volume: &VolumeId, source: Option<(&Repository, &Snapshot)>) -> Part {
        let (repository, snapshot) = source
            .map(|(repository, snapshot)| (repository.id.clone(), snapshot.id.clone()))
            .unzip();
        Part {
            volume: volume.clone(),
            files: self.state.files_of(volume),
            repository,
            snapshot,
        }
    }

    /// Returns a volume's host, if it can run a job now.
    fn running_host(&self, id: &VolumeId) -> Result<&ContainerInstanceId, Rejection> {
        let host = &self.state.volume(id)?.container_instance;
        self.state.restore_obstacle(id).map_or(Ok(()), reject)?;
        if !self.state.is_connected(host) {
            return reject(format!(
                "Volume {} is on host {}, which is disconnected. If the host is lost, run {}.",
                id.name,
                self.state.host_name(host),
                id.step(VolumeStep::FailOver)
            ));
        }
        self.check_capability(host).map(|()| host)
    }

    fn check_capability(&self, host: &ContainerInstanceId) -> Result<(), Rejection> {
        match self.state.container_instances.get(host) {
            Some(host) if host.attribute(CAPABILITY).is_none() => reject(format!(
                "The agent on host {} does not support snapshots and moves.",
                host.host_name
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Nothing would start a standalone task again.
    pub(super) fn check_no_standalone_task(&self, id: &VolumeId) -> Result<(), Rejection> {
        match self
            .state
            .tasks_with_volume(id)
            .find(|task| self.state.tasks[*task].service.is_none())
        {
            Some(task) => reject(format!(
                "Standalone task {task} uses volume {}. Wait until it exits, or stop it.",
                id.name
            )),
            None => Ok(()),
        }
    }

    fn left_behind(&self, group: &Group<'_>) -> Result<Option<String>, Rejection> {
        group
            .data_on_host(self.state)
            .map(|data| self.unless_forced(format!("{data}, whose files stay on the old host.")))
            .transpose()
    }

    fn unless_forced(&self, warning: String) -> Result<String, Rejection> {
        if self.is_forced {
            Ok(warning)
        } else {
            reject(format!("{warning} To accept that, use --force."))
        }
    }
}

fn reject<T>(message: String) -> Result<T, Rejection> {
    Err(Rejection::client(message))
}
