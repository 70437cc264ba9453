//! Turns a request into a job, or explains why it cannot run.

use std::time::Duration;

use super::group::Group;
use super::placement::{self, CAPABILITY};
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::volume::{Job, JobKind, Part, Phase, Repository, RepositoryId, Snapshot, Store};
use crate::{ClusterState, Rejection, Timestamp};

const MAX_MANUAL_SNAPSHOTS: usize = 100;
/// With the default agent timeout, a host may have been cut off this long before it is marked as disconnected.
const DETECTION_TIME: Duration = Duration::from_millis(2500);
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

impl Planner<'_> {
    /// Fails if no job could ever copy a volume.
    pub fn check_supported(&self, id: &VolumeId) -> Result<(), Rejection> {
        self.check_version(&self.state.volume(id)?.container_instance)?;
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

    /// Restores a snapshot in place, or as the volume `new_name`.
    pub fn restore(
        &self,
        id: &VolumeId,
        snapshot: Option<&str>,
        new_name: Option<&str>,
        on: Option<&ContainerInstanceId>,
    ) -> Result<Job, Rejection> {
        let state = self.state;
        let source = self.readable_snapshot(id, snapshot)?;
        let Some(name) = new_name else {
            let host = self.running_host(id)?;
            if on.is_some_and(|on| on != host) {
                return reject("A snapshot is restored in place on the volume's own host. Leave out --instance, or restore it as a new volume with --as.".to_owned());
            }
            self.check_no_standalone_task(id)?;
            let others = Group::around(state, id).volumes.into_iter().skip(1);
            let warnings = others
                .map(|other| {
                    format!(
                        "Volume {} is used together with {}, but keeps its current data.",
                        other.name, id.name
                    )
                })
                .collect();
            return Ok(Job {
                warnings,
                ..self.job(JobKind::Restore, host, vec![self.part(id, Some(source))])
            });
        };
        let target = VolumeId {
            cluster: id.cluster.clone(),
            name: name.to_owned(),
        };
        target.check()?;
        if state.volumes.contains_key(&target) {
            return reject(format!(
                "Volume {name} already exists. Choose another name, or leave out --as to restore in place."
            ));
        }
        let own = Some(&state.volume(id)?.container_instance).filter(|host| {
            state
                .container_instances
                .get(*host)
                .is_some_and(|host| host.takes_tasks())
        });
        let host = self.reader(source.0, on.or(own))?;
        Ok(self.job(
            JobKind::Restore,
            &host,
            vec![self.part(&target, Some(source))],
        ))
    }

    pub fn drill(&self, id: &VolumeId, snapshot: Option<&str>) -> Result<Job, Rejection> {
        let source = self.readable_snapshot(id, snapshot)?;
        Ok(self.job(
            JobKind::Drill,
            &self.reader(source.0, None)?,
            vec![self.part(id, Some(source))],
        ))
    }

    pub fn failover(
        &self,
        id: &VolumeId,
        snapshot: Option<&str>,
        to: Option<&ContainerInstanceId>,
    ) -> Result<Job, Rejection> {
        let state = self.state;
        let from = state.volume(id)?.container_instance.clone();
        if state.is_connected(&from) {
            return reject(format!(
                "Host {} is connected, so a failover would lose data needlessly. Run `ctl volume move {}` instead.",
                state.host_name(&from),
                id.name
            ));
        }
        let group = Group::around(state, id);
        let mut repositories = group
            .volumes
            .iter()
            .flat_map(|volume| state.repositories_of(volume));
        if !self.is_forced
            && repositories.any(|repository| {
                self.is_reachable(repository) && super::schedule::is_outdated(state, repository)
            })
        {
            return reject("The list of snapshots is being refreshed after the restore of the control plane. Try again in a moment, or use --force.".to_owned());
        }
        let (repository, chosen) = self.readable_snapshot(id, snapshot)?;
        let before_disconnection = |at| {
            state
                .container_instances
                .get(&from)
                .map(|host| host.connection_changed_at.since(at))
        };
        if self.is_automatic
            && group
                .volumes
                .iter()
                .filter_map(|id| {
                    before_disconnection(state.volumes[id].protection.lease_changed_at?)
                })
                .any(|time| time < DETECTION_TIME)
        {
            return reject("It was turned on just before the host disconnected, so the host may not have paused its tasks.".to_owned());
        }
        let lost_writes = before_disconnection(chosen.taken_at);
        if self.is_automatic && lost_writes > state.volumes[id].protection.policy().max_age() {
            return reject(format!(
                "The newest snapshot of volume {} is stale, so you must decide whether to use it.",
                id.name
            ));
        }
        let mut warnings = Vec::from_iter(self.left_behind(&group)?);
        if let Some((other, newer)) = state
            .newest_off_host_snapshot(id)
            .filter(|(_, newest)| snapshot.is_none() && newest.taken_at > chosen.taken_at)
        {
            warnings.push(self.unless_forced(format!(
                "The newer snapshot {:.8} is on {}, which is disconnected.",
                newer.id,
                state.store_name(&other.store)
            ))?);
        }
        let mut parts = vec![self.part(id, Some((repository, chosen)))];
        for other in &group.volumes[1..] {
            let usable = state
                .snapshots_of(other)
                .into_iter()
                .filter(|(repository, snapshot)| {
                    !snapshot.is_damaged && self.is_reachable(repository)
                });
            let closest =
                usable.min_by_key(|(_, snapshot)| snapshot.taken_at.0.abs_diff(chosen.taken_at.0));
            match closest {
                Some((_, snapshot)) if snapshot.taken_at == chosen.taken_at => {}
                Some(_) => warnings.push(self.unless_forced(format!(
                    "The snapshot of volume {} is from another moment than that of {}.",
                    other.name, id.name
                ))?),
                None => warnings.push(self.unless_forced(format!(
                    "Volume {} is used together with {} but has no snapshot, so it starts empty.",
                    other.name, id.name
                ))?),
            }
            parts.push(self.part(other, closest));
        }
        Ok(Job {
            warnings,
            ..self.job(
                JobKind::Failover { from },
                &placement::destination(state, &group, to)?,
                parts,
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
        if !self.state.is_connected(host) {
            return reject(format!(
                "Volume {} is on host {}, which is disconnected. If the host is lost, run `ctl volume failover {0}`.",
                id.name,
                self.state.host_name(host)
            ));
        }
        self.check_version(host).map(|()| host)
    }

    fn check_version(&self, host: &ContainerInstanceId) -> Result<(), Rejection> {
        match self.state.container_instances.get(host) {
            Some(host) if host.attribute(CAPABILITY).is_none() => reject(format!(
                "Snapshots and moves need version 0.3.0 on host {} and on all servers. Run `ctl upgrade`.",
                host.host_name
            )),
            Some(_) | None => Ok(()),
        }
    }

    /// Chooses a host that reads a repository. By default it is not the volume's own host, which a real restore would not have.
    fn reader(
        &self,
        repository: &Repository,
        wanted: Option<&ContainerInstanceId>,
    ) -> Result<ContainerInstanceId, Rejection> {
        let (state, id) = (self.state, &repository.id.volume);
        let own = state
            .volumes
            .get(id)
            .map(|volume| &volume.container_instance);
        let any = || {
            let capable = state
                .container_instances
                .values()
                .filter(|host| host.agent_connected && host.attribute(CAPABILITY).is_some());
            let allowed = capable.filter(|host| {
                repository.is_deleted || state.may_use_hosts(&id.cluster, &host.cluster)
            });
            allowed
                .min_by_key(|host| (!host.takes_tasks(), Some(&host.id) == own))
                .map(|host| &host.id)
        };
        match wanted.or(repository.store.host()).or_else(any) {
            Some(host) if state.is_connected(host) => {
                self.check_version(host).map(|()| host.clone())
            }
            Some(host) => reject(format!("Host {} is disconnected.", state.host_name(host))),
            None => reject("No host is connected that could read the snapshot.".to_owned()),
        }
    }

    fn is_reachable(&self, repository: &Repository) -> bool {
        repository
            .store
            .host()
            .is_none_or(|host| self.state.is_connected(host))
    }

    /// Returns the named snapshot, or the newest one that can be restored.
    fn readable_snapshot(
        &self,
        id: &VolumeId,
        wanted: Option<&str>,
    ) -> Result<(&Repository, &Snapshot), Rejection> {
        self.state.volume(id)?;
        let found = match wanted.filter(|wanted| !wanted.eq_ignore_ascii_case("latest")) {
            Some(prefix) => Some(find_snapshot(self.state, id, prefix)?),
            None => self
                .state
                .snapshots_of(id)
                .into_iter()
                .filter(|(_, snapshot)| !snapshot.is_damaged)
                .min_by_key(|(repository, _)| !self.is_reachable(repository)),
        };
        match found {
            Some(found) if self.is_reachable(found.0) => Ok(found),
            Some((repository, snapshot)) => reject(format!(
                "Snapshot {:.8} of volume {} is on {}, which is disconnected.",
                snapshot.id,
                id.name,
                self.state.store_name(&repository.store)
            )),
            None => reject(format!("Volume {} has no intact snapshot.", id.name)),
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

/// Finds a volume's snapshot by the start of its ID.
pub fn find_snapshot<'a>(
    state: &'a ClusterState,
    id: &VolumeId,
    prefix: &str,
) -> Result<(&'a Repository, &'a Snapshot), Rejection> {
    state.volume(id)?;
    let mut found = state.snapshots_of(id);
    found.retain(|(_, snapshot)| {
        !prefix.is_empty() && snapshot.id.starts_with(&prefix.to_ascii_lowercase())
    });
    match found[..] {
        [only] => Ok(only),
        [] => reject(format!(
            "Volume {} has no snapshot '{prefix:.64}'. List its snapshots with `ctl volume snapshots {0}`.",
            id.name
        )),
        _ => reject(format!(
            "Several snapshots of volume {} start with {prefix}. Give more of the ID.",
            id.name
        )),
    }
}

fn reject<T>(message: String) -> Result<T, Rejection> {
    Err(Rejection::client(message))
}
