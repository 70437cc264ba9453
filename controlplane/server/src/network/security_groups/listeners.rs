//! Applies the security groups of a load balancer to the clients of its listeners, by narrowing each listener's allow list.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use ipnet::{IpNet, Ipv4Net};
use roadstead_core::ClusterState;
use roadstead_core::network::Member;
use roadstead_core::network::vpc::{self, Subnets};
use roadstead_core::resources::Protocol;
use roadstead_core::state::document::security_group::{
    ALL_PROTOCOLS, Peer, Rule, SecurityGroup, unchanged_defaults,
};
use roadstead_core::state::keys::LoadBalancerKey;
use roadstead_core::state::load_balancer::{Listener, LoadBalancer};
use roadstead_proto::lb;

use super::in_force::members_in_range;
use super::{SecurityGroups, acl_problem};
use crate::store::document;

/// The attribute in which an agent reports the subnet of its bridge.
const BRIDGE_SUBNET: &str = "roadstead.bridge-subnet";
const EVERYONE: [&str; 2] = ["0.0.0.0/0", "::/0"];

/// The rules of every group, by its id.
struct Rules(BTreeMap<String, Vec<Rule>>);

impl Rules {
    /// An unreadable group has no entry, so it admits no client.
    fn from_state(state: &ClusterState) -> Self {
        let stored = document::readable::<SecurityGroup>(state);
        let groups = unchanged_defaults(state).chain(stored);
        Self(groups.map(|group| (group.id, group.rules)).collect())
    }

    fn peers<'a>(
        &'a self,
        balancer: &'a LoadBalancer,
        transport: Protocol,
        port: u16,
    ) -> impl Iterator<Item = &'a Peer> {
        let groups = balancer.settings.security_groups.iter();
        let rules = groups.filter_map(|id| self.0.get(id)).flatten();
        rules
            .filter(move |rule| admits(rule, transport, port))
            .map(|rule| &rule.peer)
    }
}

fn admits(rule: &Rule, transport: Protocol, port: u16) -> bool {
    let port = Some(i32::from(port));
    let has_port = matches!(
        (transport, rule.protocol.as_str()),
        (Protocol::Tcp, "tcp" | "6") | (Protocol::Udp, "udp" | "17")
    ) && rule.from <= port
        && port <= rule.to;
    !rule.egress && (rule.protocol == ALL_PROTOCOLS || has_port)
}

/// Returns the listeners whose load balancer has security groups, once for each of their transport protocols.
fn with_groups(state: &ClusterState) -> impl Iterator<Item = (&Listener, Protocol, &LoadBalancer)> {
    let balancers = state
        .load_balancers
        .find(LoadBalancerKey::InVpc)
        .filter(|balancer| !balancer.settings.security_groups.is_empty());
    balancers.flat_map(|balancer| {
        state
            .listeners_of(&balancer.name)
            .flat_map(move |listener| {
                listener
                    .protocol
                    .transports()
                    .iter()
                    .map(move |transport| (listener, *transport, &**balancer))
            })
    })
}

impl SecurityGroups {
    /// Restricts the listeners in the table of a node. `host` is the container instance on the node's host.
    pub(in crate::network) fn restrict_listeners(
        table: &mut lb::Table,
        state: &ClusterState,
        host: Option<&Member>,
    ) {
        let enforced =
            with_groups(state).filter(|(.., balancer)| balancer.settings.enforces_security_groups);
        let enforced = Vec::from_iter(enforced);
        if enforced.is_empty() && !vpc::has_subnets(state) {
            return;
        }
        let (groups, rules) = (Self::from_state(state), Rules::from_state(state));
        let (arns, mut by_listener) = (state.arns(), BTreeMap::new());
        for (listener, transport, balancer) in enforced {
            let peers = rules.peers(balancer, transport, listener.port);
            let arn = arns.listener(&listener.id);
            let admitted: Vec<IpNet> = peers
                .flat_map(|peer| {
                    groups.addresses(peer, groups.subnets.vpc(&balancer.settings.subnets), host)
                })
                .collect();
            by_listener.insert(
                (arn, transport == Protocol::Udp),
                IpNet::aggregate(&admitted),
            );
        }

        for listener in &mut table.listeners {
            if let Some(admitted) =
                by_listener.get(&(listener.listener_arn.clone(), listener.protocol == "UDP"))
            {
                restrict(listener, admitted);
            }
        }
        groups.isolate_listeners(table, state);
    }

    /// Closes internal load balancers to the tasks of other VPCs, and applies network ACLs.
    fn isolate_listeners(&self, table: &mut lb::Table, state: &ClusterState) {
        let (arns, mut by_listener) = (state.arns(), BTreeMap::new());
        for (name, balancer) in &state.load_balancers {
            let subnets = &balancer.settings.subnets;
            let denied = if self
                .subnets
                .named(subnets)
                .any(|subnet| self.subnets.is_closed(subnet))
            {
                EVERYONE.map(str::to_owned).into()
            } else if balancer.settings.internal {
                let others = self
                    .vpc_tasks
                    .iter()
                    .filter(|(vpc, _)| !self.subnets.are_connected(vpc, self.subnets.vpc(subnets)));
                let tasks = others
                    .flat_map(|(_, tasks)| tasks)
                    .copied()
                    .map(Ipv4Net::from);
                Vec::from_iter(
                    Ipv4Net::aggregate(&tasks.collect())
                        .iter()
                        .map(ToString::to_string),
                )
            } else {
                continue;
            };
            let own = state.listeners_of(name);
            by_listener.extend(own.map(|listener| (arns.listener(&listener.id), denied.clone())));
        }

        for listener in &mut table.listeners {
            let denied = by_listener
                .get(&listener.listener_arn)
                .into_iter()
                .flatten();
            listener.denied_source_ips.extend(denied.cloned());
        }
    }

