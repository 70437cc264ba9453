//! The catalogue of snapshots. A volume has one repository in each place that stores its snapshots.
//!
//! The repository itself is the authority: every job that changes it reports its whole list. Data is deleted only by name, so a state
//! that is restored from a backup adopts the newer snapshots instead of deleting them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::policy::Failure;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::state::registry::Bucket;
use crate::{ClusterState, Rejection, Timestamp, advice, bucket_url};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Store {
    Host(ContainerInstanceId),
    Bucket(Bucket),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RepositoryId {
    pub volume: VolumeId,
    /// Random, so that no two repositories have the same directory or key.
    pub number: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repository {
    pub id: RepositoryId,
    pub store: Store,
    /// The fingerprint of the key that its password is derived from. `None` until its first job ends.
    pub sealing_key: Option<String>,
    pub snapshots: Vec<Snapshot>,
    /// Snapshots that the next prune deletes.
    pub expired: BTreeSet<String>,
    /// Whether its volume was deleted.
    pub is_deleted: bool,
    /// Whether its deleted volume can still be recovered. No job touches it meanwhile.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_recoverable: bool,
    pub needs_prune: bool,
    /// Whether the next snapshot verifies all stored data instead of a sample.
    pub needs_scrub: bool,
    pub listed_at: Timestamp,
    pub prune_failure: Option<Failure>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub id: String,
    pub taken_at: Timestamp,
    pub bytes: u64,
    pub added_bytes: u64,
    pub is_damaged: bool,
    /// A manual snapshot does not expire.
    pub is_manual: bool,
    pub pause_ms: Option<u64>,
}

impl RepositoryId {
    #[must_use]
    pub fn directory(&self) -> String {
        format!("{:.200}-{:016x}", self.volume.name, self.number)
    }
}

impl Store {
    #[must_use]
    pub fn host(&self) -> Option<&ContainerInstanceId> {
        match self {
            Self::Host(host) => Some(host),
            Self::Bucket(_) => None,
        }
    }
}

impl Repository {
    pub(crate) fn new(id: RepositoryId, store: Store, at: Timestamp) -> Self {
        Self {
            id,
            store,
            sealing_key: None,
            snapshots: Vec::new(),
            expired: BTreeSet::new(),
            is_deleted: false,
            is_recoverable: false,
            needs_prune: false,
            needs_scrub: false,
            listed_at: at,
            prune_failure: None,
        }
    }

    /// Replaces the catalogue with a job's list.
    pub(crate) fn adopt(&mut self, listed: Vec<Snapshot>, at: Timestamp) {
        self.expired
            .retain(|id| listed.iter().any(|snapshot| snapshot.id == *id));
        let current = listed
            .into_iter()
            .filter(|snapshot| !self.expired.contains(&snapshot.id));
        self.snapshots = Vec::from_iter(current.map(|listed| {
            match self.snapshots.iter().find(|known| known.id == listed.id) {
                // Only a scrub can clear damage that a restore has found.
                Some(known) => Snapshot {
                    is_damaged: listed.is_damaged || known.is_damaged && self.needs_scrub,
                    ..known.clone()
                },
                None => Snapshot {
                    taken_at: listed.taken_at.min(at),
                    ..listed
                },
            }
        }));
        (self.listed_at, self.needs_prune) = (at, self.needs_prune || !self.expired.is_empty());
    }

    pub(crate) fn expire(&mut self, is_expired: impl Fn(&Snapshot) -> bool) {
        self.expired.extend(
            self.snapshots
                .extract_if(.., |snapshot| is_expired(snapshot))
                .map(|snapshot| snapshot.id),
        );
        self.needs_prune |= !self.expired.is_empty() || self.snapshots.is_empty();
    }
}

impl ClusterState {
    pub fn repositories_of<'a>(
        &'a self,
        volume: &VolumeId,
    ) -> impl Iterator<Item = &'a Repository> + use<'a> {
        let [first, last] = [0, u64::MAX].map(|number| RepositoryId {
            volume: volume.clone(),
            number,
        });
        self.storage
            .repositories
            .range(first..=last)
            .map(|(_, repository)| &**repository)
            .filter(|repository| !repository.is_deleted)
    }

    /// Returns a volume's snapshots, newest first.
    #[must_use]
    pub fn snapshots_of(&self, volume: &VolumeId) -> Vec<(&Repository, &Snapshot)> {
        let mut all = Vec::from_iter(self.repositories_of(volume).flat_map(|repository| {
            repository
                .snapshots
                .iter()
                .map(move |snapshot| (repository, snapshot))
        }));
        all.sort_by_key(|(_, snapshot)| Reverse(snapshot.taken_at));
        all
    }

    /// Returns the newest intact snapshot that would survive the loss of the volume's host.
    #[must_use]
    pub fn newest_off_host_snapshot(&self, volume: &VolumeId) -> Option<(&Repository, &Snapshot)> {
        let host = &self.volumes.get(volume)?.container_instance;
        self.snapshots_of(volume)
            .into_iter()
            .find(|(repository, snapshot)| {
                !snapshot.is_damaged && repository.store.host() != Some(host)
            })
    }

    #[must_use]
    pub fn store_name(&self, store: &Store) -> String {
        match store {
            Store::Host(host) => format!("host {}", self.host_name(host)),
            Store::Bucket(bucket) => format!("bucket {}", bucket_url::public(&bucket.url)),
        }
    }

    /// Fails if a host stores snapshots that the next scheduled ones cannot replace.
    pub(crate) fn check_snapshots_are_expendable(
        &self,
        host: &ContainerInstanceId,
    ) -> Result<(), Rejection> {
        for repository in
            self.storage.repositories.values().filter(|repository| {
                !repository.is_deleted && repository.store.host() == Some(host)
            })
        {
            let id = &repository.id.volume;
            let is_down = self
                .volumes
                .get(id)
                .is_some_and(|volume| !self.is_connected(&volume.container_instance));
            if let Some(snapshot) = repository
                .snapshots
                .iter()
                .find(|snapshot| snapshot.is_manual || is_down)
            {
                let advice = if is_down {
                    id.step(advice::VolumeStep::FailOver)
                } else {
                    id.step(advice::VolumeStep::DeleteSnapshot(snapshot.id.clone()))
                };
                return Err(Rejection::invalid(format!(
                    "The instance stores snapshot {:.8} of volume {}. Run {advice} first, or deregister with force.",
                    snapshot.id, id.name
                )));
            }
        }
        Ok(())
    }

    /// Returns the volumes whose newest off-host snapshot is on this host.
    pub(crate) fn volumes_protected_by<'a>(
        &'a self,
        host: &'a ContainerInstanceId,
    ) -> impl Iterator<Item = &'a VolumeId> {
        self.volumes.keys().filter(move |id| {
            self.newest_off_host_snapshot(id)
                .is_some_and(|(repository, _)| repository.store.host() == Some(host))
        })
    }
}
