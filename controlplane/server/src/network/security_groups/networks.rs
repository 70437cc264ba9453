//! Enforces named networks with generated security groups.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::extensions::{NetworkAccess, NetworkMembership};
use roadstead_proto::agent::security_group_rule::Peer;
use roadstead_proto::agent::{Cidr, PublishedPorts, SecurityGroupRule};

use super::SecurityGroups;
use crate::network::named::memberships;

/// Its members are the hosts and the load balancers.
const HOSTS: &str = "network:hosts";
/// Allows every outbound connection.
const OUTBOUND: &str = "network:outbound";

impl SecurityGroups {
    /// Adds the groups of a task's networks, and returns the groups that the task is a member of.
    pub(super) fn add_networks(&mut self, state: &ClusterState, task: &Task) -> BTreeSet<String> {
        let rule = |egress, peer| SecurityGroupRule {
            egress,
            peer: Some(peer),
            ..SecurityGroupRule::default()
        };
        for network in networks(state, task) {
            self.rules
                .entry(group_id(task, network))
                .or_insert_with_key(|id| {
                    vec![
                        rule(false, Peer::Group(id.clone())),
                        rule(true, Peer::Group(id.clone())),
                        rule(false, Peer::Group(HOSTS.to_owned())),
                    ]
                });
            self.rules
                .entry(OUTBOUND.to_owned())
                .or_insert_with(|| vec![rule(true, Peer::Range(Cidr::default()))]);
            self.members.entry(HOSTS.to_owned()).or_insert_with(|| {
                let gateways = state.members().map(|host| host.subnet.gateway());
                self.hosts
                    .union(&self.load_balancers)
                    .copied()
                    .chain(gateways)
                    .collect()
            });
        }
        self.groups_of(state, task)
    }

    pub(super) fn groups_of(&self, state: &ClusterState, task: &Task) -> BTreeSet<String> {
        let networks = networks(state, task);
        let has = |access| networks.iter().any(|network| network.access == access);
        let mut groups =
            BTreeSet::from_iter(networks.iter().map(|network| group_id(task, network)));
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
