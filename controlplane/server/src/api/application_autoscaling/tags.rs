//! The tags of scalable targets.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use super::{Nothing, ScalableTarget, arn, missing};
use crate::api::convert::tag;
use crate::api::status::Refusal;
use crate::api::{Api, document};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
    tags: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UntagResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
    tag_keys: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ListTagsForResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListTagsForResourceResponse {
    tags: BTreeMap<String, String>,
}

fn of_arn(state: &ClusterState, wanted: &str) -> Result<ScalableTarget, Refusal> {
    let mut targets = document::all::<ScalableTarget>(state)?.into_iter();
    let found = targets.find(|one| arn(state, &one.resource) == wanted);
    found.ok_or_else(|| {
        let text = format!("No scalable target has the ARN {wanted}");
        Fault::new("ResourceNotFoundException", text).into()
    })
}

pub(super) async fn list_tags(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, Refusal> {
    let target = of_arn(&*api.read().await?, &request.resource_arn)?;
    Ok(ListTagsForResourceResponse {
        tags: target.tags.into_iter().collect(),
    })
}

pub(super) async fn add_tags(api: &Api, request: TagResourceRequest) -> Result<Nothing, Refusal> {
    change_tags(api, &request.resource_arn, request.tags, &[]).await
}

pub(super) async fn remove_tags(
    api: &Api,
    request: UntagResourceRequest,
) -> Result<Nothing, Refusal> {
    let added = BTreeMap::new();
    change_tags(api, &request.resource_arn, added, &request.tag_keys).await
}

async fn change_tags(
    api: &Api,
    arn: &str,
    added: BTreeMap<String, String>,
    removed: &[String],
) -> Result<Nothing, Refusal> {
    let resource = of_arn(&*api.read().await?, arn)?.resource;
    let changed = document::change(api, &resource, |_, known: Option<ScalableTarget>| {
        let mut target = known.ok_or_else(|| missing(&resource))?;
        let added = added.clone().into_iter().collect();
        tag::change(&mut target.tags, added, removed);
        Ok(Some(target))
    });
    changed.await.map(|_| Nothing {})
}
