//! Adapts a load balancer node's routing table to the task network.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;
use roadstead_core::ClusterState;
use roadstead_core::id::{NodeId, TaskId};
use roadstead_core::network::withdrawal::Withdrawal;
use roadstead_core::network::{Member, nodes};
use roadstead_core::resources::Protocol;
use roadstead_core::state::keys::LoadBalancerKey;
use roadstead_proto::lb::{Table, Target};

use super::security_groups::SecurityGroups;

/// Private address ranges. An internal AWS load balancer is also reachable from these.
const PRIVATE: [&str; 7] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "fc00::/7",
    "::1/128",
];

pub(crate) fn adapt(table: &mut Table, state: &ClusterState, node: &NodeId) {
    adapt_targets(table, state, node);
    keep_internal(table, state);
    super::ipv6::restrict(table, state);
    SecurityGroups::restrict_listeners(table, state, host_of(state, node).as_ref());
}

fn host_of<'a>(state: &'a ClusterState, node: &NodeId) -> Option<Member<'a>> {
    nodes::host_of(state, state.load_balancer_nodes.get(node)?)
}

/// The part of [`adapt`] that does not concern listeners.
pub(crate) fn adapt_targets(table: &mut Table, state: &ClusterState, node: &NodeId) {
    table.is_withdrawn = Withdrawal::current(state).contains(node);
    let host = host_of(state, node);
    for target in table
        .target_groups
        .iter_mut()
        .flat_map(|group| &mut group.targets)
    {
        if let Some(own) = host.and_then(|host| own_address(state, &host, target)) {
            (target.address, target.port) = own;
            target.udp_port = 0;
        } else if let Some(port) = published_health_check_port(state, target) {
            target.health_check_port = port.into();
        }
    }
}

fn published_health_check_port(state: &ClusterState, target: &Target) -> Option<u16> {
    let port = u16::try_from(target.health_check_port)
        .ok()
        .filter(|port| *port != 0)?;
    let task = state.tasks.get(&TaskId::new(&target.target_id))?;
    task.containers
        .iter()
        .find_map(|container| task.host_port(&container.name, Protocol::Tcp, port))
}

/// Returns the task's own address and port, if the node's host can reach them directly.
fn own_address(state: &ClusterState, from: &Member, target: &Target) -> Option<(String, u32)> {
    let task = state.tasks.get(&TaskId::new(&target.target_id))?;
    let address = task.assigned_address?;
    let mut bindings = task.port_bindings();
    let published = match target.udp_port {
        0 => (Protocol::Tcp, target.port),
        port => (Protocol::Udp, port),
    };
    let binding =
        bindings.find(|binding| (binding.protocol, u32::from(binding.host_port)) == published)?;
    let host = state.member(&task.container_instance)?;
    state
        .reaches_directly(from, &host)
        .then(|| (address.to_string(), binding.container_port.into()))
}

/// Restricts internal load balancers' listeners to private addresses, unless they specify their sources, and keeps
/// their requests within the zone.
fn keep_internal(table: &mut Table, state: &ClusterState) {
    if !state.load_balancers.has(LoadBalancerKey::Internal) {
        return;
    }

    let arns = state.arns();
    let (mut internal, mut internal_groups, mut other_groups) =
        (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    for listener in state.listeners.values() {
        let groups = listener
            .target_groups()
            .map(|group| arns.target_group(group));
        if state
            .load_balancers
            .get(&listener.id.load_balancer)
            .is_some_and(|balancer| balancer.settings.internal)
        {
            internal.insert(arns.listener(&listener.id));
            internal_groups.extend(groups);
        } else {
            other_groups.extend(groups);
        }
    }
    for listener in table.listeners.iter_mut().filter(|listener| {
        internal.contains(&listener.listener_arn) && listener.allowed_source_ips.is_empty()
    }) {
        let hosts = state.members().flat_map(|host| {
            host.address()
                .map(Ipv4Net::from)
                .into_iter()
                .chain([host.subnet.0])
        });
        let public = hosts
            .filter(|network| !network.addr().is_private())
            .map(|network| network.to_string());
        listener.allowed_source_ips = PRIVATE
            .map(str::to_owned)
            .into_iter()
            .chain(public)
            .collect();
    }
    for group in &mut table.target_groups {
        let arn = &group.target_group_arn;
        group.prefers_own_zone |= internal_groups.contains(arn) && !other_groups.contains(arn);
    }
}
