//! The health of work that nobody watches: scheduled tasks, backups and the delivery of messages.

use super::{Health, Kind, Row, sentence};
use crate::ClusterState;
use crate::document::notification::Channel;
use crate::document::{backup_schedule, readable};
use crate::id::TaskId;
use crate::state::schedule::{Run, Schedule, ScheduleId};
use crate::state::task::{Container, StopCode, Task};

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
}

fn failed(kind: Kind, name: &str, reason: &str) -> Row {
    Row::healthy(kind, None, name, String::new()).unless(Health::Degraded, Some(sentence(reason)))
}

enum Outcome {
    Succeeded,
    Failed(String, Option<TaskId>),
}

/// A schedule has a problem from a failed run until a later run succeeds, or until it is paused.
fn schedule(state: &ClusterState, id: &ScheduleId, schedule: &Schedule) -> Option<Row> {
    match schedule
        .runs
        .iter()
        .filter(|_| !schedule.paused)
        .find_map(|run| outcome(state, schedule, run))?
    {
        Outcome::Succeeded => None,
        Outcome::Failed(reason, failed_task) => Some(Row {
            cluster: Some(id.cluster.clone()),
            detail: schedule.expression.clone(),
            failed_task,
            ..failed(Kind::Schedule, &id.name, &reason)
        }),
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
        && !have_succeeded(&essential, task.stop_code)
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
