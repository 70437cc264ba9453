//! Generates `nft` scripts.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::Ipv4Addr;

use super::ruleset::{Chain, DIRECTIONS, Rule};
use crate::network::{TASK_ENDPOINT, TASK_ENDPOINT_PORT};
use crate::subnet::Subnet;
use crate::task::{Binding, Protocol};

/// Maps each host port to a container address and port.
pub(super) type Ports = BTreeMap<(Protocol, u16), (Ipv4Addr, u16)>;

pub(super) fn leading_to(
    address: Ipv4Addr,
    bindings: &[Binding],
) -> impl Iterator<Item = ((Protocol, u16), (Ipv4Addr, u16))> {
    bindings.iter().map(move |binding| {
        let from = (binding.protocol, binding.host_port);
        (from, (address, binding.container_port))
    })
}

/// Returns the script for the table, without ports. Chains are flushed and refilled in one transaction, so a live table
/// is replaced atomically.
pub(super) fn rules(
    table: &str,
    bridge: &str,
    subnets: &[Subnet],
    gateway: Ipv4Addr,
    published: &[Ipv4Addr],
) -> String {
    let masquerade = subnets.iter().map(|subnet| {
        format!(
            "
        ip saddr {subnet} oifname != \"{bridge}\" masquerade
        ip saddr {subnet} oifname \"{bridge}\" ct status dnat masquerade"
        )
    });
    let masquerade: String = masquerade.collect();
    let here = if published.is_empty() || published.contains(&Ipv4Addr::UNSPECIFIED) {
        "fib daddr type local".to_owned()
    } else {
        let addresses: Vec<String> = published.iter().map(ToString::to_string).collect();
        format!("ip daddr {{ {} }}", addresses.join(", "))
    };
    let translate = format!(
        "{here} dnat ip to tcp dport map @tcp_ports
        {here} dnat ip to udp dport map @udp_ports"
    );
    // The task endpoint, which tasks in host network mode also use.
    let endpoint =
        format!("ip daddr {TASK_ENDPOINT} tcp dport 80 dnat to {gateway}:{TASK_ENDPOINT_PORT}");
    format!(
        "add table ip {table}
add map ip {table} tcp_ports {{ type inet_service : ipv4_addr . inet_service; }}
add map ip {table} udp_ports {{ type inet_service : ipv4_addr . inet_service; }}
flush map ip {table} tcp_ports
flush map ip {table} udp_ports
add chain ip {table} guard {{ type filter hook prerouting priority raw; }}
add chain ip {table} incoming {{ type nat hook prerouting priority dstnat; }}
add chain ip {table} local {{ type nat hook output priority -100; }}
add chain ip {table} leaving {{ type nat hook postrouting priority srcnat; }}
flush chain ip {table} guard
flush chain ip {table} incoming
flush chain ip {table} local
flush chain ip {table} leaving
table ip {table} {{
    chain guard {{
        iifname \"{bridge}\" ip daddr 127.0.0.0/8 drop
    }}
    chain incoming {{
        iifname \"{bridge}\" {endpoint}
        {translate}
    }}
    chain local {{
        {endpoint}
        {translate}
    }}
    chain leaving {{
        ip saddr 127.0.0.0/8 oifname \"{bridge}\" masquerade{masquerade}
    }}
}}
"
    )
}

/// Forwards containers' DNS queries for the bridge's address to a server on loopback. The source is rewritten to
/// 127.0.0.1, because most such servers only answer local clients.
pub(super) fn names(
    table: &str,
    bridge: &str,
    subnets: &[Subnet],
    server: Option<Ipv4Addr>,
) -> String {
    let mut script = format!(
        "add chain ip {table} asked {{ type nat hook prerouting priority -99; }}
add chain ip {table} asking {{ type nat hook input priority 100; }}
flush chain ip {table} asked
flush chain ip {table} asking
"
    );
    for (subnet, server) in subnets
        .iter()
        .flat_map(|subnet| server.map(|server| (subnet, server)))
    {
        for protocol in ["udp", "tcp"] {
            let from = format!("iifname \"{bridge}\" ip saddr {subnet}");
            let gateway = subnet.gateway();
            // Writing to a string cannot fail.
            let _ = writeln!(
                script,
                "add rule ip {table} asked {from} ip daddr {gateway} {protocol} dport 53 dnat to {server}
add rule ip {table} asking {from} ip daddr {server} {protocol} dport 53 snat to 127.0.0.1"
            );
        }
    }
    script
}

