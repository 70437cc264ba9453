//! Capacity providers: names of groups of hosts. A host says in an attribute which group it is in.

use crate::document::host_group::HostGroup;
use crate::id::ClusterName;
use crate::state::ClusterState;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::service::{CapacityProvider, LaunchType};

/// The attribute that has a host's group.
pub const ATTRIBUTE: &str = "capacity-provider";

/// Weights are at most 1000, so that this keeps the quotients of two counts and their weights apart.
const PRECISION: usize = 1_000_000;

/// Returns the groups whose hosts a task may go to; none means every host. A provider without any host of its own stands for all
/// hosts of the cluster, as `FARGATE` does, so that what ran elsewhere runs here.
#[must_use]
pub fn groups<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    launch_type: Option<LaunchType>,
    strategy: &'a [CapacityProvider],
) -> Vec<&'a CapacityProvider> {
    let mut strategy = strategy;
    if strategy.is_empty() && launch_type.is_none() {
        let cluster = state.clusters.get(cluster);
        strategy = cluster.map_or(&[], |cluster| cluster.default_strategy.as_slice());
    }
    if strategy
        .iter()
        .all(|one| has_hosts(state, cluster, &one.name))
    {
        strategy.iter().collect()
    } else {
        Vec::new()
    }
}

/// Returns whether any host of the cluster is in this group, or a driver can add one.
#[must_use]
pub fn has_hosts(state: &ClusterState, cluster: &ClusterName, group: &str) -> bool {
    let cluster = state.host_cluster(cluster);
    HostGroup::providers(state, cluster).any(|provider| provider == group)
        || state.container_instances.values().any(|host| {
            host.cluster == *cluster
                && host.status != InstanceStatus::Inactive
                && is_in(host, group)
        })
}

/// Returns which of these groups a host is in.
pub(super) fn position(groups: &[&CapacityProvider], host: &ContainerInstance) -> Option<usize> {
    groups.iter().position(|group| is_in(host, &group.name))
}

fn is_in(host: &ContainerInstance, group: &str) -> bool {
    host.attribute(ATTRIBUTE) == Some(group)
}

/// Returns when it is the turn of a provider that has so many tasks to get another one; smaller is sooner. The base comes
/// first, and the rest goes by weight. A provider without weight gets only what fits nowhere else.
pub(super) fn turn(provider: &CapacityProvider, tasks: usize) -> usize {
    let Some(beyond_base) = tasks.checked_sub(provider.base.unwrap_or(0) as usize) else {
        return 0;
    };
    // Sainte-Laguë's divisors, which favour neither large weights nor small ones.
    let next = (2 * beyond_base + 1).saturating_mul(PRECISION);
    next.checked_div(provider.weight.unwrap_or(0) as usize)
        .unwrap_or(usize::MAX)
}
