//! Checks whether the server accepts a plan's task definitions, and whether a host can run their tasks.

use roadstead_base::connection::{Connection, Transaction};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::ecs::{
    ContainerDefinition, ContainerInstance, RegisterTaskDefinitionRequest, TaskDefinition, ecs_rpc,
};
use roadstead_core::difference::OVERSIZED_VOLUMES;
use roadstead_core::state::host_pool::DISK_ATTRIBUTE;
use serde_json::{Value, json};

use super::arguments::Switches;
use super::plan::Resource;
use super::report::{Outcome, Report};

const CONTAINERS: &str = "container_definitions";

pub(super) async fn check_definition(
    connection: &Connection,
    resource: &Resource,
    hosts: &[ContainerInstance],
    report: &mut Report,
) -> Result<(), Error> {
    // Only its tags can change in place.
    if resource.is_data_source || !resource.before.is_null() {
        return Ok(());
    }
    for argument in [CONTAINERS, "cpu", "memory", "runtime_platform"] {
        if resource.unknown[argument] == true {
            let message = "Their settings and sizes were not checked. They are known once the resources that they name exist.";
            report.add(
                Outcome::Unknown,
                "task definitions",
                message,
                resource,
                argument,
            );
        }
    }

    let registered = match request(&resource.after) {
        Ok(request) => dry_run(connection, &request).await?,
        Err(problems) => Err((Outcome::Rejected, problems)),
    };
    match registered.map(|definition| obstacle(&definition, hosts)) {
        Ok(None) => {}
        Ok(Some((argument, reason))) => report.add(
            Outcome::NoHost,
            "task definitions",
            &reason,
            resource,
            argument,
        ),
        Err((outcome, reason)) => report.add(outcome, "task definitions", &reason, resource, ""),
    }
    Ok(())
}

/// Builds the registration without the values that name other resources. Unknown containers are replaced by a small one.
pub(super) fn request(after: &Value) -> Result<RegisterTaskDefinitionRequest, String> {
    let containers = match after[CONTAINERS].as_str() {
        Some(text) => serde_json::from_str(text)
            .map_err(|error| format!("{CONTAINERS} is not valid JSON: {error}."))?,
        None => json!([{"name": "unknown", "image": "unknown", "memoryReservation": 6}]),
    };
    let volumes = after["volume"].as_array().into_iter().flatten();
    let volumes = volumes.map(|volume| json!({"name": volume["name"], "configuredAtLaunch": volume["configure_at_launch"]}));
    let platform = &after["runtime_platform"][0];

    let request = json!({
        "family": after["family"].as_str().unwrap_or("unknown"),
        "containerDefinitions": containers,
        "cpu": after["cpu"],
        "memory": after["memory"],
        "networkMode": after["network_mode"],
        "pidMode": after["pid_mode"],
        "ipcMode": after["ipc_mode"],
        "requiresCompatibilities": after["requires_compatibilities"],
        "ephemeralStorage": {"sizeInGiB": after["ephemeral_storage"][0]["size_in_gib"]},
        "runtimePlatform": {"cpuArchitecture": platform["cpu_architecture"], "operatingSystemFamily": platform["operating_system_family"]},
        "volumes": Vec::from_iter(volumes),
    });

    // The provider parses the containers with AWS's SDK, which drops the fields that it does not know.
    let request = input::parse(&request.to_string())?;
    roadstead_wire::request::read_known(&request)
        .map_err(|problems| Vec::from_iter(problems.iter().map(ToString::to_string)).join("; "))
}

/// Returns the revision that the server would register, or why it would not.
async fn dry_run(
    connection: &Connection,
    request: &RegisterTaskDefinitionRequest,
) -> Result<Result<TaskDefinition, (Outcome, String)>, Error> {
    let mut transaction = Transaction::default();
    transaction.add(&ecs_rpc::RegisterTaskDefinition, request);

    match transaction.dry_run(connection).await {
        Ok(responses) => {
            let response = ecs_rpc::RegisterTaskDefinition.decode_response(&responses[0])?;
            Ok(Ok(response.task_definition.unwrap_or_default()))
        }
        // Terraform may have other permissions.
        Err(Error::Rejected {
            message, exception, ..
        }) if exception == "AccessDeniedException" => Ok(Err((
            Outcome::Unknown,
            format!("They were not checked: {message}"),
        ))),
        Err(Error::Rejected { message, .. }) => Ok(Err((Outcome::Rejected, message))),
        Err(error) => Err(error),
    }
}

