//! Text output for tasks and their containers.

use roadstead_base::output::grid::{
    ABSENT, fields, grid, joined, number, short, table, text, time,
};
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
fn task_grid<const COLUMNS: usize>(
    tasks: &[Task],
    headings: [&str; COLUMNS],
    rows: impl Iterator<Item = [String; COLUMNS]>,
) -> String {
    if tasks
        .iter()
        .all(|task| replica_name(task).is_none() && !is_primary(task))
    {
        return grid(headings, rows);
    }
    let mut headings = Vec::from(headings);
    headings.push("REPLICA");
    let rows = rows.zip(tasks).map(|(row, task)| {
        let mut row = Vec::from(row);
        let role = if is_primary(task) { " (primary)" } else { "" };
        row.push(format!("{}{role}", replica_name(task).unwrap_or(ABSENT)));
        row
    });
    table(&headings, rows)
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
    let rows = tasks.iter().map(|task| {
        [
            short(task.task_arn.as_ref()),
            short(task.task_definition_arn.as_ref()),
            last_status(task),
            text(task.desired_status.as_ref()),
            health(task),
            text(task.group.as_ref()),
            short(task.container_instance_arn.as_ref()),
        ]
    });
    task_grid(
        tasks,
        [
            "TASK",
            "TASK DEFINITION",
            "LAST STATUS",
            "DESIRED",
            "HEALTH",
            "GROUP",
            "INSTANCE",
        ],
        rows,
    )
}

/// Returns one row for each stopped task, newest first, including the stop reason.
pub(crate) fn stopped(mut tasks: Vec<Task>) -> String {
    let at = |task: &Task| task.stopped_at.unwrap_or_default();
    tasks.sort_by(|one, other| at(other).total_cmp(&at(one)));
    let rows = tasks.iter().map(|task| {
        let mut containers = task.containers.iter();
        // Prefer the container that failed over those that were stopped as a result.
        let failed = containers
            .clone()
            .find(|container| container.reason.is_some());
        let code = containers.find_map(|container| container.exit_code.filter(|code| *code != 0));
        let code = code.or_else(|| {
            task.containers
                .iter()
                .find_map(|container| container.exit_code)
        });
        let stop_reason = stop_reason(task);
        let reasons = [
            stop_reason.as_deref(),
            failed.and_then(|container| container.reason.as_deref()),
        ];
        let mut reasons: Vec<_> = reasons.into_iter().flatten().collect();
        // A container that never started has the same reason as its task.
        reasons.dedup();
        [
            short(task.task_arn.as_ref()),
            short(task.task_definition_arn.as_ref()),
            time(task.stopped_at),
            number(code),
            reasons.join(": "),
        ]
    });
    let headings = ["TASK", "TASK DEFINITION", "STOPPED", "EXIT CODE", "REASON"];
    task_grid(&tasks, headings, rows)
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
    let rows = task.containers.iter().map(|container| {
        [
            text(container.name.as_ref()),
            text(container.image.as_ref()),
            text(container.last_status.as_ref()),
            text(container.health_status.as_ref()),
            number(container.exit_code),
            joined(&ports(container)),
            text(container.reason.as_ref()),
        ]
    });
    let containers = grid(
        [
            "CONTAINER",
            "IMAGE",
            "LAST STATUS",
            "HEALTH",
            "EXIT CODE",
            "PORTS",
            "REASON",
        ],
        rows,
    );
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
