//! Waits for a task to finish, for use in scripts.

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::ecs::{Container, Task};

use super::{describe, logs};
use crate::command::deploy::task_definition;
use crate::views::arn::last_part;

/// How often the control plane is asked for the state of the task.
const PAUSE: Duration = Duration::from_millis(200);

/// A container's lifecycle stage.
#[derive(Debug, PartialEq)]
enum Stage {
    Waits,
    Runs,
    /// The exit code, or `None` if the container never ran or was lost.
    Ended(Option<i32>),
}

/// Shows the log of a container until it ends.
///
/// # Errors
/// Fails with the exit code of the container, unless that is 0.
pub(crate) async fn until_the_end(
    connection: &Connection,
    task: &Task,
    container: &str,
) -> Result<(), Error> {
    let id = last_part(task.task_arn.as_deref().unwrap_or_default());
    tokio::select! {
        outcome = follow(connection, id, container) => outcome,
        interrupted = tokio::signal::ctrl_c() => {
            interrupted.map_err(anyhow::Error::from)?;
            Err(Error::Interrupted(format!(
                "stopped watching; task {id} is still running; stop it with `ctl task stop {id}`"
            )))
        }
    }
}

async fn follow(connection: &Connection, id: &str, container: &str) -> Result<(), Error> {
    let mut task = next(connection, id, container, &Stage::Waits).await?;
    let json = connection.format == Format::Json;
    if !json && has_started(&task, container) {
        match Box::pin(logs::follow(connection, id, container)).await {
            // Losing the log does not stop the container, so keep waiting for its exit code.
            Err(error @ Error::LogBrokeOff { .. }) => eprintln!("{error}"),
            followed => followed?,
        }
    }
    if stage(&task, container) == Stage::Runs {
        task = next(connection, id, container, &Stage::Runs).await?;
    }
    if json {
        output::write_json(&task)?;
    }
    outcome(&task, id, container)
}

/// Prints the log of a job's main container until it exits.
pub(crate) async fn show_job(connection: &Connection, id: &str) -> Result<(), Error> {
    follow(connection, id, &main_container(connection, id).await?).await
}

/// Returns an essential container, and prefers one that has failed.
pub(crate) async fn main_container(connection: &Connection, id: &str) -> Result<String, Error> {
    let mut described = describe(connection, vec![id.to_owned()]).await?;
    let task = described
        .tasks
        .pop()
        .ok_or(Error::Failures(described.failures))?;
    let definition = task_definition::get(connection, task.task_definition_arn()).await?;
    let containers = definition.container_definitions.into_iter();
    let main = containers.min_by_key(|container| {
        // Higher codes come from the signals that stop the other containers.
        let has_failed = matches!(stage(&task, container.name()), Stage::Ended(Some(1..128)));
        (container.essential == Some(false), !has_failed)
    });
    main.and_then(|container| container.name)
        .ok_or_else(|| Error::InvalidInput(format!("task {id} has no containers")))
}

fn outcome(task: &Task, id: &str, container: &str) -> Result<(), Error> {
    match stage(task, container) {
        Stage::Ended(Some(0)) => Ok(()),
        Stage::Ended(Some(code)) => Err(Error::Exit {
            task: id.to_owned(),
            container: container.to_owned(),
            code: u8::try_from(code).unwrap_or(u8::MAX),
        }),
        Stage::Ended(None) | Stage::Runs | Stage::Waits => Err(Error::InvalidInput(format!(
            "{container} in task {id} did not finish: {}",
            reason(task, container)
        ))),
    }
}

/// Polls until the container is no longer in stage `left`, and returns the task.
async fn next(
    connection: &Connection,
    id: &str,
    container: &str,
    left: &Stage,
) -> Result<Task, Error> {
    loop {
        let described = describe(connection, vec![id.to_owned()]).await?;
        let Some(task) = described.tasks.into_iter().next() else {
            return Err(Error::Failures(described.failures));
        };
        if stage(&task, container) != *left {
            return Ok(task);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

fn find<'a>(task: &'a Task, container: &str) -> Option<&'a Container> {
    let mut containers = task.containers.iter();
    containers.find(|candidate| candidate.name.as_deref() == Some(container))
}

fn stage(task: &Task, container: &str) -> Stage {
    let found = find(task, container);
    let exit_code = found.and_then(|container| container.exit_code);
    let status = found.and_then(|container| container.last_status.as_deref());
    match (task.last_status.as_deref(), status) {
        (Some("STOPPED"), _) => Stage::Ended(exit_code),
        _ if exit_code.is_some() => Stage::Ended(exit_code),
        (_, Some("RUNNING" | "STOPPED")) => Stage::Runs,
        _ => Stage::Waits,
    }
}

fn has_started(task: &Task, container: &str) -> bool {
    match stage(task, container) {
        Stage::Waits | Stage::Ended(None) => false,
        Stage::Runs | Stage::Ended(Some(_)) => true,
    }
}

fn reason(task: &Task, container: &str) -> String {
    let own = find(task, container).and_then(|container| container.reason.clone());
    // A container that failed to start has the same reason as its task.
    let own = own.filter(|own| !task.stopped_reason().contains(own.as_str()));
    let reasons = task.stopped_reason.clone().into_iter().chain(own);
    reasons.collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_ends_with_its_exit_code_or_with_its_task() {
        let task = |task: &str, container: &str, exit_code| Task {
            last_status: Some(task.into()),
            containers: vec![Container {
                name: Some("app".into()),
                last_status: Some(container.into()),
                exit_code,
                ..Container::default()
            }],
            ..Task::default()
        };
        assert_eq!(
            stage(&task("PENDING", "PENDING", None), "app"),
            Stage::Waits
        );
        assert_eq!(stage(&task("RUNNING", "RUNNING", None), "app"), Stage::Runs);
        let ended = task("RUNNING", "STOPPED", Some(3));
        assert_eq!(stage(&ended, "app"), Stage::Ended(Some(3)));
        assert_eq!(
            stage(&task("STOPPED", "STOPPED", None), "app"),
            Stage::Ended(None)
        );
    }
}
