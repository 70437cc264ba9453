//! Updates snapshot repositories, and applies their retention.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::VolumeId;
use crate::state::volume::repository::{Repository, RepositoryId};
use crate::{ClusterState, Timestamp};

const DAY_MS: i64 = 24 * 3600 * 1000;

impl ClusterState {
    pub(super) fn repository_mut(&mut self, id: &RepositoryId) -> Option<&mut Repository> {
        Arc::make_mut(&mut self.storage)
            .repositories
            .get_mut(id)
            .map(Arc::make_mut)
    }

    pub(super) fn change_repositories(
        &mut self,
        volume: &VolumeId,
        change: impl Fn(&mut Repository),
    ) {
        for id in Vec::from_iter(
            self.repositories_of(volume)
                .map(|repository| repository.id.clone()),
        ) {
            self.repository_mut(&id).into_iter().for_each(&change);
        }
    }

    /// Moves the snapshots that a wrong clock has put after `now` to just before it. They keep their order and their distances.
    pub(super) fn correct_future_times(&mut self, id: &VolumeId, now: Timestamp) {
        let newest = self
            .snapshots_of(id)
            .first()
            .map(|(_, snapshot)| snapshot.taken_at);
        if let Some(newest) = newest.filter(|newest| *newest > now) {
            self.change_repositories(id, |repository| {
                for snapshot in repository
                    .snapshots
                    .iter_mut()
                    .filter(|snapshot| snapshot.taken_at > now)
                {
                    snapshot.taken_at.0 -= newest.0 - now.0 + 1;
                }
            });
        }
        self.change_protection(id, |protection| {
            for time in [
                &mut protection.changed_at,
                &mut protection.restored_at,
                &mut protection.lease_changed_at,
            ] {
                *time = (*time).min(Some(now));
            }
        });
    }

    /// Keeps the newest scheduled snapshots, the last one of each recent day in UTC, and the newest one on another host.
    pub(super) fn apply_retention(&mut self, id: &VolumeId) {
        let Some(volume) = self.volumes.get(id) else {
            return;
        };
        let policy = volume.protection.policy();
        let mut kept = BTreeSet::from_iter(
            self.newest_off_host_snapshot(id)
                .map(|(_, snapshot)| snapshot.id.clone()),
        );
        let (mut intact, mut days) = (0, BTreeSet::new());
        for (_, snapshot) in self
            .snapshots_of(id)
            .into_iter()
            .filter(|(_, snapshot)| !snapshot.is_manual)
        {
            let is_daily = !snapshot.is_damaged
                && days.insert(snapshot.taken_at.0 / DAY_MS)
                && days.len() <= policy.keep_daily;
            if intact < policy.keep || is_daily {
                kept.insert(snapshot.id.clone());
            }
            intact += usize::from(!snapshot.is_damaged);
        }
        self.change_repositories(id, |repository| {
            repository.expire(|snapshot| !snapshot.is_manual && !kept.contains(&snapshot.id));
        });
    }
}
