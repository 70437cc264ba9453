//! Builds each agent's view of the task network from a snapshot.

use std::collections::BTreeSet;

use ipnet::Ipv4Net;
use roadstead_core::ClusterState;
use roadstead_core::id::NodeId;
use roadstead_core::network::{Member, links};
use roadstead_core::state::network::{Link, Mode, Subnet, Transport};
use roadstead_proto::agent::{self, Cidr, Names, NetworkHost, NetworkView, Peer};

use super::names;
use super::security_groups::SecurityGroups;
use super::translations::Translations;

/// Data shared by all hosts' views.
pub(crate) struct Views<'a> {
    state: &'a ClusterState,
    groups: SecurityGroups,
    names: Names,
    networks: super::named::NamedNetworks<'a>,
    translations: Translations<'a>,
}

impl<'a> Views<'a> {
    pub(crate) fn from_state(state: &'a ClusterState, silent: &'a BTreeSet<NodeId>) -> Self {
        Self {
            state,
            groups: SecurityGroups::from_state(state),
            names: names::of(state),
            networks: super::named::NamedNetworks::from_state(state),
            translations: Translations::from_state(state, silent),
        }
    }

    pub(crate) fn for_host(&self, host: &Member) -> NetworkView {
        let state = self.state;
        let settings = state.network.settings;
        let (tunnel, port) = settings.tunnel();
        let beside = state
            .members()
            .filter(|other| other.subnet != host.subnet && other.shares_host_with(host));
        let (tasks, security_groups) = self.groups.for_host(state, host);
        let mut names = names::for_host(self.names.clone(), state, host);
        let (scopes, virtual_addresses) = self.networks.for_host(state, host);
        names.aliases.extend(scopes);
        NetworkView {
            control_plane_id: state.identity.control_plane_id.clone(),
            issued_at: 0,
            own: Some(addresses(host.subnet)),
            peers: state
                .members()
                .filter_map(|other| peer(state, host, &other))
                .collect(),
            neighbouring_subnets: beside.map(|other| cidr(other.subnet.0)).collect(),
            tunnel: transport(tunnel).into(),
            tunnel_port: port.into(),
            checksum_offload: settings.checksum_offload,
            probes_routes: settings.mode == Mode::Auto,
            probe_interval_seconds: links::probe_interval(state).as_secs(),
            translations: self.translations.for_host(host),
            tasks,
            security_groups,
            vpcs: self.groups.vpcs(),
            host_ports: self.groups.host_ports(state, host),
            names: Some(names),
            fenced: fenced(state),
            virtual_addresses,
        }
    }
}

fn fenced(state: &ClusterState) -> Vec<agent::FencedEndpoint> {
    let mut endpoints = Vec::new();
    for fence in state.storage.fences.values() {
        // Another host can get the subnet of a deregistered one.
        endpoints.extend(
            fence
                .address
                .filter(|_| state.member(&fence.host).is_some())
                .map(|address| agent::FencedEndpoint {
                    address: address.into(),
                    port: None,
                }),
        );
        let Some(host) = state.container_instances.get(&fence.host) else {
            continue;
        };
        let is_reused = state.container_instances.values().any(|other| {
            other.id != host.id && other.agent_connected && other.address == host.address
        });
        if !is_reused && let Ok(address) = host.address.parse::<std::net::Ipv4Addr>() {
            endpoints.extend(fence.host_ports.iter().map(|port| agent::FencedEndpoint {
                address: address.into(),
                port: Some((*port).into()),
            }));
        }
    }
    endpoints
}

fn peer(state: &ClusterState, host: &Member, other: &Member) -> Option<Peer> {
    let address = other.address().filter(|_| host.can_link_with(other))?;
    let (transport, mtu) = match state.link(host, other) {
        Some(Link::Up { transport: by, mtu }) => (transport(*by), *mtu),
        // This mode has no fallback, so use WireGuard regardless of the probe results.
        _ if state.network.settings.mode == Mode::WireGuard => (agent::Transport::Wireguard, 0),
        Some(Link::Down { .. }) | None => (agent::Transport::None, 0),
    };
    Some(Peer {
        container_instance_id: other.instance.id.to_string(),
        host: Some(addresses(other.subnet)),
        address: address.into(),
        interface_mtu: host.facts.mtu.min(other.facts.mtu),
        wireguard_key: other.facts.wireguard_key.clone().unwrap_or_default(),
        transport: transport.into(),
        mtu,
    })
}

fn addresses(subnet: Subnet) -> NetworkHost {
    let [routes_probe, tunnel_probe] = subnet.probes().map(u32::from);
    NetworkHost {
        subnet: Some(cidr(subnet.0)),
        gateway: subnet.gateway().into(),
        bridge: subnet.bridge().into(),
        resolver: subnet.resolver().into(),
        routes_probe,
        tunnel_probe,
    }
}

fn transport(transport: Transport) -> agent::Transport {
    match transport {
        Transport::Routes => agent::Transport::Routes,
        Transport::Vxlan => agent::Transport::Vxlan,
        Transport::WireGuard => agent::Transport::Wireguard,
    }
}

pub(crate) fn cidr(network: Ipv4Net) -> Cidr {
    Cidr {
        address: network.network().into(),
        prefix_length: network.prefix_len().into(),
    }
}
