//! Container instance attributes and `UpdateClusterSettings`. These operations have no gRPC clients, so their messages
//! are defined here.

use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::{Command, Rejection};
use roadstead_proto::ecs::{ClusterSetting, UpdateClusterRequest, UpdateClusterResponse};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::cluster;
use crate::api::{Api, operations};
use crate::convert::{name, passes, within};
use crate::error::{ApiError, not_found};

/// ECS's limit on attributes per request.
const MAX_AT_ONCE: usize = 10;

operations! {
    [aws(Ecs)] {
        ListAttributes: list, read(InCluster(Viewer)).on(&[on::ecs::cluster]).in_cluster();
        PutAttributes: put, write(InCluster(Operator)).on(&[on::ecs::attribute_target, on::ecs::cluster]).in_cluster();
        DeleteAttributes: remove,
            write(InCluster(Operator)).on(&[on::ecs::attribute_target, on::ecs::cluster]).in_cluster();
        UpdateClusterSettings: update_cluster_settings, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ListAttributesRequest {
    cluster: Option<String>,
    target_type: Option<String>,
    attribute_name: Option<String>,
    attribute_value: Option<String>,
    /// Ignored: results are not paginated.
    _max_results: Option<i32>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Attribute {
    name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    value: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    target_type: Option<String>,
    target_id: String,
}

async fn list(api: &Api, request: ListAttributesRequest) -> Result<Value, ApiError> {
    if request.target_type.as_deref() != Some("container-instance") {
        return Err(Rejection::invalid("targetType must be container-instance.").into());
    }
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let arns = state.arns();
    let hosts = state.container_instances.values();
    let hosts = hosts.filter(|instance| {
        instance.cluster == cluster && instance.status != InstanceStatus::Inactive
    });
    let all = hosts.flat_map(|host| {
        let arn = arns.container_instance(&cluster, &host.id);
        let attributes = host.all_attributes().into_iter();
        attributes.map(move |(name, value)| Attribute {
            name: name.to_owned(),
            value: value.to_owned(),
            target_type: Some("container-instance".to_owned()),
            target_id: arn.clone(),
        })
    });
    let wanted = all.filter(|attribute| {
        passes(request.attribute_name.as_ref(), &attribute.name)
            && passes(request.attribute_value.as_ref(), &attribute.value)
    });
    Ok(json!({"attributes": wanted.collect::<Vec<_>>()}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct AttributesRequest {
    cluster: Option<String>,
    attributes: Vec<Attribute>,
}

async fn put(api: &Api, request: AttributesRequest) -> Result<Value, ApiError> {
    change(api, request, |attribute| {
        let added = (attribute.name.clone(), attribute.value.clone());
        (vec![added], Vec::new())
    })
    .await
}

async fn remove(api: &Api, request: AttributesRequest) -> Result<Value, ApiError> {
    change(api, request, |attribute| {
        (Vec::new(), vec![attribute.name.clone()])
    })
    .await
}

/// The attributes to add to an instance, and the names of those to remove.
type Change = (Vec<(String, String)>, Vec<String>);

/// Changes the attributes atomically.
async fn change(
    api: &Api,
    request: AttributesRequest,
    decide: impl Fn(&Attribute) -> Change,
) -> Result<Value, ApiError> {
    let attributes = request.attributes;
    within(attributes.len(), MAX_AT_ONCE, "attributes")?;
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let mut commands = Vec::new();
    for attribute in &attributes {
        let target = name::container_instance(Some(&attribute.target_id));
        let target =
            target.map_err(|_| Rejection::invalid("targetId must name a container instance."))?;
        let known = state.container_instances.get(&target);
        if known.is_none_or(|instance| instance.cluster != cluster) {
            let text = format!("There is no container instance {target} in cluster {cluster}.");
            return Err(not_found("TargetNotFoundException", text));
        }
        let (added, removed) = decide(attribute);
        commands.push(Command::ChangeAttributes {
            container_instance: target,
            added,
            removed,
        });
    }
    api.write_all(commands).await?;
    Ok(json!({"attributes": attributes}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct UpdateClusterSettingsRequest {
    cluster: Option<String>,
    settings: Vec<ClusterSetting>,
}

async fn update_cluster_settings(
    api: &Api,
    request: UpdateClusterSettingsRequest,
) -> Result<UpdateClusterResponse, ApiError> {
    let request = UpdateClusterRequest {
        configuration: None,
        service_connect_defaults: None,
        cluster: request.cluster,
        settings: request.settings,
    };
    cluster::update(api, request).await
}
