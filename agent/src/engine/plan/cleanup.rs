//! Postpones the cleanup of stopped tasks while others are starting. In a rollout, it would take CPU time from the next launches.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Action, Plan};
use crate::task::{DesiredTaskState, Now, Phase, Task, TaskId};

/// Longer than the usual gap between two launches of a rollout.
const GAP: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(2);

pub(super) fn postpone(tasks: &BTreeMap<TaskId, Task>, now: Now, plan: &mut Plan) {
    let age = |time: i64| Duration::from_millis(now.wall.abs_diff(time));
    let mut containers = tasks
        .values()
        .filter(|task| !task.is_ending())
        .flat_map(|task| &task.containers);
    let is_launching = containers
        .any(|container| container.phase == Phase::Launching || age(container.started_at) < GAP);
    // It may be waiting for a port of a stopped task.
    let is_overdue = |action: &Action| matches!(action, Action::Launch { task, .. } if age(tasks[task].times.pull_stopped_at) >= GAP);
    if !is_launching || plan.actions.iter().any(is_overdue) {
        return;
    }
    for action in std::mem::take(&mut plan.actions) {
        let task = &tasks[action.task()];
        let can_wait = matches!(action, Action::Release { .. } | Action::Remove { .. })
            && task.wanted != DesiredTaskState::Running
            && task.definition.volume_generations.is_empty()
            && !task.is_evicted()
            && task.has_stopped()
            && age(task.times.stopped_at) < MAX_DELAY;
        let delay = if can_wait { GAP } else { Duration::ZERO };
        plan.at(now.monotonic + delay, now.monotonic, action);
    }
}
