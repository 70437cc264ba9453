//! The rules of security groups as agents take them.

use std::collections::BTreeMap;

use ipnet::Ipv4Net;
use roadstead_core::ClusterState;
use roadstead_core::document::security_group::{
    ALL_PROTOCOLS, NETWORK, Peer, Rule, SecurityGroup, default_group,
};
use roadstead_core::state::document::DocumentKind;
use roadstead_proto::agent::{SecurityGroupRule, security_group_rule};
use tracing::warn;

use crate::network::cidr;

/// A group that everything is in. It stands for the range that DescribeVpcs gives, which no task has an address of.
pub(crate) const WHOLE_VPC: &str = "vpc";
pub(crate) const TCP: u32 = 6;

/// Returns the id of the default group, and the rules of each group. A group that cannot be read allows nothing.
pub(crate) fn in_force(state: &ClusterState) -> (String, BTreeMap<String, Vec<SecurityGroupRule>>) {
    let default = default_group(state);
    let rules = |group: &SecurityGroup| {
        group
            .rules
            .iter()
            .filter_map(for_agents)
            .flatten()
            .collect()
    };
    let mut groups = BTreeMap::from([(default.id.clone(), rules(&default))]);
    for (id, text) in state.documents_of(DocumentKind::SecurityGroup) {
        let group = serde_json::from_str(text)
            .inspect_err(|error| warn!(id, %error, "a security group cannot be read"));
        groups.insert(id.to_owned(), group.as_ref().map(rules).unwrap_or_default());
    }
    (default.id, groups)
}

/// `None` for a rule that no packet of IPv4 fits.
fn for_agents(rule: &Rule) -> Option<Vec<SecurityGroupRule>> {
    use security_group_rule::Peer::{Group, Range};
    let (protocol, most) = match rule.protocol.as_str() {
        ALL_PROTOCOLS => (None, 0),
        "icmp" => (Some(1), u8::MAX.into()),
        "tcp" => (Some(TCP), u16::MAX.into()),
        "udp" => (Some(17), u16::MAX.into()),
        number => (Some(number.parse::<u8>().ok()?.into()), 0),
    };
    // -1 stands for all.
    let [from, to] =
        [rule.from, rule.to].map(|number| u32::try_from(number?).ok().filter(|_| most > 0));
    if from.max(to) > Some(most) {
        return None;
    }
    let peers = match &rule.peer {
        Peer::Group(id) => vec![Group(id.clone())],
        Peer::Ipv4(range) => {
            let whole = (range == NETWORK).then(|| Group(WHOLE_VPC.to_owned()));
            [Range(cidr(range.parse::<Ipv4Net>().ok()?))]
                .into_iter()
                .chain(whole)
                .collect()
        }
        Peer::Ipv6(_) | Peer::PrefixList(_) => return None,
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
