//! The task network: a subnet per host, an address per `awsvpc` task, and a link per pair of hosts.
//!
//! A host keeps its subnet until it is removed from the state, so changing a setting never renumbers a task.

mod address;
mod subnet;

use std::net::Ipv4Addr;
use std::sync::Arc;

use imbl::OrdMap;
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use strum::Display;

use super::node::{LoadBalancerNode, Location};
use crate::id::{ContainerInstanceId, NodeId};
use crate::{Rejection, Timestamp};
pub use subnet::Subnet;

/// This many hosts all probe each other, and the state has a link for each pair. Further hosts are [`Host::tunnel_only`].
pub const MESH_HOSTS: usize = 256;

/// The task network of all clusters of this control plane.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub settings: NetworkSettings,
    pub hosts: OrdMap<ContainerInstanceId, Arc<Host>>,
    /// Keyed by host pair, smaller ID first. A missing pair is still being probed, or is not probed at all.
    pub links: OrdMap<(ContainerInstanceId, ContainerInstanceId), Link>,
    /// Unresponsive load balancer nodes. They may still be serving from their last routing table, so security groups
    /// admit them for a while.
    pub former_nodes: OrdMap<NodeId, Arc<LoadBalancerNode>>,
}

/// Operator-configurable network settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkSettings {
    pub mode: Mode,
    /// The range from which new hosts get subnets. Defaults to a range that no host has a route to.
    pub range: Option<Ipv4Net>,
    pub vxlan_port: u16,
    pub wireguard_port: u16,
    /// Whether VXLAN leaves checksums to the network card, which some kernels and drivers get wrong.
    pub checksum_offload: bool,
}

impl Default for NetworkSettings {
    fn default() -> Self {
        Self {
            mode: Mode::Auto,
            range: None,
            vxlan_port: 8472,
            wireguard_port: 51820,
            checksum_offload: false,
        }
    }
}

impl NetworkSettings {
    /// Returns the tunnel between hosts and its UDP port.
    #[must_use]
    pub fn tunnel(&self) -> (Transport, u16) {
        match self.mode {
            Mode::Auto | Mode::Vxlan => (Transport::Vxlan, self.vxlan_port),
            Mode::WireGuard => (Transport::WireGuard, self.wireguard_port),
        }
    }
}

/// Which transports hosts may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// Routes where they work, else VXLAN.
    Auto,
    Vxlan,
    WireGuard,
}

/// How packets of tasks get from one host to another.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display,
)]
pub enum Transport {
    #[strum(serialize = "routes")]
    Routes,
    #[strum(serialize = "VXLAN")]
    Vxlan,
    #[strum(serialize = "WireGuard")]
    WireGuard,
}

/// The result of probing between two hosts.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Link {
    Up {
        transport: Transport,
        mtu: u32,
    },
    /// `dropped_at` is the host that receives no tunnel traffic, or `None` if both directions fail.
    Down {
        dropped_at: Option<ContainerInstanceId>,
    },
}

/// A host's network configuration, as reported by its agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFacts {
    /// Route destinations, excluding routes added by the agent.
    pub networks: Vec<Ipv4Net>,
    /// MTU of the interface that faces other hosts.
    pub mtu: u32,
    /// The host's public key, once WireGuard is enabled.
    pub wireguard_key: Option<String>,
    /// The agent's network setup error, if any.
    pub trouble: Option<String>,
}

/// Delay before a stopped task's address is reused. It outlasts the DNS caches of clients that ignore TTLs, and matches
/// how long the kernel tracks a closed connection.
pub(crate) const ADDRESS_REUSE_DELAY: std::time::Duration = std::time::Duration::from_mins(2);

/// A container instance in the task network.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// `None` if the agent's version predates the task network.
    pub facts: Option<HostFacts>,
    /// `None` until a subnet is available.
    pub subnet: Option<Subnet>,
    /// Whether the host joined while the mesh was full. It uses the tunnel for all hosts, and probes only a few of them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tunnel_only: bool,
    /// Reserved addresses and when each reservation expires (`None` while the task is alive).
    pub(crate) taken: OrdMap<Ipv4Addr, Option<Timestamp>>,
    last_assigned: Option<Ipv4Addr>,
}

/// One change of the task network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NetworkChange {
    /// `before` holds the settings that the proposer last read.
    Configure {
        before: NetworkSettings,
        after: NetworkSettings,
    },
    ReportHost {
        id: ContainerInstanceId,
        facts: Option<HostFacts>,
    },
    LocateNode {
        id: NodeId,
        location: Location,
    },
    ForgetFormerNode(NodeId),
    /// `settings` were in effect when the link was probed.
    SetLink {
        hosts: (ContainerInstanceId, ContainerInstanceId),
        link: Link,
        settings: NetworkSettings,
    },
}

impl Network {
    /// Returns the link between two hosts; `None` while it is being probed.
    #[must_use]
    pub fn link(&self, one: &ContainerInstanceId, other: &ContainerInstanceId) -> Option<&Link> {
        self.links.get(&pair(one, other))
    }

    pub(crate) fn forget_host(&mut self, id: &ContainerInstanceId) {
        self.hosts.remove(id);
        for other in self.hosts.keys() {
            self.links.remove(&pair(id, other));
        }
    }

    pub(crate) fn configure(&mut self, settings: NetworkSettings) -> Result<(), Rejection> {
        settings.range.map(subnet::check_range).transpose()?;
        let has_same_tunnel = settings.tunnel() == self.settings.tunnel();
        let holds = |link: &Link| match link {
            Link::Up {
                transport: Transport::Routes,
                ..
            } => settings.mode == Mode::Auto,
            Link::Up { .. } | Link::Down { .. } => has_same_tunnel,
        };
        let links = std::mem::take(&mut self.links).into_iter();
        self.links = links.filter(|(_, link)| holds(link)).collect();
        self.settings = settings;
        Ok(())
    }
}

pub(crate) fn pair(
    one: &ContainerInstanceId,
    other: &ContainerInstanceId,
) -> (ContainerInstanceId, ContainerInstanceId) {
    (one.min(other).clone(), one.max(other).clone())
}
