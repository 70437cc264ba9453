//! Capacity providers, which are named groups of hosts. Each host declares its group in an attribute.

use std::time::Duration;

use crate::id::ClusterName;
use crate::scheduler::{Demand, Kind};
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::document;
use crate::state::document::capacity_provider::{self, AutoScalingGroupProvider, ManagedScaling};
use crate::state::document::host_group::{HostGroup, Phase};
use crate::state::service::{CapacityProvider, LaunchType};

/// The attribute that names a host's group.
pub const ATTRIBUTE: &str = "capacity-provider";

/// Fixed-point scale. Weights are at most 1000, so different count-to-weight ratios stay distinct.
const PRECISION: usize = 1_000_000;
/// About the time in which a cloud boots a host.
const NEW_HOST_WAIT: Duration = Duration::from_mins(3);

/// Returns the capacity providers that a task may use. An empty list allows every host.
///
/// A provider without hosts, such as `FARGATE`, matches all hosts in the cluster, so that migrated workloads still run.
#[must_use]
pub fn groups<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    launch_type: Option<LaunchType>,
    strategy: &'a [CapacityProvider],
) -> Vec<&'a CapacityProvider> {
    let strategy = state.effective_strategy(cluster, launch_type, strategy);
    if strategy
        .iter()
        .all(|provider| has_hosts(state, cluster, &provider.name))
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
        || state.hosts_of(cluster).any(|host| is_in(host, group))
}

/// Returns which of these groups a host is in.
pub(super) fn position(groups: &[&CapacityProvider], host: &ContainerInstance) -> Option<usize> {
    groups.iter().position(|group| is_in(host, &group.name))
}

fn is_in(host: &ContainerInstance, group: &str) -> bool {
    host.attribute(ATTRIBUTE) == Some(group)
}

/// Returns a provider's priority for the next task, given its task count. Lower goes first.
///
/// The base is filled first, and the rest is divided by weight. A provider with no weight only gets tasks that fit
/// nowhere else.
pub(super) fn turn(provider: &CapacityProvider, tasks: usize) -> usize {
    let Some(beyond_base) = tasks.checked_sub(provider.base.unwrap_or(0) as usize) else {
        return 0;
    };
    // Sainte-Laguë's divisors, which favour neither large weights nor small ones.
    let next = (2 * beyond_base + 1).saturating_mul(PRECISION);
    next.checked_div(provider.weight.unwrap_or(0) as usize)
        .unwrap_or(usize::MAX)
}

/// Returns whether a task that does not fit should wait for a new host.
#[must_use]
pub fn can_wait(state: &ClusterState, demand: &Demand<'_>) -> bool {
    let is_pinned = match demand.kind {
        Kind::Deployment(id, _) => state
            .services
            .get(id)
            .is_some_and(|service| service.pinned_to.is_some()),
        Kind::Group(_) => demand.instance.is_some(),
    };
    let has_data = demand
        .volumes
        .iter()
        .any(|id| state.volumes.contains_key(id));
    let cluster = state.host_cluster(demand.cluster);
    !is_pinned
        && !has_data
        && state.check_volume_limit(&demand.volumes).is_ok()
        && HostGroup::providers(state, cluster).any(|provider| scales_for(state, provider, demand))
}

/// Returns whether a waiting task should still expect a new host, instead of displacing other tasks.
pub(crate) fn expects_host(
    state: &ClusterState,
    demand: &Demand<'_>,
    waited: impl FnOnce() -> Duration,
) -> bool {
    let can_grow = |group: &HostGroup| {
        let is_growing = group.count(&[Phase::Requested, Phase::Booting]) > 0;
        group.cluster == *state.host_cluster(demand.cluster)
            && scales_for(state, &group.provider, demand)
            && (is_growing
                || (group.machines.len() < group.max_hosts && group.add_failure.is_none()))
    };
    can_wait(state, demand)
        && waited() < NEW_HOST_WAIT
        && document::readable::<HostGroup>(state).iter().any(can_grow)
}

pub(crate) fn scales_for(state: &ClusterState, provider: &str, demand: &Demand<'_>) -> bool {
    let is_allowed =
        demand.capacity.is_empty() || demand.capacity.iter().any(|item| item.name == provider);
    is_allowed && managed_scaling(state, provider).is_enabled()
}

pub(crate) fn managed_scaling(state: &ClusterState, provider: &str) -> ManagedScaling {
    group_settings(state, provider)
        .managed_scaling
        .unwrap_or_default()
}

/// A provider that was not created through the API has the defaults. An unreadable one neither adds nor removes hosts.
pub(crate) fn group_settings(state: &ClusterState, provider: &str) -> AutoScalingGroupProvider {
    match document::find::<capacity_provider::CapacityProvider>(state, provider) {
        Ok(provider) => provider.map(|provider| provider.group).unwrap_or_default(),
        Err(_) => AutoScalingGroupProvider {
            managed_scaling: Some(ManagedScaling {
                status: Some("DISABLED".to_owned()),
                ..ManagedScaling::default()
            }),
            managed_termination_protection: Some("ENABLED".to_owned()),
            ..AutoScalingGroupProvider::default()
        },
    }
}
