//! Where load balancer nodes are in the task network, and which one serves the containers of a host.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::Member;
use super::withdrawal::Withdrawal;
use crate::ClusterState;
use crate::arn::name_id;
use crate::id::NodeId;
use crate::state::node::LoadBalancerNode;

const ZONE: &str = "ecs.availability-zone";

/// Returns the container instance on the node's host. A node without one is outside the task network.
#[must_use]
pub fn host_of<'a>(state: &'a ClusterState, node: &LoadBalancerNode) -> Option<Member<'a>> {
    let namespace = &node.network_namespace;
    let alike = state
        .members()
        .filter(|member| !namespace.is_empty() && member.instance.network_namespace == *namespace);
    // Several instances can match: cloned machines share namespace names, and a host that rejoined may have left a
    // stale instance.
    alike.max_by_key(|member| {
        let has_address = member
            .address()
            .is_some_and(|address| node.location.addresses.contains(&address));
        (has_address, member.instance.registered_at)
    })
}

/// Returns the address at which clients reach the node. Prefers its agent's address, because the node also reports
/// bridge addresses.
#[must_use]
pub fn client_address(state: &ClusterState, node: &LoadBalancerNode) -> Option<Ipv4Addr> {
    let location = &node.location;
    location
        .bind
        .or_else(|| host_of(state, node)?.address())
        .or(location.addresses.first().copied())
}

/// Returns the source addresses that load balancers use to reach tasks.
#[must_use]
pub fn sources(state: &ClusterState) -> BTreeSet<Ipv4Addr> {
    let mut sources = BTreeSet::new();
    for node in state
        .load_balancer_nodes
        .values()
        .chain(state.network.former_nodes.values())
    {
        sources.extend(&node.location.addresses);
        if let Some(host) = host_of(state, node) {
            sources.insert(host.subnet.gateway());
            sources.extend(host.address());
        }
    }
    sources
}

/// The nodes that may serve containers, each with its host.
#[derive(Debug)]
pub struct Nodes<'a> {
    state: &'a ClusterState,
    silent: &'a BTreeSet<NodeId>,
    withdrawal: Withdrawal,
    located: Vec<(&'a LoadBalancerNode, Option<Member<'a>>)>,
}

impl<'a> Nodes<'a> {
    #[must_use]
    pub fn from_state(state: &'a ClusterState, silent: &'a BTreeSet<NodeId>) -> Self {
        let nodes = state.load_balancer_nodes.values();
        Self {
            state,
            silent,
            withdrawal: Withdrawal::current(state),
            located: nodes.map(|node| (&**node, host_of(state, node))).collect(),
        }
    }

    /// Returns the load balancer address for a host's containers.
    ///
    /// Prefers a node on the same host, then one in the same zone, then any. Withdrawn and unresponsive nodes rank last. Rendezvous
    /// hashing spreads hosts over equally near nodes, and keeps the choice stable as other nodes come and go.
    #[must_use]
    pub fn nearest(&self, from: &Member) -> Option<Ipv4Addr> {
        let Self {
            state,
            silent,
            withdrawal,
            located,
        } = self;
        let ranked = located.iter().filter_map(|&(node, host)| {
            let is_here = host.is_some_and(|host| host.shares_host_with(from));
            let address = address_of(state, node, host, from)
                .filter(|address| is_here || !address.is_loopback())?;
            let zone = host
                .and_then(|host| host.instance.attribute(ZONE))
                .unwrap_or(&node.location.zone);
            let lot = name_id(&format!("{} {}", node.id, from.instance.id));
            Some((
                !silent.contains(&node.id),
                !withdrawal.contains(&node.id),
                is_here,
                from.instance.attribute(ZONE) == Some(zone),
                lot,
                address,
            ))
        });
        ranked.max().map(|(.., address)| address)
    }
}

fn address_of(
    state: &ClusterState,
    node: &LoadBalancerNode,
    host: Option<Member>,
    from: &Member,
) -> Option<Ipv4Addr> {
    node.location.bind.or_else(|| match host {
        Some(host) if state.reaches_directly(from, &host) => Some(host.subnet.gateway()),
        Some(host) => host.address(),
        None => {
            // Pick the address most likely to be on the same network.
            let own = from.address()?.to_bits();
            node.location
                .addresses
                .iter()
                .copied()
                .min_by_key(|address| address.to_bits() ^ own)
        }
    })
}
