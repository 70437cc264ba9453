//! Implements security groups as nftables chains and sets.
//!
//! Every packet is checked against its connection's client and server, regardless of the packet's direction. Replies
//! are therefore allowed, and deleting a rule cuts off the connections that it allowed. Adding or removing a task only
//! changes set elements.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use roadstead_client::proto::agent::security_group_rule::Peer;
use roadstead_client::proto::agent::{NetworkView, SecurityGroupRule};

use super::interfaces::hash;
use super::topology::{Host, network};
use crate::network::firewall::Table;
use crate::subnet::Subnet;

const CLIENT: &str = "ct original ip saddr";
/// The server's address after NAT.
const SERVER: &str = "ct reply ip saddr";
const ICMP: u32 = 1;
const TCP: u32 = 6;
const UDP: u32 = 17;

/// Adds the `security_groups` chain and its dependencies.
pub(super) fn add(table: &mut Table, view: &NetworkView, own: Host, bridge: Subnet) {
    let Host {
        subnet,
        gateway,
        resolver,
        ..
    } = own;
    let checks = format!(
        "ct state related accept
        ct state invalid,untracked drop
        ct direction reply meta l4proto icmp accept
        {SERVER} {resolver} accept
        {CLIENT} {subnet} {CLIENT} != {gateway} jump check_egress
        ct status dnat jump published_ports
        {SERVER} {subnet} {SERVER} != {gateway} jump check_ingress"
    );
    table.chain("security_groups", "", &checks);
    table.chain(
        "refuse",
        "",
        "ct state established meta l4proto tcp counter reject with tcp reset\n counter drop",
    );

    for (id, group) in &view.security_groups {
        let members = group.members.iter().copied().map(Ipv4Addr::from_bits);
        let loopback = group
            .members
            .contains(&gateway.to_bits())
            .then_some(Ipv4Addr::LOCALHOST);
        table.set(&members_of(id), "type ipv4_addr;", members.chain(loopback));
    }
    add_vpcs(table, view);
    add_published_ports(table, view);
    let combinations: BTreeSet<_> = view
        .tasks
        .iter()
        .map(|task| (&task.vpc, &task.security_groups))
        .collect();
    for (direction, egress, task, other) in [
        ("egress", true, CLIENT, SERVER),
        ("ingress", false, SERVER, CLIENT),
    ] {
        let chain = |vpc: &str, groups: &[String]| {
            format!("{direction}_{:016x}", hash(&(groups.join(" ") + vpc)))
        };
        let verdicts = view.tasks.iter().map(|task| {
            (
                Ipv4Addr::from_bits(task.address).to_string(),
                format!("goto {}", chain(&task.vpc, &task.security_groups)),
            )
        });
        table.map(
            &format!("tasks_{direction}"),
            "type ipv4_addr : verdict;",
            verdicts,
        );
        // A client can still have the address of a task that has just exited. Without an answer, it would wait for two minutes.
        let without_task = if egress {
            ""
        } else {
            "meta l4proto tcp reject with tcp reset"
        };
        table.chain(
            &format!("check_{direction}"),
            "",
            &format!("{task} vmap @tasks_{direction}\n {without_task}\n goto refuse"),
        );
        for (vpc, groups) in &combinations {
            let isolation = view.vpcs.contains_key(*vpc).then(|| {
                format!(
                    "{other} @vpc_tasks {other} != @{} goto refuse\n",
                    members_of(vpc)
                )
            });
            let rules = groups
                .iter()
                .filter_map(|id| view.security_groups.get(id))
                .flat_map(|group| &group.rules);
            let lines = rules.filter(|rule| rule.egress == egress).flat_map(|rule| {
                let peers = peers(rule, view, own, bridge).into_iter();
                peers.map(move |peer| format!("{} {other} {peer} return\n", traffic(rule)))
            });
            table.chain(
                &chain(vpc, groups),
                "",
                &(isolation.into_iter().chain(lines).collect::<String>() + "goto refuse"),
            );
        }
    }
}

/// Admits every client to the host ports that tasks publish. A port with an address is closed on the host's other addresses.
fn add_published_ports(table: &mut Table, view: &NetworkView) {
    let (mut admissions, mut refusals) = (Vec::new(), Vec::new());
    for task in &view.tasks {
        for published in task
            .published_ports
            .iter()
            .filter(|published| !published.container_ports.is_empty())
        {
            let ports =
                Vec::from_iter(published.container_ports.iter().map(u32::to_string)).join(", ");
            let protocol = if published.udp { UDP } else { TCP };
            let connection = format!(
                "{SERVER} {} meta l4proto {protocol} ct reply proto-src {{ {ports} }}",
                Ipv4Addr::from_bits(task.address)
            );
            let verdict = if published.guarded {
                "return"
            } else {
                "accept"
            };
            match published.host_address.map(Ipv4Addr::from_bits) {
                None => admissions.push(format!("{connection} {verdict}")),
                Some(address) => {
                    admissions.push(format!(
                        "{connection} ct original ip daddr {address} {verdict}"
                    ));
                    refusals.push(format!("{connection} {CLIENT} != @subnets goto refuse"));
                }
            }
        }
    }
    table.chain(
        "published_ports",
        "",
        &[admissions, refusals].concat().join("\n"),
    );
}

/// Adds a set of the tasks in each VPC and its peers, and one of all of them.
fn add_vpcs(table: &mut Table, view: &NetworkView) {
    for (id, vpc) in &view.vpcs {
        table.set(
            &members_of(id),
            "type ipv4_addr;",
            vpc.tasks.iter().copied().map(Ipv4Addr::from_bits),
        );
    }
    let all = BTreeSet::from_iter(view.vpcs.values().flat_map(|vpc| &vpc.tasks));
    table.set(
        "vpc_tasks",
        "type ipv4_addr;",
        all.into_iter().copied().map(Ipv4Addr::from_bits),
    );
}

fn members_of(group: &str) -> String {
    format!("members_{:016x}", hash(group))
}

/// Returns the addresses that a rule matches. Containers on the local bridge are checked before SNAT to their shared
/// address.
fn peers(rule: &SecurityGroupRule, view: &NetworkView, own: Host, bridge: Subnet) -> Vec<String> {
    let (peer, has_bridge) = match &rule.peer {
        Some(Peer::Range(range)) => (
            network(*range).to_string(),
            range.prefix_length > 0 && network(*range).contains(&own.bridge),
        ),
        Some(Peer::Group(id)) => match view.security_groups.get(id) {
            Some(group) => (
                format!("@{}", members_of(id)),
                group.members.contains(&own.bridge.to_bits()),
            ),
            None => return Vec::new(),
        },
        None => return Vec::new(),
    };
    [peer]
        .into_iter()
        .chain(has_bridge.then(|| bridge.to_string()))
        .collect()
}

fn traffic(rule: &SecurityGroupRule) -> String {
    match (rule.protocol, rule.from, rule.to) {
        (None, ..) => String::new(),
        (Some(ICMP), Some(kind), Some(code)) => format!("icmp type {kind} icmp code {code}"),
        (Some(ICMP), Some(kind), None) => format!("icmp type {kind}"),
        (Some(protocol @ (TCP | UDP)), Some(from), Some(to)) => {
            let ports = if from == to {
                from.to_string()
            } else {
                format!("{from}-{to}")
            };
            format!("meta l4proto {protocol} ct reply proto-src {ports}")
        }
        (Some(protocol), ..) => format!("meta l4proto {protocol}"),
    }
}
