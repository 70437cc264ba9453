//! Tags of repositories.

use serde::{Deserialize, Serialize};

use super::{Nothing, change, found, unknown};
use crate::api::Api;
use crate::convert::given;
use crate::convert::tag::{self, Tag, pairs};
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct TagResourceRequest {
    resource_arn: Option<String>,
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct UntagResourceRequest {
    resource_arn: Option<String>,
    tag_keys: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ListTagsForResourceRequest {
    resource_arn: Option<String>,
}

#[derive(Debug, Serialize)]
pub(super) struct ListTagsForResourceResponse {
    tags: Vec<Tag>,
}

fn of_arn(arn: Option<&str>) -> Result<&str, ApiError> {
    let arn = given(arn, "resourceArn")?;
    let name = arn.split_once(":repository/").map(|(_, name)| name);
    name.ok_or_else(|| unknown(arn))
}

pub(super) async fn list(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    let repository = found(&*api.read().await?, name)?;
    Ok(ListTagsForResourceResponse {
        tags: tag::told(&repository.tags),
    })
}

pub(super) async fn add(api: &Api, request: TagResourceRequest) -> Result<Nothing, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    let added = pairs(request.tags);
    let changed = change(api, name, |repository| {
        tag::change(&mut repository.tags, added.clone(), &[]);
        Ok(())
    });
    changed.await.map(|_| Nothing {})
}

pub(super) async fn remove(api: &Api, request: UntagResourceRequest) -> Result<Nothing, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    let changed = change(api, name, |repository| {
        tag::change(&mut repository.tags, Vec::new(), &request.tag_keys);
        Ok(())
    });
    changed.await.map(|_| Nothing {})
}
