//! Adds the parts of a routing table with which load balancers carry out and check a rollout.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::deployment::versions;
use roadstead_proto::lb::{CodeRange, Rollout, Table};

/// The matcher of the health checks that `ctl` sets up by itself.
const ANY_BUT_SERVER_ERRORS: CodeRange = CodeRange { from: 200, to: 499 };

pub(super) fn add(table: &mut Table, state: &ClusterState) {
    let arns = state.arns();
    let mut splits = BTreeMap::from_iter(
        versions::splits(state).map(|(group, split)| (arns.target_group(group), split)),
    );
    for group in &mut table.target_groups {
        group.rollout = splits.remove(&group.target_group_arn).map(|split| Rollout {
            new_permille: split.new_permille,
            steers_all_clients: split.steers_all_clients,
            checks_errors: split.checks_errors,
            other_group_arn: split
                .other_group
                .map_or_else(String::new, |other| arns.target_group(other)),
        });
    }
    add_health_check_hosts(table);
}

/// Sends the site's host name in default health checks. An application that checks the name would answer 400, and pass even if it is
/// broken. Other checks send the target's address, as in ELB.
fn add_health_check_hosts(table: &mut Table) {
    let mut hosts = BTreeMap::new();
    for rule in table.listeners.iter().flat_map(|listener| &listener.rules) {
        let is_plain = |host: &&String| {
            host.bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
        };
        if let Some(host) = rule
            .host_patterns
            .iter()
            .find(is_plain)
            .filter(|_| rule.host_rewrite.is_none())
        {
            hosts.extend(
                rule.forward
                    .iter()
                    .map(|choice| (&choice.target_group_arn, host)),
            );
        }
    }

    for group in table.target_groups.iter_mut().filter(|group| !group.remote) {
        if let Some((check, host)) = group
            .health_check
            .as_mut()
            .zip(hosts.get(&group.target_group_arn))
            && check.host.is_empty()
            && check.success_codes == [ANY_BUT_SERVER_ERRORS]
        {
            check.host.clone_from(host);
        }
    }
}
