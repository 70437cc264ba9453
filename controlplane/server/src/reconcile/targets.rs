//! Turns the reports of the load balancers into verdicts: healthy, unhealthy, drained.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::id::NodeId;
use roadstead_core::network::names;
use roadstead_core::target_reports::{self, Reports};
use roadstead_core::{ClusterState, Command};

use crate::clock;
use crate::leader::LeaderTerm;

/// Load balancers report every second, and one that misses two reports is ignored. A host that fails together with its
/// load balancer then has its tasks replaced as quickly as any other.
const SILENT: Duration = Duration::from_millis(2_500);

pub(super) fn decide(state: &ClusterState, leader_term: &LeaderTerm) -> Vec<Command> {
    let reports = Reports {
        views: leader_term.presence.views(),
        silent: silent_nodes(state, leader_term),
        names_in_force: leader_term.network.in_force(state),
    };
    let now = clock::now();
    let mut commands = target_reports::judge(state, &reports, now);
    commands.extend(names::finish_drains(state, reports.names_in_force, now));
    commands
}

pub(super) fn silent_nodes(state: &ClusterState, leader_term: &LeaderTerm) -> BTreeSet<NodeId> {
    let nodes = state.load_balancer_nodes.keys();
    nodes
        .filter(|node| leader_term.presence.node_silence(node) >= SILENT)
        .cloned()
        .collect()
}