    /// Reports listeners that admit no client.
    pub(in crate::network) fn listener_problems(state: &ClusterState) -> Vec<String> {
        let subnets = Subnets::from_state(state);
        let blocked = state
            .load_balancers
            .find(LoadBalancerKey::InVpc)
            .filter_map(|balancer| {
                acl_problem(
                    &subnets,
                    &balancer.settings.subnets,
                    &format!("load balancer {}", balancer.name),
                )
            });
        if with_groups(state).next().is_none() {
            return blocked.collect();
        }
        let rules = Rules::from_state(state);
        let problem = |(listener, transport, balancer): (&Listener, Protocol, &LoadBalancer)| {
            let (name, port) = (&balancer.name, listener.port);
            rules.peers(balancer, transport, port).next().is_none().then(|| format!(
                "No security group of load balancer {name} admits any client on {} {port}. Add an ingress rule.", transport.name().to_uppercase()
            ))
        };
        with_groups(state)
            .filter_map(problem)
            .chain(blocked)
            .collect()
    }

    fn addresses(&self, peer: &Peer, vpc: &str, host: Option<&Member>) -> Vec<IpNet> {
        match peer {
            Peer::Ipv4(range) => {
                let sets = range
                    .parse()
                    .into_iter()
                    .flat_map(|range| members_in_range(range, vpc, &self.subnets));
                sets.flat_map(|id| self.members_of(&id, host))
                    .chain(range.parse().ok())
                    .collect()
            }
            Peer::Ipv6(range) => range.parse().into_iter().collect(),
            Peer::Group(id) => self.members_of(id, host),
            Peer::PrefixList(id) => {
                let ranges = self.subnets.prefix_list(id).iter();
                let peers = ranges.map(|range| match range {
                    IpNet::V4(range) => Peer::Ipv4(range.to_string()),
                    IpNet::V6(range) => Peer::Ipv6(range.to_string()),
                });
                peers
                    .flat_map(|peer| self.addresses(&peer, vpc, host))
                    .collect()
            }
        }
    }

    /// The node's own host and its bridge connect from addresses that other hosts never see.
    fn members_of(&self, group: &str, host: Option<&Member>) -> Vec<IpNet> {
        let Some(members) = self.members.get(group) else {
            return Vec::new();
        };
        let loopback = (!members.is_disjoint(&self.load_balancers)).then_some(Ipv4Addr::LOCALHOST);
        let host = host.filter(|host| members.contains(&host.subnet.bridge()));
        let bridge = host.and_then(|host| host.instance.attribute(BRIDGE_SUBNET)?.parse().ok());
        let addresses = members.iter().copied().chain(loopback).map(Ipv4Net::from);
        addresses.chain(bridge).map(IpNet::V4).collect()
    }
}

/// Leaves only the clients that both the listener's own allow list and `admitted` include.
fn restrict(listener: &mut lb::Listener, admitted: &[IpNet]) {
    let own: Vec<IpNet> = if listener.allowed_source_ips.is_empty() {
        EVERYONE
            .iter()
            .filter_map(|range| range.parse().ok())
            .collect()
    } else {
        listener
            .allowed_source_ips
            .iter()
            .filter_map(|text| {
                text.parse()
                    .ok()
                    .or_else(|| text.parse::<std::net::IpAddr>().ok().map(IpNet::from))
            })
            .collect()
    };
    // Two ranges are either nested or disjoint.
    let both = own.iter().flat_map(|range| {
        admitted.iter().filter_map(move |other| {
            match (range.contains(other), other.contains(range)) {
                (true, _) => Some(other),
                (false, true) => Some(range),
                (false, false) => None,
            }
        })
    });
    listener.allowed_source_ips = both.map(ToString::to_string).collect();
    if listener.allowed_source_ips.is_empty() {
        // An empty allow list admits everyone.
        listener.denied_source_ips = EVERYONE.map(str::to_owned).into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn restricted(allowed: &[&str], admitted: &[&str]) -> (Vec<String>, Vec<String>) {
        let mut listener = lb::Listener {
            allowed_source_ips: allowed.iter().map(ToString::to_string).collect(),
            ..lb::Listener::default()
        };
        let admitted: Vec<IpNet> = admitted
            .iter()
            .map(|range| range.parse().unwrap())
            .collect();
        restrict(&mut listener, &admitted);
        (listener.allowed_source_ips, listener.denied_source_ips)
    }

    #[test]
    fn a_client_needs_both_the_allow_list_and_a_security_group() {
        assert_eq!(restricted(&[], &["203.0.113.0/24"]).0, ["203.0.113.0/24"]);
        let (allowed, denied) = restricted(
            &["10.0.0.0/8", "192.0.2.1/32"],
            &["10.1.0.0/16", "192.0.0.0/8"],
        );
        assert_eq!(allowed, ["10.1.0.0/16", "192.0.2.1/32"]);
        assert!(denied.is_empty());
    }

    #[test]
    fn a_listener_without_a_matching_rule_denies_all_clients() {
        assert_eq!(restricted(&[], &[]).1, EVERYONE);
        assert_eq!(restricted(&["10.0.0.0/8"], &["203.0.113.0/24"]).1, EVERYONE);
    }
}
