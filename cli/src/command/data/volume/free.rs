//! Waits for stopping tasks to release a volume, because `--desired-count 0` returns before a database has stopped.

use std::time::{Duration, Instant};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::Task;

use crate::command::deploy::{service, task};
use crate::views::arn::last_part;

const PAUSE: Duration = Duration::from_millis(500);

/// Bounded so that a nightly backup fails before the next one starts.
const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// Waits until no task uses the volume. Returns early if a task is not stopping, so that the control plane rejects the
/// operation with a reason.
pub(super) async fn wait(connection: &Connection, volume: &str) -> Result<(), Error> {
    let mut has_printed = false;
    let begun = Instant::now();
    loop {
        let tasks = tasks(connection, volume).await?;
        let Some(first) = tasks.first() else {
            return Ok(());
        };
        for task in &tasks {
            if !ends(connection, task).await? {
                return Ok(());
            }
        }
        let task = last_part(first.task_arn.as_deref().unwrap_or_default());
        if begun.elapsed() > TASK_STOP_TIMEOUT {
            return Err(Error::InvalidInput(format!(
                "task {task} uses volume {volume} and did not stop within 30 minutes; see `ctl task describe {task}`"
            )));
        }
        if !has_printed {
            eprintln!("waiting for task {task} to stop");
            has_printed = true;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

pub(super) async fn tasks(connection: &Connection, volume: &str) -> Result<Vec<Task>, Error> {
    let mut volumes = super::list(connection).await?.volumes.into_iter();
    let found = volumes.find(|candidate| candidate.name.as_deref() == Some(volume));
    let tasks = found.map(|volume| volume.task_arns).unwrap_or_default();
    task::describe_all(connection, &tasks).await
}

/// Returns whether a task is stopping, or will stop because its service's desired count is 0. Tasks on disconnected
/// hosts do not count, because their stop may never be reported.
async fn ends(connection: &Connection, task: &Task) -> Result<bool, Error> {
    if task.connectivity.as_deref() != Some("CONNECTED") {
        return Ok(false);
    }
    if task.desired_status.as_deref() == Some("STOPPED") {
        return Ok(true);
    }
    let group = task.group.as_deref().unwrap_or_default();
    let Some(service) = group.strip_prefix("service:") else {
        return Ok(false);
    };
    let described = service::describe(connection, &[service.to_owned()]).await?;
    Ok(described
        .services
        .iter()
        .all(|service| service.desired_count == Some(0)))
}
