//! Tags of file systems and access points.

use roadstead_core::arn::short_name;
use roadstead_core::state::document::Tags;
use roadstead_core::state::document::file_system::{EXPORT_TAG, FileSystem};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Kind, change, find, invalid, page};
use crate::api::Api;
use crate::convert::tag::{self, Tag};
use crate::error::ApiError;

pub(super) fn value<'a>(tags: &'a [(String, String)], key: &str) -> Option<&'a str> {
    tags.iter()
        .find(|(other, _)| other == key)
        .map(|(_, value)| value.as_str())
}

pub(super) fn check(tags: &[(String, String)]) -> Result<(), ApiError> {
    if tags.len() <= 50
        && tags.iter().all(|(key, value)| {
            (1..=128).contains(&key.chars().count()) && value.chars().count() <= 256
        })
    {
        return Ok(());
    }
    Err(invalid(
        "A resource can have 50 tags, with keys of 1 to 128 characters and values of up to 256.",
    ))
}

fn kind(id: &str) -> Kind {
    if id.starts_with("fsap-") {
        Kind::AccessPoint
    } else {
        Kind::FileSystem
    }
}

fn tags_of<'a>(system: &'a mut FileSystem, id: &str) -> &'a mut Tags {
    match system.access_points.get_mut(id) {
        Some(point) => &mut point.tags,
        None => &mut system.tags,
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListTagsForResourceRequest {
    resource_id: String,
    max_results: Option<u32>,
    next_token: String,
}

pub(super) async fn list(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<Value, ApiError> {
    let id = short_name(&request.resource_id);
    let mut system = find(&*api.read().await?, kind(id), id)?;
    let tags = tag::told(tags_of(&mut system, id));
    let items = tags.iter().map(|tag| (tag.key.clone(), json!(tag)));
    page(
        ["Tags", "NextToken"],
        items.collect(),
        &request.next_token,
        request.max_results,
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagResourceRequest {
    resource_id: String,
    tags: Vec<Tag>,
}

pub(super) async fn add(api: &Api, request: TagResourceRequest) -> Result<Value, ApiError> {
    edit(api, &request.resource_id, &tag::pairs(request.tags), &[]).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UntagResourceRequest {
    resource_id: String,
    tag_keys: Vec<String>,
}

pub(super) async fn remove(api: &Api, request: UntagResourceRequest) -> Result<Value, ApiError> {
    edit(api, &request.resource_id, &[], &request.tag_keys).await
}

async fn edit(
    api: &Api,
    reference: &str,
    added: &[(String, String)],
    removed: &[String],
) -> Result<Value, ApiError> {
    let id = short_name(reference);
    change(api, kind(id), id, &|_, system| {
        let tags = tags_of(system, id);
        let export = value(tags, EXPORT_TAG).map(str::to_owned);
        tag::change(tags, added.to_vec(), removed);
        if value(tags, EXPORT_TAG) != export.as_deref() {
            return Err(invalid(format!(
                "The tag {EXPORT_TAG} cannot change. Create a new file system."
            )));
        }
        check(tags)
    })
    .await?;
    Ok(json!({}))
}
