//! Describes the revisions that a project's services and schedules run.

use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::id::ClusterName;
use roadstead_core::state::document::project::{self, Project, ResourceKind};
use roadstead_core::state::schedule::ScheduleId;
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_project::Revision;
use roadstead_proto::ecs::{DescribeTaskDefinitionRequest, RegisterTaskDefinitionRequest, ecs_rpc};
use serde_json::{Value, json};
use tonic::Status;

use crate::api::roadstead::client::{Client, invalid};

/// The fields of a description that no request has.
const OUTPUT_FIELDS: [&str; 8] = [
    "taskDefinitionArn",
    "revision",
    "status",
    "registeredAt",
    "registeredBy",
    "deregisteredAt",
    "requiresAttributes",
    "compatibilities",
];

pub(super) fn services<'a>(
    state: &'a ClusterState,
    cluster: &'a ClusterName,
    project: &'a str,
) -> impl Iterator<Item = &'a Service> {
    project::services(state, cluster, project)
        .filter(|service| service.status == ServiceStatus::Active)
}

/// Returns each service and schedule with its `FAMILY:REVISION`.
pub(super) fn revisions(
    state: &ClusterState,
    cluster: &ClusterName,
    record: &Project,
) -> Vec<(String, String)> {
    let services = services(state, cluster, &record.name).map(|service| {
        (
            service.id.service.to_string(),
            service.spec.task_definition.to_string(),
        )
    });
    let schedules = record.names(ResourceKind::Schedule).filter_map(|name| {
        let (cluster, name) = (cluster.clone(), name.to_owned());
        let schedule = state.schedules.get(&ScheduleId {
            cluster,
            name: name.clone(),
        })?;
        let request: Value = schedule.request.parse().ok()?;
        Some((
            name,
            short_name(request["taskDefinition"].as_str()?).to_owned(),
        ))
    });
    services.chain(schedules).collect()
}

/// Returns each service and schedule with the request that would register its revision again.
pub(super) async fn definitions(
    client: &Client,
    record: &Project,
) -> Result<Vec<(String, RegisterTaskDefinitionRequest)>, Status> {
    let mut definitions = Vec::new();
    for (workload, name) in revisions(&client.api.newest(), &client.cluster, record) {
        let revision = revision(client, &name).await?;
        let mut fields = json!(revision.task_definition);
        if let Value::Object(fields) = &mut fields {
            fields.retain(|name, _| !OUTPUT_FIELDS.contains(&name.as_str()));
        }
        let request = serde_json::from_value(fields).map_err(|error| {
            invalid(format!(
                "The task definition of {workload} cannot be copied: {error}."
            ))
        })?;
        let tags = revision.tags;
        definitions.push((workload, RegisterTaskDefinitionRequest { tags, ..request }));
    }
    Ok(definitions)
}

/// Reads a revision, with the caller's permissions. A family name means its newest revision.
pub(super) async fn revision(client: &Client, name: &str) -> Result<Revision, Status> {
    let request = DescribeTaskDefinitionRequest {
        task_definition: Some(name.to_owned()),
        include: vec!["TAGS".to_owned()],
    };
    let response = client
        .call(ecs_rpc::DescribeTaskDefinition, &request)
        .await?;
    Ok(Revision {
        task_definition: response.task_definition.unwrap_or_default(),
        tags: response.tags,
    })
}
