//! Plans a failover, and decides which losses the user must accept first.

use std::time::Duration;

use super::{Planner, reject};
use crate::Rejection;
use crate::advice::VolumeStep;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::volume::{Job, JobKind, Snapshot};
use crate::volumes::group::Group;
use crate::volumes::{is_outdated, placement};

/// With the default agent timeout, a host may have been cut off this long before it is marked as disconnected.
const DETECTION_TIME: Duration = Duration::from_millis(2500);

impl Planner<'_> {
    pub fn failover(
        &self,
        id: &VolumeId,
        snapshot: Option<&str>,
        to: Option<&ContainerInstanceId>,
    ) -> Result<Job, Rejection> {
        let state = self.state;
        let from = state.volume(id)?.container_instance.clone();
        state.restore_obstacle(id).map_or(Ok(()), reject)?;
        if state.is_connected(&from) {
            return reject(format!(
                "Host {} is connected, so a failover would lose data needlessly. Run {} instead. If you have just powered the host off, try again in 15 seconds.",
                state.host_name(&from),
                id.step(VolumeStep::Move)
            ));
        }
        let group = Group::around(state, id);
        let mut repositories = group
            .volumes
            .iter()
            .flat_map(|volume| state.repositories_of(volume));
        if !self.is_forced
            && repositories
                .any(|repository| self.is_reachable(repository) && is_outdated(state, repository))
        {
            return reject("The list of snapshots is being refreshed after the restore of the control plane. Try again in a moment, or use --force.".to_owned());
        }
        let (repository, chosen) = self.readable_snapshot(id, snapshot)?;
        if self.is_automatic {
            self.check_automatic_failover(id, &group, chosen)?;
        }
        let mut warnings = Vec::from_iter(self.left_behind(&group)?);
        if let Some(restored) = group.volumes.iter().find(|id| {
            snapshot.is_none() && state.volumes[*id].protection.restored_at > Some(chosen.taken_at)
        }) {
            warnings.push(self.unless_forced(format!("Volume {} was restored after snapshot {:.8} was taken, so the failover can undo that restore.", restored.name, chosen.id))?);
        }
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
        warnings.extend(
            snapshot
                .is_none()
                .then(|| crate::volumes::bucket_fallback(state, id))
                .flatten(),
        );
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
        // A change of the connection after the start cancels the job, and the clock may have been set back since the last change.
        let disconnected_at = state
            .container_instances
            .get(&from)
            .map(|host| host.connection_changed_at);
        Ok(Job {
            warnings,
            started_at: disconnected_at.map_or(self.now, |at| at.max(self.now)),
            ..self.job(
                JobKind::Failover { from },
                &placement::destination(state, &group, to)?,
                parts,
            )
        })
    }

    fn check_automatic_failover(
        &self,
        id: &VolumeId,
        group: &Group<'_>,
        chosen: &Snapshot,
    ) -> Result<(), Rejection> {
        let (state, volume) = (self.state, self.state.volume(id)?);
        // Since the backup, the host may have got a newer copy, or a longer lease or none.
        if state.awaits_copies_of(&volume.container_instance) {
            return reject("Its host has not connected since the control plane was restored, so you must decide whether it is lost.".to_owned());
        }
        let host = state.container_instances.get(&volume.container_instance);
        let before_disconnection = |at| host.map(|host| host.connection_changed_at.since(at));
        if group
            .volumes
            .iter()
            .filter_map(|id| before_disconnection(state.volumes[id].protection.lease_changed_at?))
            .any(|time| time < DETECTION_TIME)
        {
            return reject("It was turned on just before the host disconnected, so the host may not have paused its tasks.".to_owned());
        }
        if before_disconnection(chosen.taken_at) > volume.protection.policy().max_age() {
            return reject(format!(
                "The newest snapshot of volume {} is stale, so you must decide whether to use it.",
                id.name
            ));
        }
        Ok(())
    }
}
