//! Limits the dynamic host ports to the cluster's own hosts, load balancers and tasks, except for the ports that the view lists as open.
//!
//! The host's own connections do not pass the forward hook, so they are always admitted.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use roadstead_client::proto::agent::security_group_rule::Peer;
use roadstead_client::proto::agent::{HostPortAccess, SecurityGroupRule};

use super::topology::network;
use crate::network::firewall::Table;

/// The port that the client connected to, before translation.
const HOST_PORT: &str = "ct original proto-dst";

/// `interfaces` lead to this agent's containers. Ports that Docker publishes in the same range are left alone.
pub(super) fn add(
    table: &mut Table,
    access: &HostPortAccess,
    interfaces: [&str; 2],
    dynamic_ports: &RangeInclusive<u16>,
) {
    let clients = access.clients.iter().copied().map(Ipv4Addr::from_bits);
    table.set("clients", "type ipv4_addr;", clients);
    table.set(
        "open_tcp_ports",
        "type inet_service;",
        access.open_tcp_ports.iter(),
    );
    table.set(
        "open_udp_ports",
        "type inet_service;",
        access.open_udp_ports.iter(),
    );

    let mut checks = vec![
        "ip saddr @subnets accept".to_owned(),
        "ip saddr @clients accept".to_owned(),
    ];
    checks.extend(interfaces.map(|name| format!(r#"iifname "{name}" accept"#)));
    checks.extend(access.rules.iter().filter_map(admission));
    let (first, last) = (dynamic_ports.start(), dynamic_ports.end());
    for protocol in ["tcp", "udp"] {
        let port = format!("meta l4proto {protocol} {HOST_PORT}");
        checks.push(format!("{port} @open_{protocol}_ports accept"));
        checks.push(format!(
            "{port} >= {first} {HOST_PORT} <= {last} counter drop"
        ));
    }
    table.chain("check_host_port", "", &checks.join("\n"));

    let new_connections = interfaces.map(|name| {
        format!(r#"ct state new ct status dnat oifname "{name}" goto check_host_port"#)
    });
    table.chain(
        "host_ports",
        "type filter hook forward priority filter - 3;",
        &new_connections.join("\n"),
    );
}

fn admission(rule: &SecurityGroupRule) -> Option<String> {
    const TCP: u32 = 6;
    const UDP: u32 = 17;
    let Some(Peer::Range(range)) = rule.peer else {
        return None;
    };
    let ports = match (rule.protocol, rule.from.zip(rule.to)) {
        (None, _) => String::new(),
        (Some(protocol @ (TCP | UDP)), None) => format!("meta l4proto {protocol}"),
        (Some(protocol @ (TCP | UDP)), Some((from, to))) => {
            format!("meta l4proto {protocol} {HOST_PORT} >= {from} {HOST_PORT} <= {to}")
        }
        (Some(_), _) => return None,
    };
    Some(format!("ip saddr {} {ports} accept", network(range)))
}
