//! Conversion between security group rules and permissions. A permission combines several rules: one protocol and port
//! range, with all the allowed peers.

use std::net::IpAddr;

use roadstead_core::ClusterState;
use roadstead_core::state::document::security_group::{ALL_PROTOCOLS, Peer, Rule};
use roadstead_proto::ecs;
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use crate::convert::tag::Tags;
use crate::id;

/// A rule as returned by the per-rule operations.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::api::aws::ec2) struct SecurityGroupRuleItem {
    security_group_rule_id: String,
    security_group_rule_arn: String,
    group_id: String,
    group_owner_id: String,
    is_egress: bool,
    ip_protocol: String,
    from_port: i32,
    to_port: i32,
    cidr_ipv4: Option<String>,
    cidr_ipv6: Option<String>,
    prefix_list_id: Option<String>,
    referenced_group_info: Option<GroupPair>,
    description: Option<String>,
    tag_set: Vec<ecs::Tag>,
}

impl SecurityGroupRuleItem {
    pub(super) fn is(&self, id: &str) -> bool {
        self.security_group_rule_id == id
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(
    rename_all(serialize = "camelCase", deserialize = "PascalCase"),
    default
)]
struct IpRange {
    cidr_ip: String,
    description: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(
    rename_all(serialize = "camelCase", deserialize = "PascalCase"),
    default
)]
struct Ipv6Range {
    cidr_ipv6: String,
    description: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct UserIdGroupPair {
    group_id: String,
    description: Option<String>,
    _user_id: Option<String>,
    _vpc_id: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(
    rename_all(serialize = "camelCase", deserialize = "PascalCase"),
    default
)]
struct PrefixList {
    prefix_list_id: String,
    description: Option<String>,
}

/// A permission in a request.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Permission {
    ip_protocol: Option<String>,
    from_port: Option<i32>,
    to_port: Option<i32>,
    ip_ranges: Vec<IpRange>,
    ipv6_ranges: Vec<Ipv6Range>,
    groups: Vec<UserIdGroupPair>,
    prefix_list_ids: Vec<PrefixList>,
}

impl Permission {
    /// Returns a rule for each peer.
    pub(super) fn rules(self, egress: bool) -> Result<Vec<Rule>, Fault> {
        let mut peers = Vec::new();
        for range in self.ip_ranges {
            peers.push((Peer::Ipv4(range.cidr_ip), range.description));
        }
        for range in self.ipv6_ranges {
            peers.push((Peer::Ipv6(range.cidr_ipv6), range.description));
        }
        let groups = self.groups.into_iter();
        peers.extend(groups.map(|group| (Peer::Group(group.group_id), group.description)));
        let lists = self.prefix_list_ids.into_iter();
        peers.extend(lists.map(|list| (Peer::PrefixList(list.prefix_list_id), list.description)));

        let ports = (self.from_port, self.to_port);
        to_rules(self.ip_protocol.as_deref(), ports, peers, egress)
    }
}

/// Returns one rule for each peer, which comes with its description.
pub(super) fn to_rules(
    protocol: Option<&str>,
    (from, to): (Option<i32>, Option<i32>),
    peers: Vec<(Peer, Option<String>)>,
    egress: bool,
) -> Result<Vec<Rule>, Fault> {
    let protocol = match protocol.unwrap_or_default() {
        "" | ALL_PROTOCOLS | "all" => ALL_PROTOCOLS.to_owned(),
        "6" => "tcp".to_owned(),
        "17" => "udp".to_owned(),
        "1" => "icmp".to_owned(),
        "58" => "icmpv6".to_owned(),
        other => other.to_ascii_lowercase(),
    };
    let ports = match protocol.as_str() {
        ALL_PROTOCOLS => (None, None),
        "tcp" | "udp" => {
            let ports = (from.unwrap_or(0), to.unwrap_or(0));
            if !(0..=65535).contains(&ports.0) || !(ports.0..=65535).contains(&ports.1) {
                let text = format!("Invalid port range: {} to {}", ports.0, ports.1);
                return Err(Fault::new("InvalidParameterValue", text));
            }
            (Some(ports.0), Some(ports.1))
        }
        _ => (from, to),
    };

    for (peer, _) in &peers {
        match peer {
            Peer::Ipv4(range) => check_range(range, 32)?,
            Peer::Ipv6(range) => check_range(range, 128)?,
            Peer::Group(_) | Peer::PrefixList(_) => {}
        }
    }

    let rule = |(peer, description)| Rule {
        protocol: protocol.clone(),
        from: ports.0,
        to: ports.1,
        description,
        ..Rule::of_all_protocols(id::security_group_rule(), egress, peer)
    };
    Ok(peers.into_iter().map(rule).collect())
}

fn check_range(text: &str, longest: u8) -> Result<(), Fault> {
    let parts = text.split_once('/');
    let is_range = parts.is_some_and(|(address, length)| {
        let fits = |address: IpAddr| address.is_ipv4() == (longest == 32);
        address.parse().is_ok_and(fits)
            && length.parse::<u8>().is_ok_and(|length| length <= longest)
    });
    if is_range {
        return Ok(());
    }
    let text = format!("CIDR block {text} is malformed");
    Err(Fault::new("InvalidParameterValue", text))
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct GroupPair {
    group_id: String,
    user_id: String,
    description: Option<String>,
}

/// A permission in a response.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PermissionDescription {
    ip_protocol: String,
    from_port: Option<i32>,
    to_port: Option<i32>,
    ip_ranges: Vec<IpRange>,
    ipv6_ranges: Vec<Ipv6Range>,
    groups: Vec<GroupPair>,
    prefix_list_ids: Vec<PrefixList>,
}

/// Groups the rules of one direction into permissions by protocol and port range.
pub(super) fn permissions(
    rules: &[Rule],
    egress: bool,
    account: &str,
) -> Vec<PermissionDescription> {
    let mut descriptions: Vec<PermissionDescription> = Vec::new();
    for rule in rules.iter().filter(|rule| rule.egress == egress) {
        let same = |permission: &PermissionDescription| {
            (
                &permission.ip_protocol,
                permission.from_port,
                permission.to_port,
            ) == (&rule.protocol, rule.from, rule.to)
        };
        let at = descriptions.iter().position(same).unwrap_or_else(|| {
            descriptions.push(PermissionDescription {
                ip_protocol: rule.protocol.clone(),
                from_port: rule.from,
                to_port: rule.to,
                ..PermissionDescription::default()
            });
            descriptions.len() - 1
        });
        let (permission, description) = (&mut descriptions[at], rule.description.clone());
        match rule.peer.clone() {
            Peer::Ipv4(cidr_ip) => permission.ip_ranges.push(IpRange {
                cidr_ip,
                description,
            }),
            Peer::Ipv6(cidr_ipv6) => permission.ipv6_ranges.push(Ipv6Range {
                cidr_ipv6,
                description,
            }),
            Peer::Group(group_id) => permission.groups.push(GroupPair {
                group_id,
                user_id: account.to_owned(),
                description,
            }),
            Peer::PrefixList(prefix_list_id) => {
                permission.prefix_list_ids.push(PrefixList {
                    prefix_list_id,
                    description,
                });
            }
        }
    }
    descriptions
}

pub(super) fn describe_rule(
    rule: &Rule,
    group: &str,
    state: &ClusterState,
) -> SecurityGroupRuleItem {
    let arn = format!("security-group-rule/{}", rule.id);
    let account = &state.identity.account;
    let mut item = SecurityGroupRuleItem {
        security_group_rule_arn: state.arns().of("ec2", &arn),
        security_group_rule_id: rule.id.clone(),
        group_id: group.to_owned(),
        group_owner_id: account.clone(),
        is_egress: rule.egress,
        ip_protocol: rule.protocol.clone(),
        from_port: rule.from.unwrap_or(-1),
        to_port: rule.to.unwrap_or(-1),
        description: rule.description.clone(),
        tag_set: Tags::print(&rule.tags),
        ..SecurityGroupRuleItem::default()
    };
    match rule.peer.clone() {
        Peer::Ipv4(range) => item.cidr_ipv4 = Some(range),
        Peer::Ipv6(range) => item.cidr_ipv6 = Some(range),
        Peer::PrefixList(id) => item.prefix_list_id = Some(id),
        Peer::Group(group_id) => {
            item.referenced_group_info = Some(GroupPair {
                group_id,
                user_id: account.clone(),
                description: None,
            });
        }
    }
    item
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tcp(port: i32, range: &str) -> Permission {
        Permission {
            ip_protocol: Some("6".to_owned()),
            from_port: Some(port),
            to_port: Some(port),
            ip_ranges: vec![IpRange {
                cidr_ip: range.to_owned(),
                description: None,
            }],
            ..Permission::default()
        }
    }

    #[test]
    fn rules_with_the_same_ports_are_one_permission() {
        let mut rules = tcp(80, "10.0.0.0/8").rules(false).unwrap();
        rules.extend(tcp(80, "192.168.0.0/16").rules(false).unwrap());
        rules.extend(tcp(443, "10.0.0.0/8").rules(false).unwrap());
        rules.push(Rule::everywhere(id::security_group_rule()));
        let descriptions = permissions(&rules, false, "1");
        let ports: Vec<_> = descriptions
            .iter()
            .map(|permission| permission.from_port)
            .collect();
        assert_eq!(ports, [Some(80), Some(443)]);
        assert_eq!(descriptions[0].ip_ranges.len(), 2);
        assert_eq!(permissions(&rules, true, "1").len(), 1);
        assert!(rules[0].to_string().contains("TCP, from port: 80"));
    }

    #[test]
    fn invalid_address_ranges_and_ports_are_rejected() {
        for range in ["10.0.0.0", "10.0.0.0/33", "::/0", "everywhere/0"] {
            assert!(tcp(80, range).rules(false).is_err(), "{range}");
        }
        assert!(tcp(70_000, "0.0.0.0/0").rules(false).is_err());
    }
}
