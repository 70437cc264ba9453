//! Tags of load balancers, target groups, listeners and rules, by their ARNs.

use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Rejection, arn};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::Api;
use crate::api::aws::Nothing;
use crate::convert::tag::{Tag, TagChange, Tags};
use crate::convert::{name, within};
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeTagsRequest {
    resource_arns: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct TagDescription {
    resource_arn: String,
    tags: Vec<Tag>,
}

pub(super) async fn describe(api: &Api, request: DescribeTagsRequest) -> Result<Value, ApiError> {
    within(request.resource_arns.len(), 20, "ResourceArns")?;
    let state = api.read().await?;
    let one = |arn: String| {
        Ok(TagDescription {
            tags: Tags::print(state.tags(&resource(&arn)?)?),
            resource_arn: arn,
        })
    };
    let described = request.resource_arns.into_iter().map(one);
    Ok(json!({"TagDescriptions": described.collect::<Result<Vec<_>, Rejection>>()?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AddTagsRequest {
    resource_arns: Vec<String>,
    tags: Tags,
}

pub(super) async fn add(api: &Api, request: AddTagsRequest) -> Result<Nothing, ApiError> {
    change(api, &request.resource_arns, request.tags.into_change()).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RemoveTagsRequest {
    resource_arns: Vec<String>,
    tag_keys: Vec<String>,
}

pub(super) async fn remove(api: &Api, request: RemoveTagsRequest) -> Result<Nothing, ApiError> {
    change(
        api,
        &request.resource_arns,
        TagChange::remove(request.tag_keys),
    )
    .await
}

async fn change(api: &Api, arns: &[String], change: TagChange) -> Result<Nothing, ApiError> {
    within(arns.len(), 20, "ResourceArns")?;
    let mut commands = Vec::new();
    for arn in arns {
        commands.push(change.clone().into_command(resource(arn)?));
    }
    api.write_all(commands).await?;
    Ok(Nothing {})
}

pub(in crate::api) fn resource(text: &str) -> Result<TaggedResource, Rejection> {
    match arn::resource(text).and_then(|parts| parts.first().copied()) {
        Some("loadbalancer") => name::load_balancer(Some(text)).map(TaggedResource::LoadBalancer),
        Some("targetgroup") => name::target_group(Some(text)).map(TaggedResource::TargetGroup),
        Some("listener") => name::listener(Some(text)).map(TaggedResource::Listener),
        Some("listener-rule") => {
            let (listener, id) = name::rule(Some(text))?;
            Ok(TaggedResource::Rule(listener, id))
        }
        _ => Err(Rejection::validation(format!(
            "'{text}' is not a valid ARN of a load balancer, target group, listener or rule"
        ))),
    }
}
