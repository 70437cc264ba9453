//! Health of unattended jobs: scheduled tasks, backups and message delivery.

use serde::Serialize;

use super::{Health, Kind, Row, Rows, sentence};
use crate::automation::Automation;
use crate::document::notification::Channel;
use crate::document::{backup_schedule, readable};
use crate::id::TaskId;
use crate::state::release::{Release, Status};
use crate::state::schedule::{Run, Schedule, ScheduleId};
use crate::state::task::{Container, StopCode, Task};
use crate::{ClusterState, Timestamp};

pub(crate) const BACKUPS: &str = "backups";

/// Returns only the jobs that have a problem.
pub(super) fn rows(state: &ClusterState) -> impl Iterator<Item = Row> {
    let schedules = state
        .schedules
        .iter()
        .filter_map(|(id, one)| schedule(state, id, one));
    let backups = readable::<backup_schedule::Schedule>(state)
        .into_iter()
        .filter_map(|backup| Some(failed(Kind::Backup, BACKUPS, &backup.failure?.1)));
    let channels = readable::<Channel>(state)
        .into_iter()
        .filter_map(|channel| {
            Some(failed(
                Kind::ControlPlane,
                &channel.title(),
                &format!("Delivery to {} fails: {}", channel.target, channel.failure?),
            ))
        });
    let topics = crate::document::sns::problems(state)
        .into_iter()
        .map(|(name, reason)| failed(Kind::ControlPlane, &format!("SNS topic {name}"), &reason));
    let rules = readable::<crate::document::event_rule::EventRule>(state)
        .into_iter()
        .filter_map(|rule| {
            Some(failed(
                Kind::ControlPlane,
                &format!("event rule {}", rule.name),
                &rule.failure?,
            ))
        });
    schedules
        .chain(backups)
        .chain(channels)
        .chain(topics)
        .chain(rules)
        .chain(
            state
                .releases
                .values()
                .filter_map(|release| unfinished_release(state, release)),
        )
}

/// A project has a problem while its newest release is neither complete nor undone.
fn unfinished_release(state: &ClusterState, release: &Release) -> Option<Row> {
    let id = &release.id;
    if release.status != Status::Failed || release.baseline.is_none() {
        return None;
    }
    state
        .unfinished_release(&id.cluster, &id.project)
        .filter(|current| current.id == *id)?;
    let reason = format!(
        "Release {} failed and was not undone, so the services may run different versions ({}). Run `ctl up` or `ctl up --rollback`",
        id.number,
        release.failures.last()?
    );
    Some(Row {
        cluster: Some(id.cluster.clone()),
        project: Some(id.project.clone()),
        ..failed(
            Kind::ControlPlane,
            &format!("project {}", id.project),
            &reason,
        )
    })
}

/// The row of a schedule or rule replaces the one about its last run, so that a refusal is one problem.
pub(super) fn refused(automation: &Automation, reason: &str) -> Row {
    let reason = format!("{}: {reason}", automation.consequence());
    let row = if let Automation::Schedule(id) = automation {
        failed(Kind::Schedule, &id.name, &reason)
    } else if let Automation::RuleTarget { rule, .. } = automation {
        failed(Kind::ControlPlane, &format!("event rule {rule}"), &reason)
    } else {
        failed(Kind::ControlPlane, &automation.to_string(), &reason)
    };
    Row {
        cluster: automation.cluster(),
        ..row
    }
}

fn failed(kind: Kind, name: &str, reason: &str) -> Row {
    Row::healthy(kind, None, name, String::new()).unless(Health::Degraded, Some(sentence(reason)))
}

enum Outcome {
    Succeeded,
    Failed(String, Option<TaskId>),
}

/// A schedule has a problem from a failed run until a later run succeeds, a user acknowledges the run, or the schedule is paused.
fn schedule(state: &ClusterState, id: &ScheduleId, schedule: &Schedule) -> Option<Row> {
    match schedule
        .runs
        .iter()
        .filter(|_| !schedule.paused)
        .find_map(|run| Some((run.due, outcome(state, schedule, run)?)))?
    {
        (_, Outcome::Succeeded) => None,
        (due, _) if schedule.acknowledged.contains(&due) => None,
        (_, Outcome::Failed(reason, failed_task)) => Some(Row {
            cluster: Some(id.cluster.clone()),
            detail: schedule.expression.clone(),
            failed_task,
            ..failed(Kind::Schedule, &id.name, &reason)
        }),
    }
}

/// Adds a row for each schedule with unacknowledged failures, even if later runs have succeeded.
///
/// Only the console shows the added rows. An incident must resolve when the job works again, so that the next failure opens a new one.
pub fn add_unacknowledged_runs(state: &ClusterState, rows: &mut Rows) {
    for (id, schedule) in &state.schedules {
        let mut failures = run_reports(state, schedule);
        failures.retain(RunReport::needs_attention);
        let Some(newest) = failures.first() else {
            continue;
        };
        let reason = format!("An earlier run failed: {}", newest.reason);
        let row = Row {
            cluster: Some(id.cluster.clone()),
            ..failed(Kind::Schedule, &id.name, &reason)
        };
        rows.entry(row.key()).or_insert(row).detail = match failures.len() {
            1 => "1 failed run".to_owned(),
            count => format!("{count} failed runs"),
        };
    }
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
fn outcome(state: &ClusterState, schedule: &Schedule, run: &Run) -> Option<Outcome> {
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
        .find(|one| has_failed_job(state, one))
        .map(|one| &one.id)
        .or(run.failed.as_ref())
    {
        Some(id) => Some(Outcome::Failed(
            format!("Its last run failed: {}", run.end_of(state, id)?),
            Some(id.clone()),
        )),
        None => tasks
            .iter()
            .all(|one| one.stopped())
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
                .is_some_and(|reason| reason.starts_with(crate::max_runtime::EXCEEDED)))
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
