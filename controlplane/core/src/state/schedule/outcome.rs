//! Determines whether a run of a schedule has succeeded.

use serde::Serialize;

use crate::id::TaskId;
use crate::state::schedule::{Run, Schedule};
use crate::state::task::{Container, StopCode, Task};
use crate::{ClusterState, Timestamp, wording};

pub(crate) enum Outcome {
    Succeeded,
    Failed(String, Option<TaskId>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum RunStatus {
    Waiting,
    Running,
    Skipped,
    /// Its tasks succeeded, or a user stopped them.
    Finished,
    Failed,
}

/// One run of a schedule, as the console shows it.
#[derive(Debug, Serialize)]
pub struct RunReport {
    pub due: Timestamp,
    pub status: RunStatus,
    pub tasks: Vec<TaskId>,
    /// How its tasks ended, or why none started.
    pub reason: String,
    pub acknowledged: bool,
}

impl RunReport {
    pub(crate) fn needs_attention(&self) -> bool {
        self.status == RunStatus::Failed && !self.acknowledged
    }
}

/// Returns the runs of a schedule, newest first.
#[must_use]
pub fn run_reports(state: &ClusterState, schedule: &Schedule) -> Vec<RunReport> {
    let older = schedule.older_failure.iter().map(|run| RunReport {
        due: run.due,
        status: RunStatus::Failed,
        tasks: run.tasks.clone(),
        reason: run.reason.clone(),
        acknowledged: false,
    });
    let recent = schedule.runs.iter();
    recent
        .map(|run| run_report(state, schedule, run))
        .chain(older)
        .collect()
}

pub(crate) fn run_report(state: &ClusterState, schedule: &Schedule, run: &Run) -> RunReport {
    let status = match outcome(state, schedule, run) {
        Some(Outcome::Succeeded) => RunStatus::Finished,
        Some(Outcome::Failed(..)) => RunStatus::Failed,
        None if run.tasks.is_ok() => RunStatus::Running,
        None if run.was_skipped() => RunStatus::Skipped,
        None => RunStatus::Waiting,
    };
    let (tasks, reason) = match &run.tasks {
        Ok(tasks) => {
            let ends = tasks.iter().filter_map(|id| run.end_of(state, id));
            (tasks.clone(), Vec::from_iter(ends).join("; "))
        }
        Err(reason) => (Vec::new(), reason.clone()),
    };
    RunReport {
        due: run.due,
        status,
        tasks,
        reason,
        acknowledged: schedule.acknowledged.contains(&run.due),
    }
}

/// Returns `None` for a run that is waiting, running, or was skipped on purpose.
pub(crate) fn outcome(state: &ClusterState, schedule: &Schedule, run: &Run) -> Option<Outcome> {
    let tasks = match &run.tasks {
        Ok(tasks) => Vec::from_iter(tasks.iter().filter_map(|id| state.tasks.get(id))),
        Err(_) if run.was_skipped() || schedule.next == Some(run.due) => return None,
        Err(reason) => {
            return Some(Outcome::Failed(
                format!("Its last run did not start: {reason}"),
                None,
            ));
        }
    };
    match tasks
        .iter()
        .find(|task| has_failed_job(state, task))
        .map(|task| &task.id)
        .or(run.failed.as_ref())
    {
        Some(id) => Some(Outcome::Failed(
            format!("Its last run failed: {}", run.end_of(state, id)?),
            Some(id.clone()),
        )),
        None => tasks
            .iter()
            .all(|task| task.stopped())
            .then_some(Outcome::Succeeded),
    }
}

/// Returns whether a scheduled task has ended without doing its work, which includes the loss of its host.
pub(crate) fn has_failed_job(state: &ClusterState, task: &Task) -> bool {
    let essential = essential_containers(state, task);
    task.stopped()
        && task.stop_code != Some(StopCode::UserInitiated)
        && (!have_succeeded(&essential, task.stop_code)
            || task
                .stopped_reason
                .as_ref()
                .is_some_and(|reason| reason.starts_with(wording::EXCEEDED)))
}

/// Returns the containers whose exit ends a task.
#[must_use]
pub fn essential_containers<'a>(state: &ClusterState, task: &'a Task) -> Vec<&'a Container> {
    let defined = state
        .task_definitions
        .get(&task.task_definition)
        .map_or(&[][..], |definition| &definition.content.containers);
    task.containers
        .iter()
        .filter(|container| {
            defined
                .iter()
                .all(|own| own.essential || own.name != container.name)
        })
        .collect()
}

/// When the work is done, essential sidecars get SIGTERM, and SIGKILL if they ignore it. After a quick job, they never start.
fn have_succeeded(containers: &[&Container], stop_code: Option<StopCode>) -> bool {
    let is_clean = |container: &&Container| {
        matches!(
            (container.exit_code, stop_code),
            (Some(0 | 137 | 143), _) | (None, Some(StopCode::EssentialContainerExited))
        ) && container
            .reason
            .as_ref()
            .is_none_or(|reason| !reason.starts_with("OutOfMemory"))
    };
    containers
        .iter()
        .any(|container| container.exit_code == Some(0))
        && containers.iter().all(is_clean)
}
