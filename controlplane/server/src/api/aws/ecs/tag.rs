//! Tagging of ECS resources by ARN. These operations have no gRPC clients, so their messages are defined here.

use roadstead_core::id::{
    ClusterName, ContainerInstanceId, ServiceId, ServiceName, TaskDefinitionId,
};
use roadstead_core::state::document::project::express;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Rejection, arn};
use serde::{Deserialize, Serialize};

use super::capacity_provider;
use crate::api::aws::{Nothing, daemon};
use crate::api::{Api, operations};
use crate::convert::{given, name};
use crate::error::ApiError;

operations! {
    [aws(Ecs)] {
        TagResource: tag, write(InCluster(Operator)).on(&[on::ecs::arn]);
        UntagResource: untag, write(InCluster(Operator)).on(&[on::ecs::arn]).in_cluster();
        ListTagsForResource: list, read(InCluster(Viewer)).on(&[on::ecs::arn]);
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Tag {
    key: String,
    value: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct TagResourceRequest {
    resource_arn: Option<String>,
    tags: Vec<Tag>,
}

async fn tag(api: &Api, request: TagResourceRequest) -> Result<Nothing, ApiError> {
    let tags = request.tags.into_iter().map(|tag| (tag.key, tag.value));
    change(api, request.resource_arn, tags.collect(), Vec::new()).await
}

async fn change(
    api: &Api,
    arn: Option<String>,
    added: Vec<(String, String)>,
    removed: Vec<String>,
) -> Result<Nothing, ApiError> {
    let arn = arn.as_deref();
    if let Some(name) = provider(arn) {
        capacity_provider::change_tags(api, name, &added, &removed).await?;
        return Ok(Nothing {});
    }
    let command = Command::Tag {
        resource: resource(&*api.read().await?, arn)?,
        added,
        removed,
    };
    api.write(command).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UntagResourceRequest {
    resource_arn: Option<String>,
    tag_keys: Vec<String>,
}

async fn untag(api: &Api, request: UntagResourceRequest) -> Result<Nothing, ApiError> {
    change(api, request.resource_arn, Vec::new(), request.tag_keys).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ListTagsForResourceRequest {
    resource_arn: Option<String>,
}

#[derive(Debug, Serialize)]
struct ListTagsForResourceResponse {
    tags: Vec<Tag>,
}

async fn list(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, ApiError> {
    let state = api.read().await?;
    let arn = request.resource_arn.as_deref();
    let tags = match provider(arn) {
        Some(name) => capacity_provider::tags(&state, name)?,
        None => state.tags(&resource(&state, arn)?)?.to_vec(),
    };
    let hidden = arn
        .and_then(name::service_arn)
        .map(|id| express::marker(&id));
    let tags = tags.into_iter().filter(|tag| Some(tag) != hidden.as_ref());
    let tags = tags.map(|(key, value)| Tag { key, value });
    Ok(ListTagsForResourceResponse {
        tags: tags.collect(),
    })
}

/// Returns the provider name if the ARN is a capacity provider's. A provider's tags are stored in its document.
fn provider(arn: Option<&str>) -> Option<&str> {
    match arn::resource(arn?)?.as_slice() {
        ["capacity-provider", name] => Some(*name),
        _ => None,
    }
}

/// Resolves the ARN of a taggable resource.
fn resource(state: &ClusterState, arn: Option<&str>) -> Result<TaggedResource, Rejection> {
    let arn = given(arn, "resourceArn")?;
    match arn::resource(arn).as_deref() {
        Some(["cluster", _]) => Ok(TaggedResource::Cluster(name::cluster(Some(arn)))),
        Some(["task", cluster, _]) => Ok(TaggedResource::Task(
            ClusterName::new(*cluster),
            name::task(Some(arn))?,
        )),
        Some(["container-instance", cluster, id]) => Ok(TaggedResource::ContainerInstance(
            ClusterName::new(*cluster),
            ContainerInstanceId::new(*id),
        )),
        Some(["daemon", ..]) => Ok(TaggedResource::Service(
            daemon::find(state, Some(arn))?.0.id.clone(),
        )),
        Some(["daemon-task-definition", _]) => Ok(TaggedResource::TaskDefinition(
            daemon::definition::find(state, Some(arn))?.id.clone(),
        )),
        Some(["service", cluster, service]) => Ok(TaggedResource::Service(ServiceId {
            cluster: ClusterName::new(*cluster),
            service: ServiceName::new(*service),
        })),
        Some(["task-definition", _]) => match name::task_definition(Some(arn))? {
            (family, Some(revision)) => Ok(TaggedResource::TaskDefinition(TaskDefinitionId {
                family,
                revision,
            })),
            (family, None) => Err(Rejection::invalid(format!(
                "resourceArn must end in a revision, such as {family}:1."
            ))),
        },
        _ => Err(Rejection::invalid(format!(
            "resourceArn may be that of a cluster, a service, a daemon, a task, a container instance, a task definition or a capacity provider, not {arn}."
        ))),
    }
}
