//! Scheduled tasks.
//!
//! A single command starts the tasks and advances the schedule, conditional on the schedule's version. Each occurrence
//! therefore starts its tasks only once, even if several leaders try.

pub mod outcome;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::task::{NewTask, Task};
use crate::advice::SKIP_IF_RUNNING;
use crate::calendar::{Calendar, MAX_SCHEDULE_DELAY};
use crate::id::{ClusterName, TaskId};
use crate::{Cause, Exception, Rejection, Timestamp};

const CLOCK_CORRECTION: Duration = Duration::from_hours(3);
/// Suffix of the reason recorded when `skip_if_running` skips a run.
const SKIPPED: &str = "of an earlier run has not stopped";

/// Prefix of a scheduled task's `startedBy`. The schedule name follows it.
pub const STARTED_BY: &str = "schedule/";

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScheduleId {
    pub cluster: ClusterName,
    pub name: String,
}

/// A RunTask request and the times at which it runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub expression: String,
    pub timezone: Option<String>,
    /// The start time for rate expressions.
    pub origin: Timestamp,
    /// No run starts after this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<Timestamp>,
    /// The request of RunTask, in AWS's JSON.
    pub request: String,
    pub skip_if_running: bool,
    pub paused: bool,
    /// The next occurrence. `None` while paused and after the final occurrence.
    pub next: Option<Timestamp>,
    /// Newest first.
    pub runs: VecDeque<Run>,
    /// The due times of the failed runs that a user has acknowledged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub acknowledged: Vec<Timestamp>,
    /// The newest unacknowledged failure that no longer fits in `runs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older_failure: Option<Box<FailedRun>>,
    /// The tasks of the last run that started any.
    pub last_tasks: Vec<TaskId>,
    /// The version of the state in which it last changed.
    pub version: u64,
}

/// The outcome of one occurrence of a schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    pub due: Timestamp,
    /// The tasks that started, or why none did.
    pub tasks: Result<Vec<TaskId>, String>,
    /// Stop reasons of the tasks that have since been removed from the state.
    pub ends: BTreeMap<TaskId, String>,
    /// One of the removed tasks that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<TaskId>,
}

/// Summary of a failed run that has dropped out of the schedule's history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRun {
    pub due: Timestamp,
    pub tasks: Vec<TaskId>,
    pub reason: String,
}

impl Task {
    pub(crate) fn schedule_id(&self) -> Option<ScheduleId> {
        Some(ScheduleId {
            name: self
                .started_by
                .as_ref()?
                .strip_prefix(STARTED_BY)?
                .to_owned(),
            cluster: self.cluster.clone(),
        })
    }
}

impl Run {
    pub(crate) fn was_skipped(&self) -> bool {
        self.tasks
            .as_ref()
            .is_err_and(|reason| reason.ends_with(SKIPPED))
    }

    /// Returns why one of the run's tasks stopped, if it has.
    #[must_use]
    pub fn end_of(&self, state: &ClusterState, id: &TaskId) -> Option<String> {
        match state.tasks.get(id) {
            Some(task) => task.stopped().then(|| task.detailed_stop_reason()),
            None => self.ends.get(id).cloned(),
        }
    }
}

/// The leader's decision for a schedule that is due.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ScheduledRun {
    /// The version of the schedule that the leader has seen.
    pub version: u64,
    pub due: Timestamp,
    pub tasks: Result<Vec<NewTask>, String>,
    pub next: Option<Timestamp>,
    pub at: Timestamp,
}

impl Schedule {
    /// Parses the schedule expression.
    ///
    /// # Errors
    /// Fails if the expression or time zone is invalid.
    pub fn calendar(&self) -> Result<Calendar, String> {
        Calendar::parse(&self.expression, self.timezone.as_deref(), self.origin)
    }

    /// Returns the first occurrence after `now` that lies between `origin` and `ends_at`.
    ///
    /// # Errors
    /// Fails if the expression or time zone is invalid.
    pub fn next_after(&self, now: Timestamp) -> Result<Option<Timestamp>, String> {
        let next = self
            .calendar()?
            .next_after(now.max(Timestamp(self.origin.0 - 1)));
        Ok(next.filter(|next| self.ends_at.is_none_or(|end| *next <= end)))
    }

