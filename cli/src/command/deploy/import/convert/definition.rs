//! Converts task definitions.

use anyhow::Result;
use roadstead_client::proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest};
use roadstead_core::difference::SERVICE_MESHES;
use serde_json::Value as Json;

use super::fields;
use crate::command::deploy::import::Report;

/// Unsupported fields that a task can run without.
const OPTIONAL: [&str; 1] = ["enableFaultInjection"];
const SENSITIVE: [&str; 4] = ["PASSWORD", "SECRET", "TOKEN", "_KEY"];

pub(super) struct Definition {
    pub(super) request: RegisterTaskDefinitionRequest,
    /// False if tasks would lack something essential, such as a persistent volume.
    pub(super) is_supported: bool,
}

pub(super) fn convert(source: &Json, resource: &str, report: &mut Report) -> Result<Definition> {
    let (mut request, unsupported) = fields::partial::<RegisterTaskDefinitionRequest>(source, &[])?;
    report.left_out(resource, &unsupported);
    if unsupported
        .iter()
        .any(|field| field == "proxyConfiguration")
    {
        report.difference(resource, &SERVICE_MESHES);
    }
    let mut is_supported = unsupported
        .iter()
        .all(|path| OPTIONAL.iter().any(|field| path.ends_with(*field)));
    if request
        .runtime_platform
        .as_ref()
        .is_some_and(|platform| platform.operating_system_family().starts_with("WINDOWS"))
    {
        report.note(resource, "Windows containers are not supported");
        is_supported = false;
    }
    if let Some(role) = &request.task_role_arn {
        report.note(
            resource,
            format!("task role {role} is not imported; tasks get its real AWS credentials if its account is in the setting aws-accounts"),
        );
    }
    if request
        .volumes
        .iter()
        .any(|volume| volume.host.is_some() || volume.docker_volume_configuration.is_some())
    {
        report.note(resource, "the data in its volumes is not copied");
    }
    for efs in request
        .volumes
        .iter()
        .filter_map(|volume| volume.efs_volume_configuration.as_ref())
    {
        let id = efs.file_system_id();
        report.note(resource, format!("{id} stays in AWS, and tasks will write to the same files as in ECS; set aws-region, and let the hosts reach its mount targets"));
    }
    request.tags.retain(|tag| !tag.key().starts_with("aws:"));
    for container in &mut request.container_definitions {
        let resource = format!("{resource}, container {}", container.name());
        adapt(container, &resource, report);
    }
    Ok(Definition {
        request,
        is_supported,
    })
}

fn adapt(container: &mut ContainerDefinition, resource: &str, report: &mut Report) {
    if let Some(logging) = container
        .log_configuration
        .take_if(|logging| !["awslogs", "json-file", "awsfirelens"].contains(&logging.log_driver()))
    {
        report.note(
            resource,
            format!(
                "left out log driver {}; Roadstead stores the logs",
                logging.log_driver()
            ),
        );
    }
    for file in &container.environment_files {
        report.note(
            resource,
            format!(
                "{} is not copied; upload it with `ctl environment-file set`",
                file.value()
            ),
        );
    }
    for variable in &container.environment {
        let name = variable.name();
        if SENSITIVE
            .iter()
            .any(|word| name.to_uppercase().contains(*word))
        {
            report.note(
                resource,
                format!(
                    "variable {name} is plain text in ECS and in this file; consider using a secret"
                ),
            );
        }
    }
}
