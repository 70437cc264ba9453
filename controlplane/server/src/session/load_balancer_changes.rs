//! Finds what has changed since a node's last routing table, so that a rollout sends only its own target groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::id::{NodeId, TargetGroupName};
use roadstead_core::state::service::ServiceLoadBalancer;
use roadstead_core::targets;
use roadstead_core::weights::{Shares, Weights};
use roadstead_proto::lb::{Table, TargetGroup};

use super::{load_balancer_convert as convert, load_balancer_rollouts as rollouts};
use crate::network;

/// The table that a node has.
#[derive(Debug)]
pub(super) struct SentTable {
    revision: u64,
    servers: Vec<String>,
    /// By ARN.
    groups: BTreeMap<String, TargetGroup>,
    weights: Vec<(ServiceLoadBalancer, bool, Shares)>,
    /// The newest state that was compared. An older one would keep its memory in use.
    seen: Arc<ClusterState>,
    stale_groups: BTreeSet<TargetGroupName>,
    has_stale_routes: bool,
}

impl SentTable {
    pub(super) fn new(table: &Table, state: &Arc<ClusterState>) -> Self {
        let groups = table.target_groups.iter();
        Self {
            revision: table.revision,
            servers: table.servers.clone(),
            groups: groups
                .map(|group| (group.target_group_arn.clone(), group.clone()))
                .collect(),
            weights: Weights::from_state(state).inputs(),
            seen: Arc::clone(state),
            stale_groups: BTreeSet::new(),
            has_stale_routes: false,
        }
    }

    pub(super) fn observe(&mut self, state: &Arc<ClusterState>) {
        let seen = std::mem::replace(&mut self.seen, Arc::clone(state));
        if Arc::ptr_eq(&seen, state) {
            return;
        }

        self.has_stale_routes |= seen.routes_version.0 != state.routes_version.0
            || !seen.load_balancers.ptr_eq(&state.load_balancers)
            || !seen.listeners.ptr_eq(&state.listeners)
            || !seen.target_groups.ptr_eq(&state.target_groups);
        self.stale_groups
            .extend(targets::changed_groups(&seen, state).into_iter().cloned());
    }

    /// Returns the changes up to the state that was observed last, or `None` if the node needs a whole table.
    pub(super) fn take_changes(&mut self, node: &NodeId, servers: &[String]) -> Option<Table> {
        let state = &self.seen;
        if self.has_stale_routes
            || self.servers != servers
            || self.weights != Weights::from_state(state).inputs()
        {
            return None;
        }

        let mut table = convert::groups(state, &std::mem::take(&mut self.stale_groups));
        rollouts::add(&mut table, state);
        network::table::adapt_targets(&mut table, state, node);

        for mut group in std::mem::take(&mut table.target_groups) {
            // These also depend on the listeners, which have not changed.
            let sent = self.groups.get_mut(&group.target_group_arn)?;
            group.health_check.clone_from(&sent.health_check);
            group.prefers_own_zone = sent.prefers_own_zone;

            if group != *sent {
                sent.clone_from(&group);
                table.target_groups.push(group);
            }
        }
        table.base_revision = std::mem::replace(&mut self.revision, table.revision);
        // A base of 0 would mean a whole table.
        (table.base_revision != 0).then_some(table)
    }
}