/// Returns the argument and the reason, if no host could run a task even while it is empty.
pub(super) fn obstacle(
    definition: &TaskDefinition,
    hosts: &[ContainerInstance],
) -> Option<(&'static str, String)> {
    if hosts.is_empty() {
        return Some((
            "",
            "The cluster has no hosts. Add one with `ctl host add`.".to_owned(),
        ));
    }

    let mut hosts = Vec::from_iter(hosts);
    let architecture = definition
        .runtime_platform
        .as_ref()
        .and_then(|platform| platform.cpu_architecture.as_deref());
    if let Some(wanted) = architecture {
        hosts.retain(|host| {
            attribute(host, "ecs.cpu-architecture")
                .is_some_and(|own| own.eq_ignore_ascii_case(wanted))
        });
        if hosts.is_empty() {
            let reason = format!(
                "No host has the CPU architecture {wanted}. Change cpu_architecture, or add such a host."
            );
            return Some(("runtime_platform", reason));
        }
    }

    let files = open_files(definition);
    hosts.retain(|host| {
        let limit = attribute(host, "roadstead.open-files").and_then(|text| text.parse().ok());
        limit.is_none_or(|limit: i64| limit >= files)
    });
    if hosts.is_empty() {
        let reason = format!(
            "No suitable host allows a nofile ulimit of {files}. Lower it, or raise `fs.nr_open` and the agent's `LimitNOFILE`."
        );
        return Some((CONTAINERS, reason));
    }

    let total = |own: Option<&String>, of_container: fn(&ContainerDefinition) -> i32| {
        let containers = definition
            .container_definitions
            .iter()
            .map(of_container)
            .map(i64::from);
        own.and_then(|text| text.parse().ok())
            .unwrap_or_else(|| containers.sum())
    };
    let needs = [
        (
            "cpu",
            "CPU",
            "CPU units",
            total(definition.cpu.as_ref(), ContainerDefinition::cpu),
        ),
        (
            "memory",
            "MEMORY",
            "MiB of memory",
            total(definition.memory.as_ref(), |container| {
                container.memory_reservation.unwrap_or(container.memory())
            }),
        ),
        (CONTAINERS, "GPU", "GPUs", total(None, gpus)),
    ];
    for (argument, resource, unit, needed) in needs {
        let largest = hosts
            .iter()
            .map(|host| capacity(host, resource))
            .max()
            .unwrap_or_default();
        hosts.retain(|host| capacity(host, resource) >= needed);
        if hosts.is_empty() {
            let reason = format!(
                "A task needs {needed} {unit}, and the largest suitable host has {largest}. Reserve less, or add a larger host."
            );
            return Some((argument, reason));
        }
    }
    None
}

fn open_files(definition: &TaskDefinition) -> i64 {
    let containers = definition.container_definitions.iter();
    let limits = containers.flat_map(|container| &container.ulimits);
    let limits = limits.filter(|limit| limit.name() == "nofile");
    limits
        .map(|limit| i64::from(limit.hard_limit()))
        .max()
        .unwrap_or_default()
}

pub(super) fn check_volume(
    resource: &Resource,
    hosts: &[ContainerInstance],
    switches: &Switches,
    report: &mut Report,
) {
    let size =
        resource.after["volume_configuration"][0]["managed_ebs_volume"][0]["size_in_gb"].as_u64();
    let is_smaller = |host| {
        let disk = attribute(host, DISK_ATTRIBUTE).and_then(|gib| gib.parse::<u64>().ok());
        disk.zip(size).is_some_and(|(disk, size)| disk < size)
    };

    if !hosts.is_empty()
        && hosts.iter().all(is_smaller)
        && let Some(outcome) = switches.outcome(&OVERSIZED_VOLUMES, "")
    {
        report.add_difference(
            outcome,
            &OVERSIZED_VOLUMES,
            resource,
            "volume_configuration.managed_ebs_volume.size_in_gb",
        );
    }
}

fn gpus(container: &ContainerDefinition) -> i32 {
    let counts = container
        .resource_requirements
        .iter()
        .filter_map(|needed| needed.value().parse::<i32>().ok());
    counts.sum()
}

fn attribute<'a>(host: &'a ContainerInstance, name: &str) -> Option<&'a str> {
    let found = host
        .attributes
        .iter()
        .find(|attribute| attribute.name() == name);
    found?.value.as_deref()
}

/// GPUs are registered as a list of their IDs.
fn capacity(host: &ContainerInstance, name: &str) -> i64 {
    let resource = host
        .registered_resources
        .iter()
        .find(|resource| resource.name() == name);
    resource.map_or(0, |resource| {
        let listed = i64::try_from(resource.string_set_value.len()).unwrap_or(i64::MAX);
        i64::from(resource.integer_value()).max(listed)
    })
}
