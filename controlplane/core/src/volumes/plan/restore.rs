//! Plans restores and drills: the snapshot to read, and the host that reads it.

use super::{Planner, reject};
use crate::advice::VolumeStep;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::volume::{CAPABILITY, Job, JobKind, Repository, Snapshot};
use crate::volumes::group::Group;
use crate::{ClusterState, Rejection};

impl Planner<'_> {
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
        let target = VolumeId::new(&id.cluster, name);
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

    /// Chooses a host that reads a repository. By default it is not the volume's own host, which a real restore would not have.
    pub(super) fn reader(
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
                self.check_capability(host).map(|()| host.clone())
            }
            Some(host) => reject(format!("Host {} is disconnected.", state.host_name(host))),
            None => reject("No host is connected that could read the snapshot.".to_owned()),
        }
    }

    pub(super) fn is_reachable(&self, repository: &Repository) -> bool {
        repository
            .store
            .host()
            .is_none_or(|host| self.state.is_connected(host))
    }

    /// Returns the named snapshot, or the newest one that can be restored.
    pub(super) fn readable_snapshot(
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
            None if self.state.snapshots_of(id).is_empty() => {
                reject(format!("Volume {} has no snapshot.", id.name))
            }
            None => reject(format!("Volume {} has no intact snapshot.", id.name)),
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
            "Volume {} has no snapshot '{prefix:.64}'. List its snapshots with {}.",
            id.name,
            id.step(VolumeStep::ListSnapshots)
        )),
        _ => reject(format!(
            "Several snapshots of volume {} start with {prefix}. Give more of the ID.",
            id.name
        )),
    }
}
