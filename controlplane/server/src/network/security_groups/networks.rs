//! Enforces named networks with generated security groups.
//!
//! A task in `host` mode has the same address as its host and that host's load balancer. Hosts are therefore admitted only to the ports
//! that a load balancer can need. Container health checks and `ctl port-forward` connect from inside the task's network namespace.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::resources::Protocol;
use roadstead_core::state::document::project::express;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::extensions::{NetworkAccess, NetworkMembership};
use roadstead_proto::agent::security_group_rule::Peer;
use roadstead_proto::agent::{Cidr, PublishedPorts, SecurityGroupRule};

use super::SecurityGroups;
use super::in_force::{TCP, UDP};
use crate::network::named::memberships;

/// Its members are the hosts and the load balancers.
const HOSTS: &str = "network:hosts";
/// Allows every outbound connection.
const OUTBOUND: &str = "network:outbound";

impl SecurityGroups {
    /// Adds the groups of a task's networks, and returns the groups that the task is a member of.
    pub(super) fn add_networks(&mut self, state: &ClusterState, task: &Task) -> BTreeSet<String> {
        let ports = listed_ports(state, task);
        for network in networks(state, task) {
            self.rules
                .entry(rules_id(task, network, ports))
                .or_insert_with(|| network_rules(&group_id(task, network), ports));
            self.rules
                .entry(OUTBOUND.to_owned())
                .or_insert_with(|| vec![rule(true, Peer::Range(Cidr::default()))]);
        }
        for range in ports_for_hosts(state, task) {
            self.members.entry(HOSTS.to_owned()).or_insert_with(|| {
                let gateways = state.members().map(|host| host.subnet.gateway());
                self.hosts
                    .union(&self.load_balancers)
                    .copied()
                    .chain(gateways)
                    .collect()
            });
            self.rules
                .entry(range.group_id())
                .or_insert_with(|| vec![range.rule()]);
        }
        let mut groups = self.groups_of(state, task);
        groups.extend(
            networks(state, task)
                .iter()
                .map(|network| group_id(task, network)),
        );
        groups
    }

    pub(super) fn groups_of(&self, state: &ClusterState, task: &Task) -> BTreeSet<String> {
        let networks = networks(state, task);
        let has = |access| networks.iter().any(|network| network.access == access);
        let ports = listed_ports(state, task);
        let mut groups = BTreeSet::from_iter(
            networks
                .iter()
                .map(|network| rules_id(task, network, ports)),
        );
        groups.extend(ports_for_hosts(state, task).iter().map(PortRange::group_id));
        if networks.is_empty() || has(NetworkAccess::Open) {
            groups.extend(self.effective(
                self.subnets.vpc(&task.settings.subnets),
                &task.settings.security_groups,
            ));
        } else if has(NetworkAccess::Isolated) {
            groups.insert(OUTBOUND.to_owned());
        }
        groups
    }
}

/// Security groups that the user has named replace the rules of the networks.
fn networks<'a>(state: &'a ClusterState, task: &Task) -> &'a [NetworkMembership] {
    if task.settings.security_groups.is_empty() {
        memberships(state, &task.task_definition)
    } else {
        &[]
    }
}

fn group_id(task: &Task, network: &NetworkMembership) -> String {
    format!("network:{}/{}", task.cluster, network.name)
}

/// A task that lists its ports is a member of its network's group, but gets the rules of another.
fn rules_id(task: &Task, network: &NetworkMembership, ports: Option<&str>) -> String {
    let id = group_id(task, network);
    ports.map(|ports| format!("{id}:{ports}")).unwrap_or(id)
}

fn listed_ports<'a>(state: &'a ClusterState, task: &Task) -> Option<&'a str> {
    state
        .task_definitions
        .get(&task.task_definition)?
        .content
        .network_ports()
        .next()
}

fn network_rules(members: &str, ports: Option<&str>) -> Vec<SecurityGroupRule> {
    let [inbound, outbound] =
        [false, true].map(|egress| rule(egress, Peer::Group(members.to_owned())));
    let Some(ports) = ports else {
        return vec![inbound, outbound];
    };

    let ports = ports
        .split(',')
        .filter_map(|port| port.trim().parse::<u16>().ok());
    let admitted = ports.map(|port| SecurityGroupRule {
        protocol: Some(TCP),
        from: Some(port.into()),
        to: Some(port.into()),
        ..inbound.clone()
    });
    admitted.chain([outbound]).collect()
}

