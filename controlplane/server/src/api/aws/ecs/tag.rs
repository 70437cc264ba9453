//! Tagging of ECS resources by ARN.

use roadstead_core::id::{
    ClusterName, ContainerInstanceId, ServiceId, ServiceName, TaskDefinitionId,
};
use roadstead_core::state::document::project::express;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Rejection, arn};
use roadstead_proto::ecs;
use serde_json::json;

use super::capacity_provider;
use crate::api::aws::daemon;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::operations;
use crate::convert::name;
use crate::error::ApiError;

operations! {
    [aws(Ecs)] {
        TagResource: add_tags, write(InCluster(Operator)).on(&[on::ecs::arn]);
        UntagResource: remove_tags, write(InCluster(Operator)).on(&[on::ecs::arn]).in_cluster();
        ListTagsForResource: list_tags, read(InCluster(Viewer)).on(&[on::ecs::arn]);
    }
}

tag_handlers!(
    tagged,
    "resourceArn",
    Vec<ecs::Tag>,
    |_, tags| json!({"tags": tags})
);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    if let Some(["capacity-provider", name]) = arn::resource(arn).as_deref() {
        return capacity_provider::tagged(state, name);
    }
    let mut tagged = Tagged::resource(state, resource(state, arn)?)?;
    let hidden = name::service_arn(arn).map(|id| express::marker(&id));
    tagged.tags.retain(|tag| Some(tag) != hidden.as_ref());
    Ok(tagged)
}

/// Resolves the ARN of a taggable resource.
fn resource(state: &ClusterState, arn: &str) -> Result<TaggedResource, Rejection> {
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