    /// Decides whether to run now. If several occurrences are overdue, only the latest runs. If `place` finds no
    /// capacity, each pass retries until the run's deadline.
    pub fn decide(
        &self,
        state: &ClusterState,
        now: Timestamp,
        place: impl FnOnce() -> Result<Vec<NewTask>, String>,
    ) -> Option<ScheduledRun> {
        let first = match self.next? {
            next if next <= now => next,
            _ => self.due_after_clock_correction(now)?,
        };
        let run = |due, tasks, next| {
            Some(ScheduledRun {
                version: self.version,
                due,
                tasks,
                next,
                at: now,
            })
        };
        let calendar = match self.calendar() {
            Ok(calendar) => calendar,
            Err(why) => return run(first, Err(why), None),
        };
        let due = calendar.last_until(now).unwrap_or(first).max(first);
        let next = self.next_after(now).ok().flatten();
        let tried = self.runs.front().filter(|run| run.due == due);
        let trouble = tried.and_then(|run| run.tasks.as_ref().err());
        if now.since(due) > MAX_SCHEDULE_DELAY {
            let why = trouble.map_or("the control plane had no leader", String::as_str);
            return run(due, Err(format!("given up after an hour: {why}")), next);
        }
        if let Some(task) = self.blocking_task(state) {
            return run(due, Err(format!("task {} {SKIPPED}", task.id)), next);
        }
        // Otherwise a frequent schedule would fill the queue, and its runs would start all at once.
        let is_waiting = self
            .last_tasks
            .iter()
            .filter_map(|id| state.tasks.get(id))
            .any(|task| task.is_provisioning());
        let placed = if is_waiting {
            Err("an earlier run is still waiting for room".to_owned())
        } else {
            place()
        };
        match placed {
            Ok(tasks) => run(due, Ok(tasks), next),
            Err(why) if trouble == Some(&why) => None,
            Err(why) => run(due, Err(why), Some(due)),
        }
    }

    /// Returns the occurrence that is due after a large backward clock jump, detected by a run far in the future. As in
    /// cron, a smaller jump does not repeat runs.
    fn due_after_clock_correction(&self, now: Timestamp) -> Option<Timestamp> {
        self.runs
            .iter()
            .find(|run| run.due.since(now) > CLOCK_CORRECTION && Some(run.due) <= self.next)?;
        let due = self.calendar().ok()?.last_until(now)?;
        let is_new = self.runs.iter().all(|run| run.due != due);
        (is_new && self.origin <= due && now.since(due) <= MAX_SCHEDULE_DELAY).then_some(due)
    }

    /// Returns an extra run that starts now and leaves the next scheduled run in place.
    ///
    /// # Errors
    /// Fails if an earlier run blocks this one, or if `place` fails.
    pub fn run_now(
        &self,
        state: &ClusterState,
        now: Timestamp,
        place: impl FnOnce() -> Result<Vec<NewTask>, Rejection>,
    ) -> Result<ScheduledRun, Rejection> {
        if let Some(task) = self.blocking_task(state) {
            return Err(Rejection::invalid(format!(
                "Task {} of an earlier run has not stopped, and the schedule has {SKIP_IF_RUNNING}. Wait for the task, or stop it.",
                task.id
            )));
        }
        Ok(ScheduledRun {
            version: self.version,
            due: now,
            tasks: Ok(place()?),
            next: self.next,
            at: now,
        })
    }

    /// Acknowledges the failed runs with these due times.
    pub fn acknowledge(&mut self, state: &ClusterState, seen: &[Timestamp]) {
        self.older_failure.take_if(|run| seen.contains(&run.due));
        self.acknowledged = outcome::run_reports(state, self)
            .into_iter()
            .filter(|run| run.acknowledged || (run.needs_attention() && seen.contains(&run.due)))
            .map(|run| run.due)
            .collect();
    }

    /// Returns a task of an earlier run that prevents another run.
    pub(crate) fn blocking_task<'a>(&self, state: &'a ClusterState) -> Option<&'a Arc<Task>> {
        let mut earlier = self.last_tasks.iter().filter_map(|id| state.tasks.get(id));
        earlier.find(|task| self.skip_if_running && state.is_awaited(task))
    }
}

impl ClusterState {
    /// Returns the schedule.
    ///
    /// # Errors
    /// `ResourceNotFoundException`.
    pub fn schedule(&self, id: &ScheduleId) -> Result<&Arc<Schedule>, Rejection> {
        self.schedules.get(id).ok_or_else(|| {
            let text = format!("Cluster {} has no schedule {}.", id.cluster, id.name);
            Rejection::new(Exception::ResourceNotFoundException, text)
                .because(Cause::ScheduleNotFound)
        })
    }
}
