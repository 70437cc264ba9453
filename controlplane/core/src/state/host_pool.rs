//! A cluster without hosts of its own runs its tasks on the hosts of the pool, which is another cluster.
//!
//! Infrastructure code nearly always creates its own cluster and expects Fargate to supply the hosts. A host still belongs to one
//! cluster: only that cluster lists it, drains it and runs daemons on it.

use super::ClusterState;
use super::container_instance::ContainerInstance;
use crate::id::ClusterName;
use crate::state::document::host_group::HostGroup;

/// The size of the file system that holds a host's volumes.
pub const DISK_ATTRIBUTE: &str = "roadstead.disk-gib";

impl ClusterState {
    /// Returns the hosts that are registered in a cluster, without those that it borrows.
    pub(crate) fn hosts_of(
        &self,
        cluster: &ClusterName,
    ) -> impl Iterator<Item = &ContainerInstance> {
        self.registered_hosts()
            .filter(move |host| host.cluster == *cluster)
    }

    /// Returns the cluster whose hosts `cluster` is allowed to borrow, even while it has hosts of its own.
    #[must_use]
    pub fn pool_of(&self, cluster: &ClusterName) -> Option<&ClusterName> {
        let pool = self.settings.host_pool.as_ref()?;
        (pool != cluster && self.clusters.get(cluster)?.borrows_hosts).then_some(pool)
    }

    /// Returns the cluster whose hosts get the new tasks of `cluster`: its own, or else the pool.
    #[must_use]
    pub fn host_cluster<'a>(&'a self, cluster: &'a ClusterName) -> &'a ClusterName {
        let has_own_hosts = || {
            self.hosts_of(cluster).next().is_some()
                || HostGroup::providers(self, cluster).next().is_some()
        };
        self.pool_of(cluster)
            .filter(|_| !has_own_hosts())
            .unwrap_or(cluster)
    }

    /// Returns whether no host's disk has this size. It is false while any host has not reported its disk.
    #[must_use]
    pub fn exceeds_every_disk(&self, size_gib: u32) -> bool {
        let hosts = self.registered_hosts();
        let disks = hosts.map(|host| host.attribute(DISK_ATTRIBUTE)?.parse::<u32>().ok());
        let largest = Option::<Vec<_>>::from_iter(disks).and_then(|disks| disks.into_iter().max());
        largest.is_some_and(|largest| size_gib > largest)
    }

    /// Returns whether tasks and volumes of `cluster` are allowed on the hosts of `owner`.
    #[must_use]
    pub fn may_use_hosts(&self, cluster: &ClusterName, owner: &ClusterName) -> bool {
        cluster == owner || self.pool_of(cluster) == Some(owner)
    }
}
