//! The weights of listener rules that forward to a service with two target groups.
//!
//! They are derived from the service's primary deployment and never stored. So a rollback moves them in the same command, and
//! a user who writes a rule again cannot send requests to the group that is empty.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::ClusterState;
use crate::id::{ListenerRef, RuleId, TargetGroupName};
use crate::state::keys::ServiceKey;
use crate::state::load_balancer::{Forward, Listener};
use crate::state::service::{
    ALL_TRAFFIC, Activity, RolloutState, Service, ServiceLoadBalancer, ServiceStatus,
};
use crate::state::task::Task;

/// The share of traffic, in permille, sent to the primary deployment's target groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Shares {
    pub production: u32,
    pub test: u32,
}

/// Returns the shares of a service's primary deployment.
#[must_use]
pub fn shares(state: &ClusterState, service: &Service) -> Shares {
    let primary = service.primary();
    let progress = &primary.progress;
    if !progress.keeps_old_tasks() {
        return Shares {
            production: ALL_TRAFFIC,
            test: ALL_TRAFFIC,
        };
    }
    let serves = |task: &Arc<Task>| service.is_primary(task) && task.is_running();
    let mut shares = Shares::default();
    // While none of the new tasks runs, the old ones take their share too.
    if primary.rollout_state == RolloutState::Failed
        || !state.live_tasks_of(&service.id).any(serves)
    {
        return shares;
    }
    for (_, activity) in &progress.steps[..=progress.step] {
        match activity {
            Activity::ShiftTest => shares.test = ALL_TRAFFIC,
            Activity::Shift { permille } => shares.production = *permille,
            Activity::Hook(_) | Activity::ScaleUp | Activity::Bake { .. } => {}
        }
    }
    shares
}

/// The two target groups of a service.
#[derive(Debug, Clone, Copy)]
struct Pair<'a> {
    balancer: &'a ServiceLoadBalancer,
    /// Whether the primary deployment has the alternate group.
    alternate: bool,
    shares: Shares,
}

/// The weights of all services that have two target groups.
#[derive(Debug, Default)]
pub struct Weights<'a>(BTreeMap<&'a TargetGroupName, Pair<'a>>);

impl<'a> Weights<'a> {
    /// Reads them from a snapshot.
    #[must_use]
    pub fn from_state(state: &'a ClusterState) -> Self {
        let mut pairs = BTreeMap::new();
        for service in state
            .services
            .find(ServiceKey::Paired)
            .filter(|service| service.status != ServiceStatus::Inactive)
        {
            for balancer in service
                .spec
                .load_balancers
                .iter()
                .filter(|balancer| balancer.advanced.is_some())
            {
                let pair = Pair {
                    balancer,
                    alternate: service.primary().alternate,
                    shares: shares(state, service),
                };
                pairs.extend(balancer.target_groups().map(|group| (group, pair)));
            }
        }
        Self(pairs)
    }

    /// Returns everything on which the weights depend, apart from the listeners.
    #[must_use]
    pub fn inputs(&self) -> Vec<(ServiceLoadBalancer, bool, Shares)> {
        let pairs = self.0.values();
        pairs
            .map(|pair| (pair.balancer.clone(), pair.alternate, pair.shares))
            .collect()
    }

    /// Returns a listener with the effective weights sent to load balancers.
    #[must_use]
    pub fn in_force(&self, listener: &Listener) -> Listener {
        self.weighted(listener, |_, weighted| Some(weighted))
    }

    /// Returns a listener as users read it. A rule that names both groups shows their weights, as in ECS. One that names a
    /// single group stays as it was written, so that Terraform and `ctl apply` find nothing to change.
    #[must_use]
    pub fn described(&self, listener: &Listener) -> Listener {
        self.weighted(listener, |written, weighted| {
            (written.len() == weighted.len()).then_some(weighted)
        })
    }

    fn weighted(
        &self,
        listener: &Listener,
        choose: fn(&[Forward], Vec<Forward>) -> Option<Vec<Forward>>,
    ) -> Listener {
        let mut changed = listener.clone();
        let default = listener.id.default_rule();
        let rules = changed
            .rules
            .iter_mut()
            .map(|(id, rule)| (&*id, &mut rule.action));
        for (rule, action) in rules.chain([(&default, &mut changed.default)]) {
            if let Some(groups) = action.forwards_mut()
                && groups
                    .iter()
                    .any(|group| self.0.contains_key(&group.target_group))
                && let Some(weighted) = choose(groups, self.split(&listener.id, rule, groups))
            {
                *groups = weighted;
            }
        }
        changed
    }

    /// Splits a service's weight in a rule between its two target groups. Other groups keep their share.
    fn split(&self, listener: &ListenerRef, rule: &RuleId, written: &[Forward]) -> Vec<Forward> {
        let mut weights: BTreeMap<&TargetGroupName, u32> = BTreeMap::new();
        for Forward {
            target_group,
            weight,
        } in written
        {
            let Some(pair) = self.0.get(target_group) else {
                weights.insert(target_group, weight * ALL_TRAFFIC);
                continue;
            };
            let test_rule = pair
                .balancer
                .advanced
                .as_ref()
                .and_then(|advanced| advanced.test_rule.as_ref());
            let is_test = test_rule.is_some_and(|test| test.names(listener, rule));
            let share = if is_test {
                pair.shares.test
            } else {
                pair.shares.production
            };
            *weights
                .entry(pair.balancer.group(pair.alternate))
                .or_default() += weight * share;
            *weights
                .entry(pair.balancer.group(!pair.alternate))
                .or_default() += weight * (ALL_TRAFFIC - share);
        }
        let total = u64::from(weights.values().sum::<u32>().max(1));
        // In percent where that is exact, else in thousandths. A weight is at most 999.
        let is_exact = weights
            .values()
            .all(|weight| (u64::from(*weight) * 100).is_multiple_of(total));
        let scale = if is_exact { 100 } else { 1000 };
        let forward = |(group, weight): (&TargetGroupName, u32)| Forward {
            target_group: group.clone(),
            weight: (u64::from(weight) * scale).div_ceil(total).min(999) as u32,
        };
        weights.into_iter().map(forward).collect()
    }
}
