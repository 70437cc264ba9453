//! Builds each agent's view of the task network from a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use ipnet::Ipv4Net;
use roadstead_core::ClusterState;
use roadstead_core::deployment::waits;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::network::{Member, forwards, links};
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
    forwards: Vec<agent::Forward>,
    observed: BTreeMap<&'a ContainerInstanceId, Vec<agent::ObservedTraffic>>,
    networks: super::named::NamedNetworks<'a>,
    translations: Translations<'a>,
    by_address: BTreeMap<&'a str, Vec<Member<'a>>>,
    peer_digests: BTreeMap<&'a ContainerInstanceId, DefaultHasher>,
}

impl<'a> Views<'a> {
    pub(crate) fn from_state(state: &'a ClusterState, silent: &'a BTreeSet<NodeId>) -> Self {
        let mut by_address = BTreeMap::<_, Vec<_>>::new();
        for member in state.members() {
            by_address
                .entry(member.instance.address.as_str())
                .or_default()
                .push(member);
        }
        Self {
            by_address,
            peer_digests: peer_digests(state),
            state,
            groups: SecurityGroups::from_state(state),
            names: names::of(state),
            forwards: forwards(state),
            observed: observed(state),
            networks: super::named::NamedNetworks::from_state(state),
            translations: Translations::from_state(state, silent),
        }
    }

    /// Returns a number that changes whenever a host's [`peers`] do.
    pub(crate) fn peer_digest(&self, host: &Member) -> u64 {
        self.peer_digests[&host.instance.id].finish()
    }

    /// Returns a view without its [`peers`] and fixed names, which are long and rarely change.
    pub(crate) fn for_host(&self, host: &Member) -> NetworkView {
        let state = self.state;
        let settings = state.network.settings;
        let (tunnel, port) = settings.tunnel();
        let beside = self.by_address[host.instance.address.as_str()]
            .iter()
            .filter(|other| other.subnet != host.subnet && other.shares_host_with(host));
        let (tasks, security_groups) = self.groups.for_host(state, host);
        let mut names = Names {
            search_domain: names::zone(&host.instance.cluster),
            ..self.names.clone()
        };
        let (scopes, virtual_addresses) = self.networks.for_host(state, host);
        names.aliases.extend(scopes);
        NetworkView {
            control_plane_id: state.identity.control_plane_id.clone(),
            issued_at: 0,
            own: Some(addresses(host.subnet)),
            peers: Vec::new(),
            keeps_peers: false,
            fixed_names: BTreeMap::new(),
            keeps_fixed_names: false,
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
            host_ports: Some(self.groups.host_ports(state, host)),
            names: Some(names),
            fenced: fenced(state),
            virtual_addresses,
            forwards: self.forwards.clone(),
            observed: self
                .observed
                .get(&host.instance.id)
                .map_or_else(Vec::new, Vec::clone),
        }
    }
}

fn forwards(state: &ClusterState) -> Vec<agent::Forward> {
    let numbers =
        |addresses: Vec<std::net::Ipv4Addr>| addresses.into_iter().map(u32::from).collect();
    let all = state
        .services_with_tasks()
        .filter_map(|service| forwards::of_service(state, service));
    Vec::from_iter(all.map(|forward| agent::Forward {
        addresses: numbers(forward.addresses),
        targets: numbers(forward.targets),
        exempt_clients: numbers(forward.exempt_clients),
    }))
}

fn observed(state: &ClusterState) -> BTreeMap<&ContainerInstanceId, Vec<agent::ObservedTraffic>> {
    let mut by_host = BTreeMap::<_, Vec<_>>::new();
    for (service, task) in waits::observed_tasks(state)
        .into_iter()
        .filter(|(_, task)| task.assigned_address.is_some())
    {
        let deployment = service.primary().id;
        by_host
            .entry(&task.container_instance)
            .or_default()
            .push(agent::ObservedTraffic {
                task_id: task.id.to_string(),
                deployment: deployment.to_string(),
                is_control: task
                    .service
                    .as_ref()
                    .is_some_and(|of| of.deployment != deployment),
            });
    }
    by_host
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

/// Hashes everything that [`peer`] reads.
fn peer_digests(state: &ClusterState) -> BTreeMap<&ContainerInstanceId, DefaultHasher> {
    let mut shared = DefaultHasher::new();
    state.network.settings.tunnel().hash(&mut shared);
    for Member {
        instance,
        subnet,
        facts,
        tunnel_only,
    } in state.members()
    {
        (&instance.id, &instance.address, &instance.network_namespace).hash(&mut shared);
        (
            subnet.0,
            tunnel_only,
            &facts.networks,
            facts.mtu,
            &facts.wireguard_key,
        )
            .hash(&mut shared);
    }
    let mut digests = BTreeMap::new();
    digests.extend(state.network.hosts.keys().map(|id| (id, shared.clone())));
    for entry @ ((one, other), _) in &state.network.links {
        for host in [one, other] {
            digests.entry(host).and_modify(|digest| entry.hash(digest));
        }
    }
    digests
}

pub(super) fn peers(state: &ClusterState, host: &ContainerInstanceId) -> Vec<Peer> {
    let host = state.member(host);
    Vec::from_iter(
        state
            .members()
            .filter_map(|other| peer(state, host.as_ref()?, &other)),
    )
}

fn peer(state: &ClusterState, host: &Member, other: &Member) -> Option<Peer> {
    let address = other.address().filter(|_| host.can_link_with(other))?;
    let (transport, mtu) = match state.link(host, other) {
        Some(Link::Up { transport: by, mtu }) => (transport(by), mtu),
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
        unprobed: !host.probes(other),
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