pub(super) fn opening(table: &str, ports: &Ports) -> String {
    let mut script = String::new();
    for ((protocol, from), (address, to)) in ports {
        let map = map(*protocol);
        // Writing to a string cannot fail.
        let _ = writeln!(
            script,
            "add element ip {table} {map} {{ {from} : {address} . {to} }}"
        );
    }
    script
}

/// Restricts new inbound connections to host ports, because the agent's rules in foreign chains accept all bridge
/// traffic. This chain runs before those chains, which still see the packets that it accepts. It needs two rules
/// because nft before 0.9.9 lacks `ct status ! dnat`.
///
/// The firewalld policy trusts the bridge's source addresses, so those must come from the bridge.
pub(super) fn guard(table: &str, bridge: &str, tasks: &str, subnets: &[Subnet]) -> String {
    let spoofed = subnets.iter().map(|subnet| {
        format!("add rule ip {table} forwarded iifname != \"{bridge}\" ip saddr {subnet} fib saddr . iif oif missing drop\n")
    });
    let spoofed: String = spoofed.collect();
    format!(
        "add chain ip {table} forwarded {{ type filter hook forward priority filter - 1; }}
flush chain ip {table} forwarded
add rule ip {table} forwarded ct status dnat accept comment \"{table}\"
add rule ip {table} forwarded iifname != \"{bridge}\" iifname != \"{tasks}\" oifname \"{bridge}\" ct state new drop comment \"{table}\"
{spoofed}"
    )
}

/// Inserts rules that accept bridge traffic at the top of a foreign chain.
pub(super) fn passage(table: &str, bridge: &str, chain: &Chain) -> String {
    DIRECTIONS
        .map(|way| format!("insert rule {chain} {way} \"{bridge}\" accept comment \"{table}\"\n"))
        .concat()
}

pub(super) fn deletion(rule: &Rule) -> String {
    let Rule {
        family,
        table,
        chain,
        handle,
        ..
    } = rule;
    format!("delete rule {family} {table} {chain} handle {handle}\n")
}

pub(super) fn map(protocol: Protocol) -> &'static str {
    match protocol {
        Protocol::Tcp => "tcp_ports",
        Protocol::Udp => "udp_ports",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_subnet_of_the_bridge_reaches_the_world() {
        let subnets = ["10.213.0.0/16", "10.220.0.0/16"].map(|subnet| subnet.parse().unwrap());
        let rules = rules("x", "dev0", &subnets, Ipv4Addr::new(10, 220, 0, 1), &[]);
        for subnet in subnets {
            let rule = format!("ip saddr {subnet} oifname != \"dev0\" masquerade");
            assert!(rules.contains(&rule), "{rules}");
        }
        let redirect =
            "iifname \"dev0\" ip daddr 169.254.170.2 tcp dport 80 dnat to 10.220.0.1:51679";
        assert!(rules.contains(redirect), "{rules}");
    }

    #[test]
    fn a_port_is_one_element_of_its_protocol_s_map() {
        let binding = Binding {
            protocol: Protocol::Udp,
            container_port: 53,
            host_port: 5353,
        };
        let address = Ipv4Addr::new(10, 0, 0, 2);
        let ports = leading_to(address, &[binding]).collect();
        assert_eq!(
            opening("x", &ports),
            "add element ip x udp_ports { 5353 : 10.0.0.2 . 53 }\n"
        );
    }
}
