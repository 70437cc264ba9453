//! Builds the nftables table for a view: source address validation, NAT and security group enforcement.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use roadstead_client::proto::agent::{NetworkView, Transport};

use super::topology::{Host, Topology, network};
use super::{Interfaces, host_ports, probes, security_groups, vxlan};
use crate::network::firewall::Table;
use crate::subnet::Subnet;

pub(super) fn table(
    view: &NetworkView,
    topology: &Topology,
    interfaces: &Interfaces,
    bridge: &str,
    bridge_subnet: Subnet,
    dynamic_ports: &RangeInclusive<u16>,
) -> Table {
    let mut table = Table::default();
    let peers = topology.peers.iter();
    let subnets = peers
        .clone()
        .map(|peer| peer.host.subnet)
        .chain([topology.own.subnet]);
    let subnets = subnets.chain(view.neighbouring_subnets.iter().copied().map(network));
    table.set("subnets", "type ipv4_addr; flags interval;", subnets);
    table.set("peers", "type ipv4_addr;", peers.map(|peer| peer.address));

    let tasks = interfaces.of_tasks();
    filter(&mut table, topology, &tasks, bridge);
    translate(
        &mut table,
        view,
        topology.own,
        &tasks,
        bridge,
        bridge_subnet,
    );
    super::virtual_addresses::add(&mut table, view);
    fence(&mut table, &view.fenced);
    security_groups::add(&mut table, view, topology.own, bridge_subnet);
    if let Some(access) = &view.host_ports {
        host_ports::add(&mut table, access, [&tasks, bridge], dynamic_ports);
    }
    table
}

/// Resets existing connections too, so that their clients reconnect to the new task.
fn fence(table: &mut Table, endpoints: &[roadstead_client::proto::agent::FencedEndpoint]) {
    let rules = String::from_iter(endpoints.iter().map(|endpoint| {
        let address = Ipv4Addr::from_bits(endpoint.address);
        let port = endpoint.port.map_or_else(String::new, |port| format!("th dport {port}"));
        format!("ip daddr {address} meta l4proto tcp {port} reject with tcp reset\nip daddr {address} meta l4proto udp {port} drop\n")
    }));
    if !rules.is_empty() {
        table.chain(
            "fenced",
            "type filter hook forward priority filter - 3;",
            &rules,
        );
        table.chain(
            "fenced_for_host",
            "type filter hook output priority filter - 3;",
            &rules,
        );
    }
}

fn filter(table: &mut Table, topology: &Topology, tasks: &str, bridge: &str) {
    let Host {
        subnet,
        resolver,
        routes_probe,
        tunnel_probe,
        ..
    } = topology.own;
    let (port, identifier, probe_port) = (
        topology.tunnel_port,
        vxlan::NETWORK_IDENTIFIER,
        probes::PORT,
    );
    let mut sources = format!(
        r#"iifname "{tasks}" ip daddr 127.0.0.0/8 drop
        # A packet must come from where its answer would go.
        iifname "{tasks}" fib saddr . iif oif missing drop
        iifname "{bridge}" ip daddr @subnets fib saddr . iif oif missing drop
        iifname "{bridge}" fib daddr type local fib saddr . iif oif missing drop
        iifname "{bridge}" ip saddr @peers drop
        iifname != "{tasks}" iif != lo ip saddr @subnets fib saddr . iif oif missing drop
        "#
    );
    if topology.tunnel == Transport::Vxlan {
        // VXLAN is unauthenticated and accepts any sender, including a container masqueraded as its host.
        sources += &format!("udp dport {port} @th,96,24 {identifier} ip saddr != @peers drop");
    }
    table.chain(
        "sources",
        "type filter hook prerouting priority raw;",
        &sources,
    );
    let forwarded = format!(
        r#"ip daddr @subnets tcp flags & syn == syn tcp option maxseg size set rt mtu
        ip daddr {resolver} iifname != "{tasks}" iifname != "{bridge}" drop
        ip saddr @subnets ip daddr {routes_probe}-{tunnel_probe} udp dport {probe_port} accept
        ip saddr {routes_probe}-{tunnel_probe} accept
        ct state new jump without_tasks
        iifname "{tasks}" goto security_groups
        ip daddr {subnet} goto security_groups"#
    );
    table.chain(
        "forwarded",
        "type filter hook forward priority filter - 2;",
        &forwarded,
    );
    let endpoint = crate::network::TASK_ENDPOINT;
    let to_host = format!(
        r#"iifname != "{tasks}" accept
        ct original ip daddr != {endpoint} goto security_groups
        ct state invalid,untracked drop"#
    );
    table.chain(
        "to_host",
        "type filter hook input priority filter - 2;",
        &to_host,
    );
    let from_host =
        format!("ip daddr {subnet} ct original ip daddr != {endpoint} goto security_groups");
    table.chain(
        "from_host",
        "type filter hook output priority filter - 2;",
        &from_host,
    );
}

fn translate(
    table: &mut Table,
    view: &NetworkView,
    own: Host,
    tasks: &str,
    bridge: &str,
    bridge_subnet: Subnet,
) {
    for (name, udp) in [("tcp_translations", false), ("udp_translations", true)] {
        let end = |address, port| format!("{} . {port}", Ipv4Addr::from_bits(address));
        let translations = view
            .translations
            .iter()
            .filter(|translation| translation.udp == udp);
        let pairs = translations.map(|translation| {
            (
                end(translation.address, translation.port),
                end(translation.to_address, translation.to_port),
            )
        });
        table.map(
            name,
            "type ipv4_addr . inet_service : ipv4_addr . inet_service;",
            pairs,
        );
    }
    let addresses = view
        .tasks
        .iter()
        .map(|task| Ipv4Addr::from_bits(task.address));
    table.set(
        "hairpins",
        "type ipv4_addr . ipv4_addr;",
        addresses.map(|address| format!("{address} . {address}")),
    );

    let translations = "dnat ip to ip daddr . tcp dport map @tcp_translations
        dnat ip to ip daddr . udp dport map @udp_translations";
    let (endpoint, agent, port) = (
        crate::network::TASK_ENDPOINT,
        bridge_subnet.gateway(),
        crate::network::TASK_ENDPOINT_PORT,
    );
    let of_containers = format!(
        r#"iifname != "{tasks}" iifname != "{bridge}" accept
        ip daddr {endpoint} tcp dport 80 dnat to {agent}:{port}
        jump to_services
        {translations}"#
    );
    table.chain(
        "of_containers",
        "type nat hook prerouting priority dstnat - 1;",
        &of_containers,
    );
    table.chain(
        "of_host",
        "type nat hook output priority -101;",
        translations,
    );

    let Host {
        subnet,
        gateway,
        bridge: of_bridge,
        ..
    } = own;
    let leaving = format!(
        r#"oif lo accept
        ip saddr . ip daddr @hairpins snat to {gateway}
        # Within the task network a task keeps its address. The host and its bridge have one each.
        ip saddr {subnet} ip daddr != @subnets oifname != "{bridge}" masquerade
        ip daddr @subnets fib saddr type local snat to {gateway}
        ip daddr @subnets ip saddr {bridge_subnet} snat to {of_bridge}"#
    );
    table.chain(
        "leaving",
        "type nat hook postrouting priority srcnat - 1;",
        &leaving,
    );
}
