//! Keeps IPv6 clients from passing restrictions that were written for IPv4.

use std::collections::BTreeSet;

use ipnet::{IpNet, Ipv4Net};
use roadstead_core::ClusterState;
use roadstead_proto::lb::Table;

const ALL_OF_IPV6: &str = "::/0";
/// Every address of a client except `::1`, which `curl localhost` tries first.
const REMOTE_IPV6: [&str; 3] = ["64:ff9b::/32", "2000::/3", "fc00::/6"];

pub(super) fn restrict(table: &mut Table, state: &ClusterState) {
    let arns = state.arns();
    let balancers = state.load_balancers.values();
    let ipv4_only = balancers
        .filter(|balancer| balancer.settings.address_type() == "ipv4")
        .flat_map(|balancer| state.listeners_of(&balancer.name));
    let ipv4_only = BTreeSet::from_iter(ipv4_only.map(|listener| arns.listener(&listener.id)));

    for listener in &mut table.listeners {
        if means_everyone(&listener.denied_source_ips) {
            listener.denied_source_ips.push(ALL_OF_IPV6.to_owned());
        } else if ipv4_only.contains(&listener.listener_arn) {
            listener
                .denied_source_ips
                .extend(REMOTE_IPV6.map(str::to_owned));
        }

        // A rule that only forwards admits its clients, so it must not match more of them.
        let blocks = listener
            .rules
            .iter_mut()
            .filter(|rule| rule.forward.is_empty() || rule.login.is_some());
        for rule in blocks.filter(|rule| means_everyone(&rule.source_ips)) {
            rule.source_ips.push(ALL_OF_IPV6.to_owned());
        }
    }
}

/// Returns whether the ranges cover all of IPv4 and do not mention IPv6.
///
/// A narrower block is left alone. Otherwise, blocking one abusive address would lock out every IPv6 visitor.
fn means_everyone(ranges: &[String]) -> bool {
    let ranges = Vec::from_iter(
        ranges
            .iter()
            .filter_map(|range| range.parse::<IpNet>().ok()),
    );
    IpNet::aggregate(&ranges) == [IpNet::V4(Ipv4Net::default())]
}

#[cfg(test)]
mod tests {
    use roadstead_proto::lb::{FixedResponse, Listener, Rule, WeightedTargetGroup};

    use super::*;

    fn restricted(listener: Listener) -> Listener {
        let mut table = Table {
            listeners: vec![listener],
            ..Table::default()
        };
        restrict(&mut table, &ClusterState::default());
        table.listeners.remove(0)
    }

    #[test]
    fn only_a_deny_list_for_all_of_ipv4_also_denies_ipv6() {
        for (denied, is_extended) in [
            ("0.0.0.0/0", true),
            ("0.0.0.0/1 128.0.0.0/1", true),
            ("203.0.113.7/32", false),
            ("0.0.0.0/0 2001:db8::/32", false),
            ("", false),
        ] {
            let listener = restricted(Listener {
                denied_source_ips: denied.split_whitespace().map(str::to_owned).collect(),
                ..Listener::default()
            });
            let denies_ipv6 = listener.denied_source_ips.contains(&ALL_OF_IPV6.to_owned());
            assert_eq!(denies_ipv6, is_extended, "{denied}");
        }
    }

    #[test]
    fn a_rule_that_blocks_all_of_ipv4_blocks_ipv6_and_one_that_admits_it_does_not() {
        let everyone = Rule {
            source_ips: vec!["0.0.0.0/0".to_owned()],
            ..Rule::default()
        };
        let block = Rule {
            fixed_response: Some(FixedResponse::default()),
            ..everyone.clone()
        };
        let forward = Rule {
            forward: vec![WeightedTargetGroup::default()],
            ..everyone
        };

        let rules = restricted(Listener {
            rules: vec![block, forward],
            ..Listener::default()
        })
        .rules;

        assert_eq!(rules[0].source_ips, ["0.0.0.0/0", ALL_OF_IPV6]);
        assert_eq!(rules[1].source_ips, ["0.0.0.0/0"]);
    }
}
