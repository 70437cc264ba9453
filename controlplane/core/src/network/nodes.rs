//! Where load balancer nodes are in the task network, and which one serves the containers of a host.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use super::Member;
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
        .filter(|one| !namespace.is_empty() && one.instance.network_namespace == *namespace);
    // Copies of a machine name their namespaces alike, and a host that has joined anew may have left an instance behind.
    alike.max_by_key(|one| {
        let has_address = one
            .address()
            .is_some_and(|address| node.location.addresses.contains(&address));
        (has_address, one.instance.registered_at)
    })
}

/// Returns the address at which clients reach the node. Its agent's address wins, because the node also reports those of bridges.
#[must_use]
pub fn client_address(state: &ClusterState, node: &LoadBalancerNode) -> Option<Ipv4Addr> {
    let location = &node.location;
    location
        .bind
        .or_else(|| host_of(state, node)?.address())
        .or(location.addresses.first().copied())
}

/// Returns the addresses from which load balancers come to tasks.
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
    located: Vec<(&'a LoadBalancerNode, Option<Member<'a>>)>,
}

impl<'a> Nodes<'a> {
    #[must_use]
    pub fn of(state: &'a ClusterState, silent: &'a BTreeSet<NodeId>) -> Self {
        let nodes = state.load_balancer_nodes.values();
        Self {
            state,
            silent,
            located: nodes.map(|node| (&**node, host_of(state, node))).collect(),
        }
    }

    /// Returns where the containers of a host reach the listeners: at the node on their host, else at one of their zone, else at any.
    /// A silent node comes last. Hosts spread over nodes that are equally near, and stay where they are when others come or go.
    #[must_use]
    pub fn nearest(&self, from: &Member) -> Option<Ipv4Addr> {
        let Self {
            state,
            silent,
            located,
        } = self;
        let ranked = located.iter().filter_map(|&(node, host)| {
            let is_here = host.is_some_and(|host| host.shares_host_with(from));
            let address =
                address_of(state, node, host, from).filter(|one| is_here || !one.is_loopback())?;
            let zone = host
                .and_then(|host| host.instance.attribute(ZONE))
                .unwrap_or(&node.location.zone);
            let lot = name_id(&format!("{} {}", node.id, from.instance.id));
            Some((
                !silent.contains(&node.id),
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
            // The one that is likeliest on the same network.
            let own = from.address()?.to_bits();
            node.location
                .addresses
                .iter()
                .copied()
                .min_by_key(|one| one.to_bits() ^ own)
        }
    })
}
