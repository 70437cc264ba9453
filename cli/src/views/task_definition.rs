//! Text output for task definitions.

use roadstead_base::output::grid::{
    ABSENT, Columns, fields, grid, joined, number, short, text, time, yes_no,
};
use roadstead_client::proto::ecs::{ContainerDefinition, Tag, TaskDefinition};

/// Returns one row for each revision ARN.
pub(crate) fn revisions(arns: &[String]) -> String {
    grid(
        ["TASK DEFINITION", "ARN"],
        arns.iter().map(|arn| [short(Some(arn)), arn.clone()]),
    )
}

/// Returns one row for each family.
pub(crate) fn families(families: &[String]) -> String {
    grid(["FAMILY"], families.iter().map(|family| [family.clone()]))
}

/// Formats a task definition and its containers, omitting optional fields that are unset.
pub(crate) fn task_definition(definition: &TaskDefinition, tags: &[Tag]) -> String {
    let always = [
        (
            "Task definition",
            short(definition.task_definition_arn.as_ref()),
        ),
        ("Status", text(definition.status.as_ref())),
        ("Network mode", text(definition.network_mode.as_ref())),
        ("CPU units", text(definition.cpu.as_ref())),
        ("Memory (MiB)", text(definition.memory.as_ref())),
        ("Registered", time(definition.registered_at)),
    ];
    let sometimes = [
        ("Requires", joined(&definition.requires_compatibilities)),
        ("Platform", joined(&platform(definition))),
        ("GPUs", joined(&gpus(definition))),
        ("Task role", short(definition.task_role_arn.as_ref())),
        (
            "Execution role",
            short(definition.execution_role_arn.as_ref()),
        ),
        ("Tags", joined(&pairs(tags))),
    ];
    let present = sometimes.into_iter().filter(|(_, value)| value != ABSENT);
    let head = fields(always.into_iter().chain(present));
    format!("{head}\n\n{}", containers(definition))
}

/// Includes a log column only if a container has a log configuration.
fn containers(definition: &TaskDefinition) -> String {
    let all = &definition.container_definitions;
    let own_address = definition.network_mode.as_deref() == Some("awsvpc");
    let mut columns = Columns::new(all)
        .column("CONTAINER", |container| text(container.name.as_ref()))
        .column("IMAGE", |container| text(container.image.as_ref()))
        .column("CPU", |container| number(container.cpu))
        .column("MEMORY", |container| {
            number(container.memory.or(container.memory_reservation))
        })
        .column("PORTS", |container| joined(&ports(container, own_address)))
        .column("ESSENTIAL", |container| {
            yes_no(container.essential.unwrap_or(true))
        });
    if all.iter().any(|container| log(container) != ABSENT) {
        columns = columns.column("LOG", log);
    }
    columns.render()
}

fn gpus(definition: &TaskDefinition) -> Vec<String> {
    let counts = definition
        .container_definitions
        .iter()
        .filter_map(|container| {
            let gpus = container.resource_requirements.first()?;
            Some(format!("{} ({})", gpus.value(), container.name()))
        });
    counts.collect()
}

fn platform(definition: &TaskDefinition) -> Vec<String> {
    let platform = definition.runtime_platform.iter();
    let parts = platform.flat_map(|platform| {
        [
            &platform.operating_system_family,
            &platform.cpu_architecture,
        ]
    });
    parts.flatten().cloned().collect()
}

fn pairs(tags: &[Tag]) -> Vec<String> {
    let pair = |tag: &Tag| {
        let (key, value) = (tag.key.as_deref(), tag.value.as_deref());
        format!("{}={}", key.unwrap_or_default(), value.unwrap_or_default())
    };
    tags.iter().map(pair).collect()
}

/// Formats the log driver and, for `awslogs`, the log group.
fn log(container: &ContainerDefinition) -> String {
    let Some(log) = &container.log_configuration else {
        return ABSENT.to_owned();
    };
    let driver = text(log.log_driver.as_ref());
    match log.options.get("awslogs-group") {
        Some(group) => format!("{driver} {group}"),
        None => driver,
    }
}

/// Omits the host port if it is 0 (assigned when the task starts) or the task has its own address.
fn ports(container: &ContainerDefinition, own_address: bool) -> Vec<String> {
    let mappings = container.port_mappings.iter().map(|mapping| {
        let protocol = mapping.protocol.as_deref().unwrap_or("tcp");
        let container_port = mapping.container_port.unwrap_or(0);
        match mapping.host_port.filter(|_| !own_address) {
            None | Some(0) => format!("{container_port}/{protocol}"),
            Some(host_port) => format!("{host_port}:{container_port}/{protocol}"),
        }
    });
    mappings.collect()
}
