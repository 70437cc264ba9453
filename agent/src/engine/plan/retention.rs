//! Retention of stopped tasks' records and logs.
//!
//! Logs must stay readable for as long as the control plane describes the stopped task. The number of tasks is also
//! limited, so that a crash loop cannot fill the disk.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Action, Plan};
use crate::task::{Now, Task, TaskId};
use roadstead_logger::MAX_LOG_SIZE;

/// The maximum number of stopped tasks to retain. The oldest are deleted first.
const MAX_STOPPED_TASKS: usize = 200;

/// Plans the deletion of stopped tasks that are older than `retention` or exceed the limits. Each log counts against
/// `bytes` at its maximum size, which avoids measuring it.
pub(super) fn forget(
    tasks: &BTreeMap<TaskId, Task>,
    retention: Duration,
    bytes: u64,
    now: Now,
    plan: &mut Plan,
) {
    let mut removed: Vec<&Task> = tasks
        .values()
        .filter(|task| task.is_record_only())
        .collect();
    removed.sort_by_key(|task| std::cmp::Reverse(task.times.stopped_at));
    let mut logs = 0;
    for (newer, task) in removed.into_iter().enumerate() {
        logs += task.containers.len() as u64;
        let left = if newer < MAX_STOPPED_TASKS && logs * MAX_LOG_SIZE <= bytes {
            // Uses the wall clock, because the task may have stopped before this agent started.
            retention.saturating_sub(now.since(task.times.stopped_at))
        } else {
            Duration::ZERO
        };
        let task = task.definition.id.clone();
        plan.at(now.monotonic + left, now.monotonic, Action::Forget { task });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::DesiredTaskState;
    use crate::task::fixture::{now, task};

    const HOUR: Duration = Duration::from_secs(3600);

    /// Returns a task that has been removed from the runtime. `stopped_at` is in milliseconds.
    fn removed(number: usize, stopped_at: i64) -> (TaskId, Task) {
        let mut task = task(&format!("a{number}"), &["web"]);
        task.want(DesiredTaskState::Gone, now());
        task.released(0);
        task.removed();
        task.times.stopped_at = stopped_at;
        (task.definition.id.clone(), task)
    }

    fn forgotten(tasks: &BTreeMap<TaskId, Task>, now: Now) -> (Vec<String>, Plan) {
        let mut plan = Plan::default();
        forget(tasks, HOUR, u64::MAX, now, &mut plan);
        let ids = plan.actions.iter().map(|action| action.task().to_string());
        (ids.collect(), plan)
    }

    #[test]
    fn the_oldest_go_where_their_logs_could_take_more_than_their_share() {
        let (tasks, mut plan) = (
            BTreeMap::from([removed(1, 400), removed(2, 500)]),
            Plan::default(),
        );
        forget(&tasks, HOUR, MAX_LOG_SIZE, now(), &mut plan);
        let ids = plan.actions.iter().map(|action| action.task().to_string());
        assert_eq!(Vec::from_iter(ids), ["a1"]);
    }

    #[test]
    fn a_stopped_task_is_kept_for_the_retention_and_then_forgotten() {
        let tasks = BTreeMap::from([removed(1, 500)]);
        let (ids, plan) = forgotten(&tasks, now());
        assert!(ids.is_empty());
        let (ids, _) = forgotten(
            &tasks,
            Now {
                wall: 3_600_500,
                ..now()
            },
        );
        assert_eq!(ids, ["a1"]);
        assert!(plan.wake.is_some(), "nobody would look again");
    }

    #[test]
    fn only_the_newest_are_kept() {
        let tasks: BTreeMap<_, _> = (0..MAX_STOPPED_TASKS + 2)
            .map(|number| removed(number, i64::try_from(number).unwrap()))
            .collect();
        let (mut ids, _) = forgotten(&tasks, now());
        ids.sort();
        assert_eq!(ids, ["a0", "a1"]);
    }

    #[test]
    fn a_task_that_is_still_wanted_is_not_counted() {
        let (id, mut task) = removed(1, 0);
        task.want(DesiredTaskState::Stopped, now());
        let tasks = BTreeMap::from([(id, task)]);
        let later = Now {
            wall: i64::MAX,
            ..now()
        };
        assert!(forgotten(&tasks, later).0.is_empty());
    }
}
