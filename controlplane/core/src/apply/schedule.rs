//! Stores and deletes schedules, and records their runs.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::id::ClusterName;
use crate::state::ClusterState;
use crate::state::limits::MAX_SCHEDULES;
use crate::state::schedule::{FailedRun, Run, Schedule, ScheduleId, ScheduledRun, outcome};
use crate::state::task::Task;
use crate::state::task_definition::validate::is_name;
use crate::{Event, Rejection};

const MAX_RUNS: usize = 20;
const MAX_NAME_LENGTH: usize = 64;
const MAX_REQUEST_SIZE: usize = 32 * 1024;

impl ClusterState {
    pub(super) fn put_schedule(
        &mut self,
        id: ScheduleId,
        mut schedule: Schedule,
        before: Option<u64>,
    ) -> Result<Vec<Event>, Rejection> {
        self.active_cluster(&id.cluster)?;
        if !is_name(&id.name) || id.name.len() > MAX_NAME_LENGTH {
            return Err(Rejection::invalid(format!(
                "The name of a schedule must have 1 to {MAX_NAME_LENGTH} letters, digits, hyphens or underscores."
            )));
        }
        self.check_schedule_version(&id, before)?;
        let is_full = before.is_none() && self.schedules.len() >= MAX_SCHEDULES;
        if is_full || schedule.request.len() > MAX_REQUEST_SIZE {
            let text = format!(
                "The limit is {MAX_SCHEDULES} schedules, with requests of at most {MAX_REQUEST_SIZE} bytes each."
            );
            return Err(Rejection::limit_exceeded(text));
        }
        schedule.version = self.version;
        self.schedules.insert(id.clone(), Arc::new(schedule));
        Ok(vec![Event::ScheduleChanged(id)])
    }

    pub(super) fn delete_schedule(&mut self, id: ScheduleId) -> Result<Vec<Event>, Rejection> {
        self.schedule(&id)?;
        self.schedules.remove(&id);
        Ok(vec![Event::ScheduleChanged(id)])
    }

    pub(super) fn run_schedule(
        &mut self,
        id: ScheduleId,
        run: ScheduledRun,
    ) -> Result<Vec<Event>, Rejection> {
        self.check_schedule_version(&id, Some(run.version))?;
        let mut schedule = Schedule::clone(self.schedule(&id)?);
        let mut events = vec![Event::ScheduleChanged(id.clone())];
        let tasks = match run.tasks {
            Ok(tasks) => {
                schedule.last_tasks = tasks.iter().map(|task| task.id.clone()).collect();
                events.extend(self.start_tasks(tasks, run.at)?);
                Ok(schedule.last_tasks.clone())
            }
            Err(why) => Err(why),
        };
        schedule.runs.retain(|existing| existing.due != run.due);
        schedule.runs.push_front(Run {
            due: run.due,
            tasks,
            ends: BTreeMap::new(),
            failed: None,
        });
        if let Some(oldest) = schedule.runs.get(MAX_RUNS) {
            let report = outcome::run_report(self, &schedule, oldest);
            if report.needs_attention() {
                schedule.older_failure = Some(Box::new(FailedRun {
                    due: report.due,
                    tasks: report.tasks,
                    reason: report.reason,
                }));
            }
        }
        schedule.runs.truncate(MAX_RUNS);
        schedule.next = run.next;
        schedule.version = self.version;
        self.schedules.insert(id, Arc::new(schedule));
        Ok(events)
    }

    /// Records the outcome of a task that is being removed from the state, so it stays in the run history.
    pub(super) fn record_scheduled_outcome(&mut self, task: &Task) {
        let Some(id) = task.schedule_id() else { return };
        let has_failed = outcome::has_failed_job(self, task);
        let Some(schedule) = self.schedules.get_mut(&id).map(Arc::make_mut) else {
            return;
        };
        let has_it = |run: &&mut Run| {
            run.tasks
                .iter()
                .flatten()
                .any(|task_id| *task_id == task.id)
        };
        if let Some(run) = schedule.runs.iter_mut().find(has_it) {
            run.ends.insert(
                task.id.clone(),
                format!("{:.255}", task.detailed_stop_reason()),
            );
            if has_failed {
                run.failed = Some(task.id.clone());
            }
            schedule.version = self.version;
        }
    }

    /// Deletes the schedules of a cluster that is deleted.
    pub(super) fn delete_schedules_of(&mut self, cluster: &ClusterName) {
        let all = std::mem::take(&mut self.schedules).into_iter();
        self.schedules = all.filter(|(id, _)| id.cluster != *cluster).collect();
    }

    fn check_schedule_version(&self, id: &ScheduleId, seen: Option<u64>) -> Result<(), Rejection> {
        if self.schedules.get(id).map(|schedule| schedule.version) == seen {
            return Ok(());
        }
        Err(Rejection::stale(format!(
            "schedule {} has changed meanwhile",
            id.name
        )))
    }
}
