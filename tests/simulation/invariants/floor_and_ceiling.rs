//! A rolling deployment stays between its floor (minimum healthy percent) and its ceiling (maximum percent).
//!
//! This covers only the control plane's own actions. It never stops a task if that leaves fewer healthy tasks than the
//! floor, as far as it knows at the time. It never starts a task if that leaves more desired tasks than the ceiling.
//! Host failures and user-initiated stops may take a service below the floor.

use std::collections::BTreeSet;

use roadstead_core::fitness::{Fitness, fitness};
use roadstead_core::id::ServiceId;
use roadstead_core::state::task::{DesiredStatus, LastStatus, StopCode, TargetHealth, Task};
use roadstead_core::{ClusterState, Command, Timestamp};

use super::Name::FloorAndCeiling;
use crate::user::STOPPED_BY_USER;
use crate::world::World;

pub(crate) fn check(world: &World, before: &ClusterState, command: &Command, after: &ClusterState) {
    match command {
        Command::StartTasks { tasks, .. } => {
            let started = tasks
                .iter()
                .filter_map(|task| after.tasks.get(&task.id)?.service_id());
            // Daemons are counted per host and have their own invariant.
            let started = started.filter(|id| !after.services[id].spec.settings.is_daemon());
            for id in started.collect::<BTreeSet<_>>() {
                ceiling(world, before, &id, after);
            }
        }
        Command::StopTasks {
            tasks,
            reason,
            at,
            code,
        } if reason != STOPPED_BY_USER && *code != StopCode::Displaced => {
            let stopped = tasks
                .iter()
                .filter_map(|id| before.tasks.get(id)?.service_id());
            let stopped = stopped.filter(|id| {
                after
                    .services
                    .get(id)
                    .is_some_and(|service| !service.spec.settings.is_daemon())
            });
            for id in stopped.collect::<BTreeSet<_>>() {
                floor(world, before, &id, after, *at);
            }
        }
        _ => {}
    }
}

fn ceiling(world: &World, before: &ClusterState, id: &ServiceId, after: &ClusterState) {
    let (_, ceiling) = bounds(after, id);
    let wanted = |state: &ClusterState| {
        let tasks = state.live_tasks_of(id);
        let wanted = tasks.filter(|task| task.desired_status == DesiredStatus::Running);
        // Each side of a canary has a ceiling of its own.
        let (one, other): (Vec<_>, Vec<_>) = wanted.partition(|task| task.is_alternate());
        one.len().max(other.len())
    };
    let (had, has) = (wanted(before), wanted(after));
    if has > had && has > ceiling {
        let text = format!("{id} has {has} tasks over a ceiling of {ceiling}");
        world.violated(FloorAndCeiling, text);
    }
}

fn floor(
    world: &World,
    before: &ClusterState,
    id: &ServiceId,
    after: &ClusterState,
    at: Timestamp,
) {
    let (floor, _) = bounds(after, id);
    let (had, has) = (healthy(before, id, at), healthy(after, id, at));
    if has < had && has < floor {
        let text = format!("{id} went from {had} to {has} healthy tasks under a floor of {floor}");
        world.violated(FloorAndCeiling, text);
    }
}

/// Computes the floor (rounded up) and the ceiling (rounded down) independently of the code under test.
fn bounds(state: &ClusterState, id: &ServiceId) -> (usize, usize) {
    let spec = &state.services[id].spec;
    let desired = spec.desired_count as usize;
    let limits = spec.deployment_configuration;
    let floor = (desired * limits.minimum_healthy_percent as usize).div_ceil(100);
    (floor, desired * limits.maximum_percent as usize / 100)
}

fn healthy(state: &ClusterState, id: &ServiceId, now: Timestamp) -> usize {
    let service = &state.services[id];
    let fit = |task: &Task| {
        if service.spec.load_balancers.is_empty() {
            return fitness(state, service, task, now) == Fitness::Healthy;
        }
        // Counted independently of the code under test.
        task.desired_status == DesiredStatus::Running
            && task.last_status == LastStatus::Running
            && task.is_alternate() == service.serves_from_alternate()
            && state
                .target_groups_of(task)
                .all(|group| task.target_health.get(group) == Some(&TargetHealth::Healthy))
    };
    state.live_tasks_of(id).filter(|task| fit(task)).count()
}
