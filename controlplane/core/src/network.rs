//! Task network membership, and the routes between hosts.
//!
//! `links` derives link states from probes, `names` resolves names to tasks, `nodes` locates load balancers, and
//! `problems` describes faults. See docs/design/0022 for the rationale.

pub mod forwards;
pub mod links;
pub mod mount_targets;
pub mod names;
pub mod nodes;
pub mod problems;
pub mod vpc;
pub mod withdrawal;
pub mod zones;

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::ClusterState;
use crate::id::ContainerInstanceId;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::network::{HostFacts, Link, Mode, Subnet, Transport};

/// Shortest prefix that counts as an overlap. A wider route, such as a VPN's 10.0.0.0/8, does not imply that its
/// addresses are in use.
const WIDEST_NETWORK: u8 = 16;
/// A host outside the mesh probes the hosts of this many subnets on each side of its own.
const PROBED_NEIGHBOURS: u32 = 4;
/// The path between two hosts that do not probe each other is assumed to carry Ethernet's frames, but no jumbo frames.
const ASSUMED_PATH_MTU: u32 = 1500;

/// A container instance that is in the task network.
#[derive(Debug, Clone, Copy)]
pub struct Member<'a> {
    pub instance: &'a ContainerInstance,
    pub subnet: Subnet,
    pub facts: &'a HostFacts,
    pub tunnel_only: bool,
}

impl Member<'_> {
    /// Returns the address at which other hosts reach this one.
    #[must_use]
    pub fn address(&self) -> Option<Ipv4Addr> {
        self.instance
            .address
            .parse()
            .ok()
            .filter(|address: &Ipv4Addr| !address.is_loopback())
    }

    /// Returns whether both agents share a network namespace, and so need no link. Also compares addresses, because
    /// cloned machines have identical namespace names.
    #[must_use]
    pub fn shares_host_with(&self, other: &Self) -> bool {
        let (own, other) = (self.instance, other.instance);
        own.network_namespace == other.network_namespace && own.address == other.address
    }

    /// Returns a local network of this host that a route to the other's subnet would shadow.
    #[must_use]
    pub fn overlap_with(&self, other: &Self) -> Option<Ipv4Net> {
        let mut networks = self.facts.networks.iter().copied();
        let hidden = networks.find(|network| {
            network.prefix_len() >= WIDEST_NETWORK && other.subnet.overlaps(*network)
        });
        hidden.filter(|_| !self.shares_host_with(other))
    }

    /// Returns whether the link between two hosts is probed, if they can have one.
    #[must_use]
    pub fn probes(&self, other: &Self) -> bool {
        self.meshes_with(other) || self.subnet.distance(other.subnet) <= PROBED_NEIGHBOURS
    }

    fn meshes_with(&self, other: &Self) -> bool {
        !self.tunnel_only && !other.tunnel_only
    }

    #[must_use]
    pub fn can_link_with(&self, other: &Self) -> bool {
        !self.shares_host_with(other)
            && self.address().and(other.address()).is_some()
            && self
                .overlap_with(other)
                .or_else(|| other.overlap_with(self))
                .is_none()
    }
}

impl ClusterState {
    /// Returns a container instance, if it is in the task network.
    #[must_use]
    pub fn member(&self, id: &ContainerInstanceId) -> Option<Member<'_>> {
        let host = self.network.hosts.get(id)?;
        let instance = self.container_instances.get(id);
        Some(Member {
            instance: instance.filter(|instance| instance.status != InstanceStatus::Inactive)?,
            subnet: host.subnet?,
            facts: host.facts.as_ref()?,
            tunnel_only: host.tunnel_only,
        })
    }

    /// Returns the container instances that are in the task network, by id.
    pub fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.network.hosts.keys().filter_map(|id| self.member(id))
    }

    /// Returns the link between two hosts, or `None` if it is still being probed or they cannot be linked.
    #[must_use]
    pub fn link(&self, one: &Member, other: &Member) -> Option<Link> {
        if !one.can_link_with(other) {
            return None;
        }
        if one.probes(other) {
            return self
                .network
                .link(&one.instance.id, &other.instance.id)
                .cloned();
        }
        let (transport, _) = self.network.settings.tunnel();
        let headers = if transport == Transport::WireGuard {
            80
        } else {
            50
        };
        let path = ASSUMED_PATH_MTU.min(one.facts.mtu).min(other.facts.mtu);
        Some(Link::Up {
            transport,
            mtu: path.saturating_sub(headers),
        })
    }

    /// Returns whether `from` reaches the tasks on `to` by task address instead of by host port. Always true with
    /// WireGuard, because host ports would bypass the tunnel.
    #[must_use]
    pub fn reaches_directly(&self, from: &Member, to: &Member) -> bool {
        from.shares_host_with(to)
            || self.network.settings.mode == Mode::WireGuard
            || matches!(self.link(from, to), Some(Link::Up { .. }))
    }
}