fn rule(egress: bool, peer: Peer) -> SecurityGroupRule {
    SecurityGroupRule {
        egress,
        peer: Some(peer),
        ..SecurityGroupRule::default()
    }
}

/// Consecutive container ports that hosts can connect to. Each range is a group with one rule.
#[derive(Debug)]
struct PortRange {
    protocol: u32,
    first: u32,
    last: u32,
}

impl PortRange {
    fn group_id(&self) -> String {
        format!("{HOSTS}:{}:{}-{}", self.protocol, self.first, self.last)
    }

    fn rule(&self) -> SecurityGroupRule {
        SecurityGroupRule {
            egress: false,
            protocol: Some(self.protocol),
            from: Some(self.first),
            to: Some(self.last),
            peer: Some(Peer::Group(HOSTS.to_owned())),
        }
    }
}

/// Returns the mapped, published and health-checked ports of a task in a named network, or the port of an Express service.
fn ports_for_hosts(state: &ClusterState, task: &Task) -> Vec<PortRange> {
    let definition = state.task_definitions.get(&task.task_definition);
    let Some(definition) = definition.filter(|_| !networks(state, task).is_empty()) else {
        let service = task.service_id().and_then(|id| state.services.get(&id));
        let port = service
            .filter(|service| express::is_express(service))
            .and_then(|_| express::port(state, &task.task_definition));
        return to_ranges(BTreeSet::from_iter(port.map(|port| (Protocol::Tcp, port))));
    };
    let mapped = definition
        .content
        .containers
        .iter()
        .flat_map(|container| &container.port_mappings)
        .map(|mapping| (mapping.protocol, mapping.container_port));
    let published = definition
        .content
        .host_ports()
        .map(|port| (port.protocol(), port.container_port));
    let checked = state
        .target_groups_of(task)
        .filter_map(|name| state.target_groups.get(name))
        .filter_map(|group| group.spec.declared.separate_health_check_port())
        .map(|port| (Protocol::Tcp, port));
    to_ranges(mapped.chain(published).chain(checked).collect())
}

fn to_ranges(ports: BTreeSet<(Protocol, u16)>) -> Vec<PortRange> {
    let mut ranges = Vec::<PortRange>::new();
    for (protocol, port) in ports {
        let protocol = match protocol {
            Protocol::Tcp => TCP,
            Protocol::Udp => UDP,
        };
        let port = u32::from(port);
        match ranges.last_mut() {
            Some(range) if range.protocol == protocol && range.last + 1 == port => {
                range.last = port;
            }
            Some(_) | None => ranges.push(PortRange {
                protocol,
                first: port,
                last: port,
            }),
        }
    }
    ranges
}

pub(super) fn published_ports(state: &ClusterState, task: &Task) -> Vec<PublishedPorts> {
    let mut ports = BTreeMap::<_, BTreeSet<u32>>::new();
    let definition = state.task_definitions.get(&task.task_definition);
    for port in definition
        .iter()
        .flat_map(|definition| definition.content.host_ports())
    {
        ports
            .entry((port.udp, port.address.map(u32::from)))
            .or_default()
            .insert(port.container_port.into());
    }
    ports
        .into_iter()
        .map(|((udp, host_address), ports)| PublishedPorts {
            udp,
            host_address,
            container_ports: Vec::from_iter(ports),
            guarded: !task.settings.security_groups.is_empty(),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_that_lists_its_ports_admits_its_network_to_no_other() {
        let inbound = |ports| {
            let rules = network_rules("network:default/bucket", ports).into_iter();
            Vec::from_iter(
                rules
                    .filter(|rule| !rule.egress)
                    .map(|rule| (rule.from, rule.to)),
            )
        };
        assert_eq!(inbound(None), [(None, None)]);
        assert_eq!(inbound(Some("8333")), [(Some(8333), Some(8333))]);
        assert_eq!(inbound(Some("all")), []);
    }

    #[test]
    fn hosts_are_admitted_only_to_the_listed_ports() {
        let ports = [
            (Protocol::Tcp, 80),
            (Protocol::Tcp, 81),
            (Protocol::Tcp, 83),
            (Protocol::Udp, 84),
        ];
        let rules = to_ranges(ports.into()).into_iter().map(|range| {
            let rule = range.rule();
            (rule.protocol(), rule.from(), rule.to())
        });
        assert_eq!(
            Vec::from_iter(rules),
            [(TCP, 80, 81), (TCP, 83, 83), (UDP, 84, 84)]
        );
    }
}
