//! Finds a task by its ID, its ARN, its service's name or its replica name.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::Task;

use super::short_id;
use crate::command::deploy::task::{describe, of_service};
use crate::views::arn::last_part;
use crate::views::task::{is_primary, replica_name};

/// Returns the ID of the task that `name` selects. A service takes precedence over a replica with the same name.
///
/// # Errors
/// Fails if no task matches.
pub(crate) async fn task(connection: &Connection, name: &str) -> Result<String, Error> {
    let described = describe(connection, vec![name.to_owned()]).await?;
    if let Some(task) = described.tasks.first() {
        return Ok(id(task));
    }
    if let Some(tasks) = service_tasks(connection, name).await? {
        return best(&tasks).map(id).ok_or_else(|| {
            Error::InvalidInput(format!(
                "service {name} has no running task; see `ctl service events {name}`"
            ))
        });
    }
    if let Some(service) = service_of_replica(name)
        && let Some(mut tasks) = service_tasks(connection, service).await?
    {
        tasks.retain(|task| replica_name(task) == Some(name));
        return best(&tasks).map(id).ok_or_else(|| {
            Error::InvalidInput(format!(
                "service {service} has no running replica named {name}; see `ctl task list --service {service}`"
            ))
        });
    }
    let id = short_id::task(connection, name.to_owned()).await?;
    if id != name {
        return Ok(id);
    }
    Err(Error::InvalidInput(format!(
        "no task or service named {name}; see `ctl task list` and `ctl service list`"
    )))
}

/// Returns `pg` for `pg-1`.
pub(super) fn service_of_replica(name: &str) -> Option<&str> {
    let (service, number) = name.rsplit_once('-')?;
    (!service.is_empty() && number.parse::<u32>().is_ok()).then_some(service)
}

/// Returns `None` if the service does not exist.
async fn service_tasks(connection: &Connection, name: &str) -> Result<Option<Vec<Task>>, Error> {
    match of_service(connection, name).await {
        Err(Error::Rejected { exception, .. }) if exception == "ServiceNotFoundException" => {
            Ok(None)
        }
        tasks => tasks.map(Some),
    }
}

/// Returns the newest running task. Prefers a connected host first, then the primary, and then a task that is not unhealthy.
fn best(tasks: &[Task]) -> Option<&Task> {
    let running = |task: &&Task| task.last_status.as_deref() == Some("RUNNING");
    let rank = |task: &Task| {
        let sick = task.health_status.as_deref() == Some("UNHEALTHY");
        let is_reachable = task.connectivity() != "DISCONNECTED";
        (
            is_reachable,
            is_primary(task),
            !sick,
            task.started_at.unwrap_or_default(),
        )
    };
    let running = tasks.iter().filter(running);
    running.max_by(|one, other| {
        rank(one)
            .partial_cmp(&rank(other))
            .unwrap_or(std::cmp::Ordering::Equal)
    })
}

fn id(task: &Task) -> String {
    last_part(task.task_arn()).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_name_is_a_service_name_and_a_number() {
        assert_eq!(service_of_replica("shop-pg-12"), Some("shop-pg"));
        for name in ["pg", "pg-", "-1", "shop-pg"] {
            assert_eq!(service_of_replica(name), None, "{name}");
        }
    }

    #[test]
    fn the_newest_task_that_runs_and_is_well_is_meant() {
        let task = |name: &str, status: &str, health: &str, started_at| Task {
            task_arn: Some(format!("arn:aws:ecs:r:a:task/default/{name}")),
            last_status: Some(status.to_owned()),
            health_status: Some(health.to_owned()),
            started_at: Some(started_at),
            ..Task::default()
        };
        let tasks = [
            task("old", "RUNNING", "HEALTHY", 1.0),
            task("new", "RUNNING", "UNKNOWN", 2.0),
            task("sick", "RUNNING", "UNHEALTHY", 3.0),
            task("coming", "PENDING", "UNKNOWN", 4.0),
        ];
        assert_eq!(best(&tasks).map(id).as_deref(), Some("new"));
        assert!(best(&tasks[3..]).is_none());
    }

    #[test]
    fn a_task_on_a_disconnected_host_is_the_last_choice() {
        let task = |connectivity: &str, health: &str, started_at| Task {
            last_status: Some("RUNNING".to_owned()),
            connectivity: Some(connectivity.to_owned()),
            health_status: Some(health.to_owned()),
            started_at: Some(started_at),
            ..Task::default()
        };
        let tasks = [
            task("CONNECTED", "UNHEALTHY", 1.0),
            task("DISCONNECTED", "HEALTHY", 2.0),
        ];
        assert_eq!(best(&tasks), tasks.first());
        assert_eq!(best(&tasks[1..]), tasks.last());
    }
}
