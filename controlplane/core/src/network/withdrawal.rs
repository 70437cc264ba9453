//! Steers clients away from the load balancer of a host that `ctl host patch` is about to reboot.

use std::collections::BTreeSet;

use crate::ClusterState;
use crate::id::NodeId;
use crate::state::document::host_patch::{HostPatch, Phase};
use crate::state::document::zone::{Record, Zone};
use crate::state::node::LoadBalancerNode;

/// How long keepalived or an outer load balancer may take to notice that `/healthz` fails, or passes again.
const DETECTION_SECONDS: u32 = 30;

/// The load balancer nodes that clients should avoid. They still serve whoever connects.
#[derive(Debug, Default)]
pub struct Withdrawal {
    nodes: Vec<NodeId>,
    addresses: Vec<String>,
}

impl Withdrawal {
    #[must_use]
    pub fn current(state: &ClusterState) -> Self {
        HostPatch::newest(state)
            .filter(|run| {
                run.current().is_some()
                    && (Phase::Withdrawing..=Phase::Rejoining).contains(&run.phase)
            })
            .map(|run| Self::of_roles(state, &run.roles))
            .unwrap_or_default()
    }

    /// Returns how long health checks may keep avoiding the nodes among `roles` after a withdrawal has ended.
    pub(crate) fn seconds_to_return(state: &ClusterState, roles: &[String]) -> u32 {
        Self::of_roles(state, roles).seconds(&[])
    }

    /// Withdraws nothing unless another node can take the clients.
    fn of_roles(state: &ClusterState, roles: &[String]) -> Self {
        let leaves = |node: &LoadBalancerNode| roles.iter().any(|role| role == node.id.as_str());
        let staying = Vec::from_iter(
            state
                .load_balancer_nodes
                .values()
                .filter(|node| !leaves(node)),
        );
        let mut withdrawal = Self::default();
        // The leader forgets a node during a long reboot.
        let known = state
            .load_balancer_nodes
            .values()
            .chain(state.network.former_nodes.values());
        for node in known.filter(|node| leaves(node) && !staying.is_empty()) {
            withdrawal.nodes.push(node.id.clone());
            // A floating address counts only until another node has it.
            let own = node.location.addresses.iter().filter(|address| {
                staying
                    .iter()
                    .all(|other| !other.location.addresses.contains(address))
            });
            withdrawal.addresses.extend(own.map(ToString::to_string));
        }
        withdrawal
    }

    #[must_use]
    pub fn contains(&self, node: &NodeId) -> bool {
        self.nodes.contains(node)
    }

    /// Name servers return an address with weight 0 only if no other is healthy.
    pub(super) fn lower_weights(&self, zones: &mut [Zone]) {
        for record in zones.iter_mut().flat_map(|zone| &mut zone.records) {
            if self.has_address_of(record) {
                record.weight = Some(0);
            }
        }
    }

    fn has_address_of(&self, record: &Record) -> bool {
        record.r#type == "A" && self.addresses.contains(&record.value)
    }

    /// Returns how long clients may keep connecting to the withdrawn nodes.
    #[must_use]
    pub fn seconds(&self, zones: &[Zone]) -> u32 {
        if self.nodes.is_empty() {
            return 0;
        }
        let records = || zones.iter().flat_map(|zone| &zone.records);
        let mut with_alternative = BTreeSet::new();
        for record in records() {
            if ["A", "AAAA"].contains(&record.r#type.as_str()) && !self.has_address_of(record) {
                with_alternative.insert(&record.name);
            }
        }
        // Resolvers try another name server by themselves.
        for name_server in zones.iter().flat_map(|zone| &zone.name_servers) {
            with_alternative.remove(name_server);
        }
        // An address behind NAT is unknown here, and leaves through a health check of `/healthz`.
        let leaving = records().filter(|record| {
            let checks_node = record
                .health_check
                .as_ref()
                .is_some_and(|url| url.ends_with("/healthz"));
            (self.has_address_of(record) || checks_node) && with_alternative.contains(&record.name)
        });
        DETECTION_SECONDS.saturating_add(leaving.filter_map(|record| record.ttl).max().unwrap_or(0))
    }
}
