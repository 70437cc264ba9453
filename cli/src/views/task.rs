//! Text output for tasks and their containers.

use roadstead_base::output::grid::{ABSENT, Columns, fields, joined, number, short, text, time};
use roadstead_client::proto::ecs::{Container, Task};
use roadstead_core::state::task::Task as StoredTask;
use roadstead_core::wording;

/// Returns the name of a numbered replica, such as `db-0`.
pub(crate) fn replica_name(task: &Task) -> Option<&str> {
    let mut attributes = task.attributes.iter();
    let attribute =
        attributes.find(|attribute| attribute.name() == StoredTask::REPLICA_NAME_ATTRIBUTE)?;
    attribute.value.as_deref()
}

pub(crate) fn is_primary(task: &Task) -> bool {
    let mut attributes = task.attributes.iter();
    attributes.any(|attribute| attribute.name() == StoredTask::PRIMARY_ATTRIBUTE)
}

/// Formats one row for each task. Appends a column of replica names if any task has one.
fn with_replicas(tasks: &[Task], columns: Columns<'_, Task>) -> String {
    let is_replica = |task: &Task| replica_name(task).is_some() || is_primary(task);
    if !tasks.iter().any(is_replica) {
        return columns.render();
    }
    let replica = |task: &Task| {
        let role = if is_primary(task) { " (primary)" } else { "" };
        format!("{}{role}", replica_name(task).unwrap_or(ABSENT))
    };
    columns.column("REPLICA", replica).render()
}

/// Includes the checks of load balancers and ports, which `healthStatus` leaves out.
fn health(task: &Task) -> String {
    let unready = task
        .attributes
        .iter()
        .find(|attribute| attribute.name() == StoredTask::HEALTH_ATTRIBUTE);
    let unready = unready.filter(|_| task.health_status() != "UNHEALTHY");
    text(unready.map_or(task.health_status.as_ref(), |attribute| {
        attribute.value.as_ref()
    }))
}

fn last_status(task: &Task) -> String {
    if task.last_status() == "RUNNING" && task.connectivity() == "DISCONNECTED" {
        return "UNREACHABLE".to_owned();
    }
    text(task.last_status.as_ref())
}

/// Returns one row for each task.
pub(crate) fn tasks(tasks: &[Task]) -> String {
    let columns = Columns::new(tasks)
        .column("TASK", |task| short(task.task_arn.as_ref()))
        .column("TASK DEFINITION", |task| {
            short(task.task_definition_arn.as_ref())
        })
        .column("LAST STATUS", last_status)
        .column("DESIRED", |task| text(task.desired_status.as_ref()))
        .column("HEALTH", health)
        .column("GROUP", |task| text(task.group.as_ref()))
        .column("INSTANCE", |task| {
            short(task.container_instance_arn.as_ref())
        });
    with_replicas(tasks, columns)
}

/// Returns one row for each stopped task, newest first, including the stop reason.
pub(crate) fn stopped(mut tasks: Vec<Task>) -> String {
    let at = |task: &Task| task.stopped_at.unwrap_or_default();
    tasks.sort_by(|one, other| at(other).total_cmp(&at(one)));
    let columns = Columns::new(&tasks)
        .column("TASK", |task| short(task.task_arn.as_ref()))
        .column("TASK DEFINITION", |task| {
            short(task.task_definition_arn.as_ref())
        })
        .column("STOPPED", |task| time(task.stopped_at))
        .column("EXIT CODE", |task| {
            // Prefer the container that failed over those that were stopped as a result.
            let codes = task.containers.iter().filter_map(|own| own.exit_code);
            number(codes.min_by_key(|code| *code == 0))
        })
        .column("REASON", |task| {
            let of_container = task.containers.iter().find_map(|own| own.reason.clone());
            let mut reasons = Vec::from_iter(stop_reason(task).into_iter().chain(of_container));
            // A container that never started has the same reason as its task.
            reasons.dedup();
            reasons.join(": ")
        });
    with_replicas(&tasks, columns)
}

/// Formats a task with its containers and its stop reason, if any.
pub(crate) fn task(task: &Task) -> String {
    let gpus = Vec::from_iter(task.containers.iter().flat_map(|container| {
        let ids = container.gpu_ids.iter();
        ids.map(|id| format!("{id} ({})", container.name()))
    }));
    let gpus = (!gpus.is_empty()).then(|| ("GPUs", joined(&gpus)));
    let head = fields(
        [
            ("Task", short(task.task_arn.as_ref())),
            ("Task definition", short(task.task_definition_arn.as_ref())),
            ("Group", text(task.group.as_ref())),
            ("Last status", last_status(task)),
            ("Desired status", text(task.desired_status.as_ref())),
            ("Health", health(task)),
            ("Instance", short(task.container_instance_arn.as_ref())),
            ("Address", address(task)),
            ("Created", time(task.created_at)),
            ("Started", time(task.started_at)),
            ("Stopped", time(task.stopped_at)),
            ("Stop code", text(task.stop_code.as_ref())),
            ("Stopped reason", text(stop_reason(task).as_ref())),
        ]
        .into_iter()
        .chain(replica_name(task).map(|name| ("Replica", name.to_owned())))
        .chain(gpus),
    );
    let containers = Columns::new(&task.containers)
        .column("CONTAINER", |container| text(container.name.as_ref()))
        .column("IMAGE", |container| text(container.image.as_ref()))
        .column("LAST STATUS", |container| {
            text(container.last_status.as_ref())
        })
        .column("HEALTH", |container| text(container.health_status.as_ref()))
        .column("EXIT CODE", |container| number(container.exit_code))
        .column("PORTS", |container| joined(&ports(container)))
        .column("REASON", |container| text(container.reason.as_ref()))
        .render();
    format!("{head}\n\n{containers}")
}

/// A service's task has its deployment's ID in `startedBy`.
fn stop_reason(task: &Task) -> Option<String> {
    let reason = task.stopped_reason.as_deref()?;
    Some(wording::stop_reason(reason, task.started_by.as_deref()))
}

/// Returns the private IP address of an `awsvpc` task.
fn address(task: &Task) -> String {
    let mut interfaces = task
        .containers
        .iter()
        .flat_map(|container| &container.network_interfaces);
    text(interfaces.find_map(|interface| interface.private_ipv4_address.as_ref()))
}

fn ports(container: &Container) -> Vec<String> {
    let bindings = container.network_bindings.iter().map(|binding| {
        format!(
            "{}:{}->{}/{}",
            text(binding.bind_ip.as_ref()),
            number(binding.host_port),
            number(binding.container_port),
            text(binding.protocol.as_ref()),
        )
    });
    bindings.collect()
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::Attribute;

    use super::*;

    #[test]
    fn only_a_list_with_a_replica_has_the_replica_column() {
        let replica = Task {
            attributes: vec![Attribute {
                name: Some(StoredTask::REPLICA_NAME_ATTRIBUTE.to_owned()),
                value: Some("pg-1".to_owned()),
            }],
            ..Task::default()
        };
        let list = tasks(&[replica, Task::default()]);
        let column = list
            .lines()
            .filter_map(|line| line.split_whitespace().next_back());
        assert_eq!(Vec::from_iter(column), ["REPLICA", "pg-1", "-"]);
        assert!(!tasks(&[Task::default()]).contains("REPLICA"));
    }
}
