//! Waits for tasks that are on their way out: `--desired-count 0` answers before a database has stopped.

use std::time::{Duration, Instant};

use roadstead_client::proto::ecs::{DescribeServicesRequest, DescribeTasksRequest, Task, ecs_rpc};

use crate::connection::Connection;
use crate::error::Error;
use crate::output::arn::last_part;

const PAUSE: Duration = Duration::from_millis(500);

/// A nightly backup shall fail before the next one begins.
const PATIENCE: Duration = Duration::from_secs(30 * 60);

/// Returns when no task has the volume, or one has it that goes on: then the control plane refuses, and says why.
pub(super) async fn wait(connection: &Connection, volume: &str) -> Result<(), Error> {
    let mut told = false;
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
        if begun.elapsed() > PATIENCE {
            return Err(Error::Unfit(format!(
                "task {task} uses volume {volume} and did not stop within 30 minutes; see `ctl task describe {task}`"
            )));
        }
        if !told {
            eprintln!("waiting for task {task} to stop");
            told = true;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

pub(super) async fn tasks(connection: &Connection, volume: &str) -> Result<Vec<Task>, Error> {
    let mut volumes = super::list(connection).await?.volumes.into_iter();
    let found = volumes.find(|one| one.name.as_deref() == Some(volume));
    let tasks = found.map(|one| one.task_arns).unwrap_or_default();
    if tasks.is_empty() {
        return Ok(Vec::new());
    }
    let request = DescribeTasksRequest {
        cluster: connection.cluster.clone(),
        tasks,
        ..Default::default()
    };
    let described = connection.call(ecs_rpc::DescribeTasks, &request).await?;
    Ok(described.tasks)
}

/// Whether a task was told to stop, or will be: its service shall have none. A host that is away may never say that it did.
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
    let request = DescribeServicesRequest {
        cluster: connection.cluster.clone(),
        services: vec![service.to_owned()],
        ..Default::default()
    };
    let described = connection.call(ecs_rpc::DescribeServices, &request).await?;
    Ok(described
        .services
        .iter()
        .all(|one| one.desired_count == Some(0)))
}
