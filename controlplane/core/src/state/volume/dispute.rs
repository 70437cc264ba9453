//! Keeps a restored control plane from returning a volume to older data.
//!
//! Each host stores, for each of its copies, the version of the state in which the copy became current or stopped being so. A version
//! that the restore has lost shows a change that the state does not know. The volume is then disputed: no task starts with it and no job
//! touches it until an operator chooses a copy.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::VolumeFiles;
use crate::ClusterState;
use crate::advice::{Dispute, Step, VolumeStep};
use crate::id::{ClusterName, ContainerInstanceId, VolumeId};
use crate::state::container_instance::InstanceStatus;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyCheck {
    pub(crate) lost_versions: Range<u64>,
    /// The hosts that have not reported their copies since the restore.
    pub(crate) unchecked: BTreeSet<ContainerInstanceId>,
    /// The disputed copies that their hosts know as current, by generation, each with the version in which it became so.
    #[serde(default)]
    pub(crate) current_since: BTreeMap<u64, u64>,
    /// The volumes for which an operator has chosen a copy.
    #[serde(default)]
    pub(crate) settled: BTreeSet<VolumeId>,
}

/// A copy as its host knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostCopy {
    pub name: String,
    pub generation: u64,
    /// `None` if the host has no record of the copy, because an older agent wrote it.
    pub cluster: Option<ClusterName>,
    pub is_current: bool,
    /// When `is_current` got its value. 0 without a record.
    pub version: u64,
}

impl HostCopy {
    pub(crate) fn files(&self, host: &ContainerInstanceId) -> VolumeFiles {
        VolumeFiles {
            container_instance: host.clone(),
            name: self.name.clone(),
            generation: self.generation,
        }
    }
}

