//! Serves `ctl network`: the task network's settings, its hosts and their links.

use roadstead_core::network::Member;
use roadstead_core::state::network::{Link, Mode, NetworkChange, NetworkSettings};
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console::{
    self, DescribeNetworkRequest, DescribeNetworkResponse, NetworkLink, NetworkMember,
};

use crate::api::{Api, operations};
use crate::blocking::blocking;
use crate::error::ApiError;
use crate::network;

operations! {
    [grpc(console::network_rpc)] {
        DescribeNetwork: describe_network, read(InAnyCluster(Viewer));
        ConfigureNetwork: configure_network, write(Global(Admin));
    }
}

const AUTO: &str = "auto";

async fn describe_network(
    api: &Api,
    _request: DescribeNetworkRequest,
) -> Result<DescribeNetworkResponse, ApiError> {
    let state = api.read().await?;
    Ok(blocking(move || describe(&state)).await)
}

async fn configure_network(
    api: &Api,
    request: console::NetworkSettings,
) -> Result<DescribeNetworkResponse, ApiError> {
    let given = request;
    let state = api.change(|state| {
        let before = state.network.settings;
        Ok(Command::ChangeNetwork(NetworkChange::Configure {
            before,
            after: changed(before, &given)?,
        }))
    });
    let state = state.await?;
    Ok(blocking(move || describe(&state)).await)
}

fn changed(
    before: NetworkSettings,
    given: &console::NetworkSettings,
) -> Result<NetworkSettings, Rejection> {
    let port = |given: Option<u32>, before: u16| {
        let port = u16::try_from(given.unwrap_or(before.into()))
            .ok()
            .filter(|port| *port > 0);
        port.ok_or_else(|| Rejection::invalid("A port must be 1 to 65535."))
    };
    let mode = given.mode.as_deref().unwrap_or(name(before.mode));
    let mode = [Mode::Auto, Mode::Vxlan, Mode::WireGuard]
        .into_iter()
        .find(|candidate| name(*candidate).eq_ignore_ascii_case(mode));
    Ok(NetworkSettings {
        mode: mode
            .ok_or_else(|| Rejection::invalid("The mode must be auto, vxlan or wireguard."))?,
        range: match given.range.as_deref().map(str::trim) {
            None => before.range,
            Some(text) if text.eq_ignore_ascii_case(AUTO) => None,
            Some(text) => Some(text.parse().map_err(|_| {
                Rejection::invalid(
                    "The range must be an IPv4 network such as 10.208.0.0/14, or auto.",
                )
            })?),
        },
        vxlan_port: port(given.vxlan_port, before.vxlan_port)?,
        wireguard_port: port(given.wireguard_port, before.wireguard_port)?,
        checksum_offload: given.checksum_offload.unwrap_or(before.checksum_offload),
    })
}

fn name(mode: Mode) -> &'static str {
    match mode {
        Mode::Auto => AUTO,
        Mode::Vxlan => "vxlan",
        Mode::WireGuard => "wireguard",
    }
}

fn describe(state: &ClusterState) -> DescribeNetworkResponse {
    let settings = state.network.settings;
    let mut members: Vec<Member> = state.members().collect();
    members.sort_by_key(|host| host.subnet.0);
    let host = |host: &Member| NetworkMember {
        container_instance_id: Some(host.instance.id.to_string()),
        host_name: Some(host.instance.host_name.clone()),
        address: Some(host.instance.address.clone()),
        subnet: Some(host.subnet.to_string()),
        resolver: Some(host.subnet.resolver().to_string()),
        unprobed_links: Some(
            members
                .iter()
                .map(|other| u32::from(!host.probes(other)))
                .sum(),
        )
        .filter(|count| *count > 0),
        links: members
            .iter()
            .filter(|other| host.probes(other) && !other.shares_host_with(host))
            .map(|other| link(state, host, other))
            .collect(),
    };
    DescribeNetworkResponse {
        settings: Some(console::NetworkSettings {
            mode: Some(name(settings.mode).to_owned()),
            range: Some(
                settings
                    .range
                    .map_or_else(|| AUTO.to_owned(), |range| range.to_string()),
            ),
            vxlan_port: Some(settings.vxlan_port.into()),
            wireguard_port: Some(settings.wireguard_port.into()),
            checksum_offload: Some(settings.checksum_offload),
        }),
        hosts: members.iter().map(host).collect(),
        problems: network::problems(state),
    }
}

fn link(state: &ClusterState, host: &Member, other: &Member) -> NetworkLink {
    let (state, mtu) = match state.link(host, other) {
        Some(Link::Up { transport, mtu }) => (transport.to_string(), Some(mtu)),
        None if host.can_link_with(other) => ("probing".to_owned(), None),
        Some(Link::Down { .. }) | None => ("down".to_owned(), None),
    };
    NetworkLink {
        container_instance_id: Some(other.instance.id.to_string()),
        state: Some(state),
        mtu,
    }
}
