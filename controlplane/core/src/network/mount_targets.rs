//! Applies the security groups of EFS mount targets. No packets pass through a mount target, so the rules decide whether a task starts.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use super::vpc::Subnets;
use crate::ClusterState;
use crate::state::document::DocumentKind;
use crate::state::document::file_system::{FileSystem, MountTarget};
use crate::state::document::security_group::{self, ALL_PROTOCOLS, Peer, Rule};
use crate::state::document::vpc::derived_id;
use crate::state::task::Task;
use crate::state::task_definition::NetworkMode;

const NFS_PORT: i32 = 2049;

/// Returns whether a mount target allows NFS from a task. As in ECS, the client is the host unless the mode is `awsvpc`.
#[must_use]
pub fn admit(state: &ClusterState, system: &FileSystem, task: &Task, mode: NetworkMode) -> bool {
    let Some(host) = state.container_instances.get(&task.container_instance) else {
        return false;
    };
    let mut targets = system.mount_targets.values();
    if mode != NetworkMode::Awsvpc {
        // Hosts have no VPC or groups. They stand in for the instances that the launch settings describe.
        let is_member = |group: &str| {
            [
                DocumentKind::LaunchTemplate,
                DocumentKind::LaunchConfiguration,
            ]
            .into_iter()
            .flat_map(|kind| state.documents_of(kind))
            .any(|(_, text)| text.contains(group))
        };
        let address = host.address.parse::<Ipv4Addr>().ok().map(Ipv4Net::from);
        return targets.any(|target| {
            allows(state, target, [address, Some(target.range)], &|group| {
                group == derived_id("sg", &target.vpc) || is_member(group)
            })
        });
    }
    let subnets = Subnets::from_state(state);
    let vpc = subnets.vpc(&task.settings.subnets);
    let groups = &task.settings.security_groups;
    let is_member = |group: &str| {
        groups.iter().any(|own| own == group)
            || (groups.is_empty() && group == derived_id("sg", vpc))
    };
    let range = subnets
        .of_task(task, host)
        .map(|subnet| subnet.range)
        .or_else(|| security_group::NETWORK.parse().ok());
    let sources = [task.assigned_address.map(Ipv4Net::from), range];
    targets.any(|target| target.vpc == vpc && allows(state, target, sources, &is_member))
}

fn allows(
    state: &ClusterState,
    target: &MountTarget,
    sources: [Option<Ipv4Net>; 2],
    is_member: &dyn Fn(&str) -> bool,
) -> bool {
    target
        .security_groups
        .iter()
        .filter_map(|id| security_group::find(state, id).ok().flatten())
        .flat_map(|group| group.rules)
        .filter(covers_nfs)
        .any(|rule| match &rule.peer {
            Peer::Group(group) => is_member(group),
            Peer::Ipv4(range) => range.parse::<Ipv4Net>().is_ok_and(|range| {
                sources
                    .iter()
                    .flatten()
                    .any(|source| range.contains(source))
            }),
            Peer::Ipv6(_) | Peer::PrefixList(_) => false,
        })
}

fn covers_nfs(rule: &Rule) -> bool {
    let has_port = rule.from <= Some(NFS_PORT) && rule.to >= Some(NFS_PORT);
    let is_tcp = ["tcp", "6"].contains(&rule.protocol.as_str());
    !rule.egress && (rule.protocol == ALL_PROTOCOLS || (is_tcp && has_port))
}