impl ClusterState {
    /// Returns the copies whose roles a host is to record, each with its volume and whether it is the current one.
    ///
    /// An unconfirmed backup must not overwrite the records that contradict it. After another restore, its copy would pass for the newest.
    pub fn confirmed_copies_on<'a>(
        &'a self,
        host: &'a ContainerInstanceId,
    ) -> impl Iterator<Item = (&'a VolumeId, u64, bool)> {
        self.copies_on(host)
            .filter(|(id, ..)| self.restore_obstacle(id).is_none())
    }

    fn copies_on<'a>(
        &'a self,
        host: &'a ContainerInstanceId,
    ) -> impl Iterator<Item = (&'a VolumeId, u64, bool)> {
        let volumes = self.volumes.iter().map(|(id, volume)| (id, volume, true));
        let deleted = self
            .deleted_volumes()
            .map(|deleted| (&deleted.id, &deleted.volume, false));
        volumes
            .chain(deleted)
            .flat_map(move |(id, volume, exists)| {
                let own =
                    (volume.container_instance == *host).then_some((id, volume.generation, exists));
                let kept = volume
                    .protection
                    .kept_copies
                    .iter()
                    .filter(move |files| files.container_instance == *host);
                own.into_iter()
                    .chain(kept.map(move |files| (id, files.generation, false)))
            })
    }

    /// Returns the copies of a host that contradict a restored state and are not disputed yet, each with its volume.
    #[must_use]
    pub fn contradicting_copies<'a>(
        &self,
        host: &ContainerInstanceId,
        copies: &'a [HostCopy],
    ) -> Vec<(VolumeId, &'a HostCopy)> {
        let (Some(check), Some(instance)) =
            (&self.storage.copy_check, self.container_instances.get(host))
        else {
            return Vec::new();
        };
        let known =
            BTreeMap::from_iter(self.copies_on(host).map(|(id, generation, is_current)| {
                ((id.name.as_str(), generation), (id, is_current))
            }));
        let contradiction = |copy: &'a HostCopy| {
            let files = copy.files(host);
            if self.removed_volumes.contains_key(&files)
                || self.storage.disputed.contains_key(&files)
                || self.storage.jobs.contains_key(&copy.generation)
            {
                return None;
            }
            if let Some((id, is_current)) = known.get(&(copy.name.as_str(), copy.generation)) {
                let has_changed =
                    *is_current != copy.is_current && check.lost_versions.contains(&copy.version);
                return has_changed.then(|| (VolumeId::clone(id), copy));
            }
            // A host must not dispute the volumes of a cluster that it does not serve.
            let cluster = copy.cluster.as_ref().filter(|cluster| {
                !self.clusters.contains_key(*cluster)
                    || self.may_use_hosts(cluster, &instance.cluster)
            });
            let id = VolumeId::new(cluster.unwrap_or(&instance.cluster), &copy.name);
            (copy.version < check.lost_versions.end && id.check().is_ok()).then_some((id, copy))
        };
        copies.iter().filter_map(contradiction).collect()
    }

    #[must_use]
    pub fn awaits_copies_of(&self, host: &ContainerInstanceId) -> bool {
        self.storage
            .copy_check
            .as_ref()
            .is_some_and(|check| check.unchecked.contains(host))
    }

    /// Returns whether a host may still report a newer copy. The wait for a silent host ends when it is marked as disconnected.
    #[must_use]
    pub fn awaits_copies(&self) -> bool {
        let mut unchecked = self
            .storage
            .copy_check
            .iter()
            .flat_map(|check| &check.unchecked);
        unchecked.any(|host| self.is_connected(host))
    }

    /// Returns the disputed copies. Those on a deregistered host no longer count.
    pub fn disputed_copies(&self) -> impl Iterator<Item = (&VolumeFiles, &VolumeId)> {
        self.storage.disputed.iter().filter(|(files, _)| {
            let host = self.container_instances.get(&files.container_instance);
            host.is_some_and(|host| host.status != InstanceStatus::Inactive)
        })
    }

    /// Explains why a volume needs operator action, and how to resolve it.
    #[must_use]
    pub fn dispute(&self, id: &VolumeId) -> Option<String> {
        let (dispute, files) = self.find_dispute(id)?;
        let host = self.host_name(&files.container_instance);
        Some(dispute.describe(id, files.generation, host))
    }

    /// Returns the command that chooses the newest copy that any host has, unless a silent host may have a newer one.
    pub(crate) fn dispute_remedy(&self, id: &VolumeId) -> Option<Step> {
        let (dispute, files) = self.find_dispute(id)?;
        let is_certain = !matches!(dispute, Dispute::SilentHosts(_));
        is_certain.then(|| id.step(VolumeStep::UseCopy(files.generation)))
    }

    fn find_dispute(&self, id: &VolumeId) -> Option<(Dispute, &VolumeFiles)> {
        let current = self.files_of(id);
        let copies = self.disputed_copies().filter(|(_, other)| *other == id);
        // The volume may have been replaced several times since the backup. The advice must name the last copy.
        let since = |files: &VolumeFiles| {
            self.storage
                .copy_check
                .as_ref()?
                .current_since
                .get(&files.generation)
        };
        let (files, _) =
            copies.max_by_key(|(files, _)| (Some(*files) != current.as_ref(), since(files)))?;
        // No host knows its copy as the current one, so a task may still write to that copy on a host that is cut off.
        let silent = since(files)
            .is_none()
            .then(|| self.unchecked_hosts())
            .flatten();
        let dispute = match (silent, current) {
            (Some(hosts), _) => Dispute::SilentHosts(hosts),
            (None, None) => Dispute::NotInBackup,
            (None, Some(current)) if current == *files => Dispute::Replaced,
            (None, Some(current)) => Dispute::NewerThan(current.generation),
        };
        Some((dispute, files))
    }

    /// Names the registered hosts that have not reported their copies since the restore.
    fn unchecked_hosts(&self) -> Option<String> {
        const MAX_NAMED: usize = 5;
        let is_registered = |id: &&ContainerInstanceId| {
            self.container_instances
                .get(*id)
                .is_some_and(|host| host.status != InstanceStatus::Inactive)
        };
        let mut hosts = self
            .storage
            .copy_check
            .as_ref()?
            .unchecked
            .iter()
            .filter(is_registered);
        let names = Vec::from_iter(hosts.by_ref().take(MAX_NAMED).map(|id| self.host_name(id)));
        let others = hosts.next().map_or("", |_| " and others");
        (!names.is_empty()).then(|| names.join(", ") + others)
    }

    /// Explains why nothing may use a volume yet after a restore of the control plane.
    #[must_use]
    pub fn restore_obstacle(&self, id: &VolumeId) -> Option<String> {
        self.dispute(id).or_else(|| {
            self.awaits_copies().then(|| format!("Volume {} waits until the hosts have reported their copies to the restored control plane. Try again in a moment.", id.name))
        })
    }
}
