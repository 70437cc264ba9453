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
    let groups = LazyCell::new(|| by_target_group(leader_term));
    timers.decide(state, clock::now(), |service| {
        let mut sum = Activity {
            is_incomplete: !targets::silent_nodes(state, leader_term).is_empty(),
            ..Activity::default()
        };
        for group in service
            .spec
            .target_groups()
            .filter_map(|name| groups.get(&state.arns().target_group(name)))
        {
            sum.responses += group.responses;
            sum.in_flight += group.in_flight;
            sum.waiting += group.waiting;
        }
        sum
    })
}

fn by_target_group(leader_term: &LeaderTerm) -> BTreeMap<String, Activity> {
    let mut groups = BTreeMap::<String, Activity>::new();
    for report in leader_term.presence.reports() {
        for traffic in &report.target_groups {
            let group = groups.entry(traffic.arn.clone()).or_default();
            group.responses += traffic
                .by_target
                .iter()
                .chain(&traffic.by_load_balancer)
                .sum::<u64>();
            group.waiting += u64::from(traffic.waiting);
        }
        for target in report.targets.iter().filter(|target| target.under_way > 0) {
            groups
                .entry(target.target_group_arn.clone())
                .or_default()
                .in_flight += target.under_way;
        }
    }
    groups
}
