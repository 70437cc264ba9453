//! The hosts of a view and the links to them, in the agent's own types.

use std::net::Ipv4Addr;
use std::time::Duration;

use ipnet::Ipv4Net;
use roadstead_client::proto::agent::{self, Cidr, NetworkHost, NetworkView, Transport};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Topology {
    pub(super) own: Host,
    pub(super) peers: Vec<Peer>,
    pub(super) tunnel: Transport,
    pub(super) tunnel_port: u16,
    pub(super) checksum_offload: bool,
    pub(super) probes_routes: bool,
    pub(super) probe_interval: Duration,
}

/// A host's subnet. `NetworkHost` documents the purpose of each address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) subnet: Ipv4Net,
    pub(super) gateway: Ipv4Addr,
    pub(super) bridge: Ipv4Addr,
    pub(super) resolver: Ipv4Addr,
    pub(super) routes_probe: Ipv4Addr,
    pub(super) tunnel_probe: Ipv4Addr,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Peer {
    pub(super) id: String,
    pub(super) host: Host,
    pub(super) address: Ipv4Addr,
    pub(super) interface_mtu: u32,
    pub(super) wireguard_key: String,
    pub(super) transport: Transport,
    pub(super) mtu: u32,
    pub(super) is_probed: bool,
}

impl Topology {
    pub(super) fn from_view(view: &NetworkView) -> Self {
        let peer = |peer: &agent::Peer| Peer {
            id: peer.container_instance_id.clone(),
            host: peer.host.unwrap_or_default().into(),
            address: peer.address.into(),
            interface_mtu: peer.interface_mtu,
            wireguard_key: peer.wireguard_key.clone(),
            transport: peer.transport(),
            mtu: peer.mtu,
            is_probed: !peer.unprobed,
        };
        Self {
            own: view.own.unwrap_or_default().into(),
            peers: view.peers.iter().map(peer).collect(),
            tunnel: view.tunnel(),
            tunnel_port: u16::try_from(view.tunnel_port).unwrap_or_default(),
            checksum_offload: view.checksum_offload,
            probes_routes: view.probes_routes,
            probe_interval: Duration::from_secs(view.probe_interval_seconds.max(1)),
        }
    }

    /// Returns the tunnel's per-packet overhead in bytes. An upper bound, because WireGuard adds padding.
    pub(super) fn overhead(&self) -> u32 {
        if self.tunnel == Transport::Wireguard {
            80
        } else {
            50
        }
    }
}

impl From<NetworkHost> for Host {
    fn from(host: NetworkHost) -> Self {
        Self {
            subnet: network(host.subnet.unwrap_or_default()),
            gateway: host.gateway.into(),
            bridge: host.bridge.into(),
            resolver: host.resolver.into(),
            routes_probe: host.routes_probe.into(),
            tunnel_probe: host.tunnel_probe.into(),
        }
    }
}

pub(super) fn network(cidr: Cidr) -> Ipv4Net {
    Ipv4Net::new_assert(cidr.address.into(), cidr.prefix_length.min(32) as u8).trunc()
}

pub(super) fn cidr(network: Ipv4Net) -> Cidr {
    Cidr {
        address: network.addr().into(),
        prefix_length: network.prefix_len().into(),
    }
}
