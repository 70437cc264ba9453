//! What follows from the task network: who is in it, and which way leads from one host to another.
//!
//! `links` turns probes into verdicts, `names` says which tasks a name leads to, `nodes` finds the load balancers, and `problems`
//! says in words what is wrong. docs/design/0022 has the reasons.

pub mod links;
pub mod mount_targets;
pub mod names;
pub mod nodes;
pub mod problems;
pub mod vpc;
pub mod zones;

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::ClusterState;
use crate::id::ContainerInstanceId;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::network::{HostFacts, Link, Mode, Subnet};

/// A wider route, such as a VPN's to all of 10.0.0.0/8, does not say that any of its addresses is in use.
const WIDEST_NETWORK: u8 = 16;

/// A container instance that is in the task network.
#[derive(Debug, Clone, Copy)]
pub struct Member<'a> {
    pub instance: &'a ContainerInstance,
    pub subnet: Subnet,
    pub facts: &'a HostFacts,
}

impl Member<'_> {
    /// Returns where other hosts reach it.
    #[must_use]
    pub fn address(&self) -> Option<Ipv4Addr> {
        self.instance
            .address
            .parse()
            .ok()
            .filter(|address: &Ipv4Addr| !address.is_loopback())
    }

    /// Tells whether both agents run in one network namespace, so that no link is needed. Copies of a machine name theirs alike.
    #[must_use]
    pub fn shares_host_with(&self, other: &Self) -> bool {
        let (own, other) = (self.instance, other.instance);
        own.network_namespace == other.network_namespace && own.address == other.address
    }

    /// Returns the network of this host that a route to the other's subnet would hide.
    #[must_use]
    pub fn overlap_with(&self, other: &Self) -> Option<Ipv4Net> {
        let mut networks = self.facts.networks.iter().copied();
        let hidden =
            networks.find(|one| one.prefix_len() >= WIDEST_NETWORK && other.subnet.overlaps(*one));
        hidden.filter(|_| !self.shares_host_with(other))
    }

    /// Tells whether the two hosts probe each other.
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
            instance: instance.filter(|one| one.status != InstanceStatus::Inactive)?,
            subnet: host.subnet?,
            facts: host.facts.as_ref()?,
        })
    }

    /// Returns the container instances that are in the task network, by id.
    pub fn members(&self) -> impl Iterator<Item = Member<'_>> {
        self.network.hosts.keys().filter_map(|id| self.member(id))
    }

    /// Returns the link between two hosts; `None` while it is being probed, and where there can be none.
    #[must_use]
    pub fn link(&self, one: &Member, other: &Member) -> Option<&Link> {
        self.network
            .link(&one.instance.id, &other.instance.id)
            .filter(|_| one.can_link_with(other))
    }

    /// Tells whether one host sends to the other's tasks at their own addresses, and not by host ports. With WireGuard it always
    /// does: a host port would take the traffic out of the tunnel.
    #[must_use]
    pub fn reaches_directly(&self, from: &Member, to: &Member) -> bool {
        from.shares_host_with(to)
            || self.network.settings.mode == Mode::WireGuard
            || matches!(self.link(from, to), Some(Link::Up { .. }))
    }
}
