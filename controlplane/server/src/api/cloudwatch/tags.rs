//! The tags of alarms.

use serde::{Deserialize, Serialize};

use super::{Alarm, Nothing, find, unknown};
use crate::api::convert::tag::{self, Tag, pairs};
use crate::api::status::Refusal;
use crate::api::{Api, document};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ListTagsForResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListTagsForResourceResponse {
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UntagResourceRequest {
    #[serde(rename = "ResourceARN")]
    resource_arn: String,
    tag_keys: Vec<String>,
}

fn of_arn(arn: &str) -> &str {
    arn.split_once(":alarm:").map_or(arn, |(_, name)| name)
}

pub(super) async fn list_tags(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, Refusal> {
    let name = of_arn(&request.resource_arn);
    let alarm = find(&*api.read().await?, name)?;
    Ok(ListTagsForResourceResponse {
        tags: tag::told(&alarm.tags),
    })
}

pub(super) async fn add_tags(api: &Api, request: TagResourceRequest) -> Result<Nothing, Refusal> {
    let added = pairs(request.tags);
    change_tags(api, &request.resource_arn, &added, &[]).await
}

pub(super) async fn remove_tags(
    api: &Api,
    request: UntagResourceRequest,
) -> Result<Nothing, Refusal> {
    change_tags(api, &request.resource_arn, &[], &request.tag_keys).await
}

async fn change_tags(
    api: &Api,
    arn: &str,
    added: &[(String, String)],
    removed: &[String],
) -> Result<Nothing, Refusal> {
    let name = of_arn(arn);
    let changed = document::change(api, name, |_, known: Option<Alarm>| {
        let mut alarm = known.ok_or_else(|| unknown(name))?;
        tag::change(&mut alarm.tags, added.to_vec(), removed);
        Ok(Some(alarm))
    });
    changed.await.map(|_| Nothing {})
}
