//! Feeds the load balancers' reports into the decision to scale services to and from zero.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use roadstead_core::scaling::idle::{Activity, IdleTimers};
use roadstead_core::{ClusterState, Command};

use super::{LeaderTerm, targets};
use crate::clock;

pub(super) fn decide(
    state: &ClusterState,
    leader_term: &LeaderTerm,
    timers: &mut IdleTimers,
) -> Vec<Command> {
    let in_flight = LazyCell::new(|| in_flight(leader_term));
    timers.decide(
        state,
        clock::now(),
        &leader_term.presence.queues(),
        |service| {
            let mut sum = Activity {
                is_incomplete: !targets::silent_nodes(state, leader_term).is_empty(),
                ..Activity::default()
            };
            for group in service.spec.target_groups() {
                leader_term.presence.add_activity(group, &mut sum);
                sum.in_flight += in_flight
                    .get(&state.arns().target_group(group))
                    .unwrap_or(&0);
            }
            sum
        },
    )
}

/// Counts the requests that targets are serving, by the ARN of their group.
fn in_flight(leader_term: &LeaderTerm) -> BTreeMap<String, u64> {
    let mut groups = BTreeMap::new();
    for report in leader_term.presence.reports() {
        for target in report.targets.iter().filter(|target| target.under_way > 0) {
            *groups.entry(target.target_group_arn.clone()).or_default() += target.under_way;
        }
    }
    groups
}
