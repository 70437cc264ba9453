//! A canary's weight increases only while all its tasks are healthy, and it never gets all traffic before its canary
//! share.

use roadstead_core::ClusterState;
use roadstead_core::id::TargetGroupName;
use roadstead_core::state::task::{DesiredStatus, TargetHealth};
use roadstead_core::weights::Weights;

use super::Name::WeightsFollowHealth;
use crate::plan::CANARY_PERCENT;
use crate::world::World;

pub(crate) fn check(world: &World, before: &ClusterState, after: &ClusterState) {
    for (id, service) in &after.services {
        let primary = service.primary();
        let earlier = before.services.get(id).map(|service| service.primary());
        let has_moved = earlier.is_some_and(|earlier| {
            (earlier.id, earlier.progress.step) != (primary.id, primary.progress.step)
        });
        let group = service.spec.target_groups().nth(primary.alternate.into());
        let Some(group) = group.filter(|_| has_moved && primary.progress.side_by_side) else {
            continue;
        };
        let (had, has) = (weight(before, group), weight(after, group));
        let healthy = after.live_tasks_of(id).filter(|task| {
            task.desired_status == DesiredStatus::Running
                && task.task_definition == primary.task_definition
                && task.target_health.get(group) == Some(&TargetHealth::Healthy)
        });
        let (healthy, desired) = (healthy.count(), service.spec.desired_count as usize);
        if has > had && (healthy < desired || (had == 0 && has != CANARY_PERCENT)) {
            let text = format!(
                "the weight of {group} goes from {had} to {has}, with {healthy} of {desired} tasks healthy"
            );
            world.violated(WeightsFollowHealth, text);
        }
    }
}

fn weight(state: &ClusterState, group: &TargetGroupName) -> u32 {
    let weights = Weights::from_state(state);
    let forwards = state
        .listeners
        .values()
        .flat_map(|listener| weights.in_force(listener).default.forwards().to_vec());
    forwards
        .filter(|forward| forward.target_group == *group)
        .map(|forward| forward.weight)
        .sum()
}
