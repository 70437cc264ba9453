//! Tags of file systems and access points.

use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::state::document::file_system::{EXPORT_TAG, FileSystem};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Kind, find, invalid, page};
use crate::api::Api;
use crate::api::aws::tags::{self, Tagged, tag_handlers};
use crate::convert::tag::{Tag, TagPairs, Tags};
use crate::error::ApiError;
use crate::store::document;

pub(super) fn value<'a>(tags: &'a [(String, String)], key: &str) -> Option<&'a str> {
    tags.iter()
        .find(|(other, _)| other == key)
        .map(|(_, value)| value.as_str())
}

fn tags_of<'a>(system: &'a mut FileSystem, id: &str) -> &'a mut TagPairs {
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
    let tags: Vec<Tag> = Tags::print(&tags::list(api, tagged, &request.resource_id).await?);
    let items = tags.iter().map(|tag| (tag.key.clone(), json!(tag)));
    page(
        ["Tags", "NextToken"],
        items.collect(),
        &request.next_token,
        request.max_results,
    )
}

tag_handlers!(tagged, "ResourceId", Vec<Tag>);

fn tagged(state: &ClusterState, reference: &str) -> Result<Tagged, ApiError> {
    let id = short_name(reference).to_owned();
    let kind = if id.starts_with("fsap-") {
        Kind::AccessPoint
    } else {
        Kind::FileSystem
    };
    let mut system = find(state, kind, &id)?;
    let current = tags_of(&mut system, &id).clone();

    Ok(Tagged::new(current, move |state, change| {
        let tags = tags_of(&mut system, &id);
        let export = value(tags, EXPORT_TAG).map(str::to_owned);
        change.apply(tags)?;
        if value(tags, EXPORT_TAG) != export.as_deref() {
            return Err(invalid(format!(
                "The tag {EXPORT_TAG} cannot change. Create a new file system."
            )));
        }
        Ok(document::replacement(state, &system.id, &system)?)
    }))
}
