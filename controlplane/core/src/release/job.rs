//! Judges the job that a release is running, such as a migration.

use std::time::Duration;

use super::{Next, Wait, after_failure};
use crate::state::release::{Cause, Failure, Job, Kind, Progress, Release, Step};
use crate::state::schedule::outcome::essential_containers;
use crate::state::task::{DesiredStatus, StopCode, Task};
use crate::{ClusterState, Timestamp, wording};

/// Multiplied by the number of attempts, up to ten.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

enum End {
    Succeeded,
    Exited(String),
    /// It did not run to its end, and is not tried again.
    Stopped(String),
}

pub(super) fn next(state: &ClusterState, release: &Release, job: &Job, now: Timestamp) -> Next {
    let step = job.step.and_then(|index| release.steps.get(index));
    let reason = match state.tasks.get(&job.task) {
        None => format!(
            "task {} no longer exists, so its result is unknown",
            job.task
        ),
        Some(task) if state.is_awaited(task) => {
            return Next::Wait(wait(state, task, step.is_some()));
        }
        Some(task) if !task.stopped() => format!(
            "task {} was given up while host {} was not connected, so its result is unknown",
            task.id,
            state.host_name(&task.container_instance)
        ),
        Some(task) => {
            let retry = step.and_then(|step| {
                Some(step.outcome.as_ref()?.attempts).filter(|attempts| *attempts <= step.restarts)
            });
            match (end(state, task), retry) {
                (End::Succeeded, _) => return Next::CompleteJob(task.task_definition.clone()),
                (End::Exited(_), Some(attempts)) => {
                    let pauses = task
                        .times
                        .stopped
                        .is_some_and(|at| now.distance(at) < RETRY_PAUSE * attempts.min(10));
                    return if pauses {
                        Next::Wait(Wait::Job(job.task.clone()))
                    } else {
                        Next::Record(Progress::RetryJob)
                    };
                }
                (End::Exited(reason) | End::Stopped(reason), _) => reason,
            }
        }
    };
    let Some(step) = step else {
        return Next::Record(Progress::JobEnded);
    };
    let failure = Failure {
        cause: Cause::Job,
        rejected_for: None,
        kind: Kind::Job,
        name: step.name.clone(),
        reason,
        task: Some(job.task.clone()),
    };
    after_failure(state, release, 0, failure)
}

pub(super) fn wait(state: &ClusterState, task: &Task, is_own: bool) -> Wait {
    match state.unknown_outcome(task) {
        Some(description) => Wait::LostJob(description),
        None if is_own => Wait::Job(task.id.clone()),
        None => Wait::EarlierJob(task.stop_step()),
    }
}

fn end(state: &ClusterState, task: &Task) -> End {
    let reason = task.stopped_reason.as_deref().unwrap_or("it stopped");
    // A job that was told to stop has not finished, even if it exits with code 0.
    let was_stopped = task.stop_code != Some(StopCode::EssentialContainerExited)
        || reason.starts_with(wording::EXCEEDED);
    let containers = essential_containers(state, task);
    if was_stopped
        || containers.is_empty()
        || containers
            .iter()
            .any(|container| container.exit_code.is_none())
    {
        let details = containers
            .iter()
            .filter_map(|container| container.reason.as_deref());
        let details = details
            .filter(|detail| !reason.contains(detail))
            .map(|detail| format!(": {detail}"));
        return End::Stopped(format!(
            "task {} did not finish: {reason}{}",
            task.id,
            String::from_iter(details)
        ));
    }
    let failure = containers.iter().find_map(|container| {
        let code = container.exit_code.filter(|code| *code != 0)?;
        Some(format!(
            "{} in task {} ended with exit code {code}",
            container.name, task.id
        ))
    });
    failure.map_or(End::Succeeded, End::Exited)
}

/// Returns the action that gets a job's data to itself, or `None` once it has.
pub(super) fn stop_writers(state: &ClusterState, release: &Release, job: &Step) -> Option<Next> {
    let (mut running, mut stopping) = (Vec::new(), None);
    for name in release.yielding_to(job) {
        for task in state.live_tasks_of(&release.id.service(name)) {
            match task.desired_status {
                DesiredStatus::Running => running.push(task.id.clone()),
                DesiredStatus::Stopped => stopping = Some(Wait::Stop(name.to_owned())),
            }
        }
    }
    if running.is_empty() {
        stopping.map(Next::Wait)
    } else {
        Some(Next::StopForJob(running))
    }
}
