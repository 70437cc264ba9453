//! Converts security group rules to the format that agents use.

use std::collections::BTreeMap;

use ipnet::{IpNet, Ipv4Net};
use roadstead_core::ClusterState;
use roadstead_core::network::vpc::Subnets;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::security_group::{
    ALL_PROTOCOLS, NETWORK, Peer, Rule, SecurityGroup, unchanged_defaults,
};
use roadstead_proto::agent::{SecurityGroupRule, security_group_rule};
use tracing::warn;

use crate::network::cidr;

/// A pseudo-group of everything in the default VPC. It replaces that VPC's CIDR range, which contains no real task
/// address.
pub(crate) const WHOLE_VPC: &str = "vpc";
pub(crate) const TCP: u32 = 6;
pub(crate) const UDP: u32 = 17;

/// Returns the rules of each group. A group that cannot be read allows nothing.
pub(crate) fn in_force(
    state: &ClusterState,
    subnets: &Subnets,
) -> BTreeMap<String, Vec<SecurityGroupRule>> {
    let rules = |group: &SecurityGroup| {
        let vpc = group.vpc_id(state);
        group
            .rules
            .iter()
            .filter_map(|rule| for_agents(rule, &vpc, subnets))
            .flatten()
            .collect()
    };
    let mut groups: BTreeMap<_, _> = unchanged_defaults(state)
        .map(|group| (group.id.clone(), rules(&group)))
        .collect();
    for (id, text) in state.documents_of(DocumentKind::SecurityGroup) {
        let group = serde_json::from_str(text)
            .inspect_err(|error| warn!(id, %error, "a security group cannot be read"));
        groups.insert(id.to_owned(), group.as_ref().map(rules).unwrap_or_default());
    }
    groups
}

/// Returns the sets of members that a rule for `range` matches, besides the addresses that are really in the range.
pub(super) fn members_in_range(range: Ipv4Net, vpc: &str, subnets: &Subnets) -> Vec<String> {
    if range.prefix_len() == 0 {
        return Vec::new();
    }
    let whole = (subnets.are_connected(vpc, &subnets.default_vpc) && range.to_string() == NETWORK)
        .then(|| WHOLE_VPC.to_owned());
    subnets
        .within(vpc, range)
        .map(|subnet| subnet.id.clone())
        .chain(whole)
        .collect()
}

/// Returns `None` for a rule that cannot match any IPv4 packet.
fn for_agents(rule: &Rule, vpc: &str, subnets: &Subnets) -> Option<Vec<SecurityGroupRule>> {
    use security_group_rule::Peer::{Group, Range};
    let (protocol, max) = match rule.protocol.as_str() {
        ALL_PROTOCOLS => (None, 0),
        "icmp" => (Some(1), u8::MAX.into()),
        "tcp" => (Some(TCP), u16::MAX.into()),
        "udp" => (Some(UDP), u16::MAX.into()),
        number => (Some(number.parse::<u8>().ok()?.into()), 0),
    };
    // -1 stands for all.
    let [from, to] =
        [rule.from, rule.to].map(|number| u32::try_from(number?).ok().filter(|_| max > 0));
    if from.max(to) > Some(max) {
        return None;
    }
    let in_range = |range| {
        let members = members_in_range(range, vpc, subnets).into_iter().map(Group);
        [Range(cidr(range))].into_iter().chain(members)
    };
    let peers: Vec<_> = match &rule.peer {
        Peer::Group(id) => vec![Group(id.clone())],
        Peer::Ipv4(range) => in_range(range.parse().ok()?).collect(),
        Peer::PrefixList(id) => {
            let ranges = subnets
                .prefix_list(id)
                .iter()
                .filter_map(|range| match range {
                    IpNet::V4(range) => Some(*range),
                    IpNet::V6(_) => None,
                });
            ranges.flat_map(in_range).collect()
        }
        Peer::Ipv6(_) => return None,
    };
    let of = |peer| SecurityGroupRule {
        egress: rule.egress,
        protocol,
        from,
        to,
        peer: Some(peer),
    };
    Some(peers.into_iter().map(of).collect())
}
