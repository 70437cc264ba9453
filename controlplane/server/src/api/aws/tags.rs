//! ListTagsForResource, TagResource and UntagResource, for documents that a request names by `ResourceARN`.

use roadstead_core::{ClusterState, Rejection};
use serde::{Deserialize, Serialize};

use crate::api::Api;
use crate::api::aws::Nothing;
use crate::convert::tag;
use crate::error::ApiError;
use crate::store::document::{self, Document};

/// Keys and values.
pub(in crate::api) type Pairs = Vec<(String, String)>;

/// A document with tags.
pub(in crate::api) trait Tagged: Document {
    /// The API's wire format for tags.
    type Tags;

    /// Finds a document by ARN, and returns it with its name.
    fn of_arn(state: &ClusterState, arn: &str) -> Result<(String, Self), ApiError>;
    fn tags(&mut self) -> &mut Pairs;
    fn read(tags: Self::Tags) -> Pairs;
    fn write(tags: &[(String, String)]) -> Self::Tags;
}

/// Implements [`Tagged`] for a document with the fields `name` and `tags`, given the function that finds it by its ARN.
macro_rules! tagged_by_name {
    ($document:ty, $find:expr) => {
        impl $crate::api::aws::tags::Tagged for $document {
            type Tags = Vec<$crate::convert::tag::Tag>;

            fn of_arn(
                state: &roadstead_core::ClusterState,
                arn: &str,
            ) -> Result<(String, Self), $crate::error::ApiError> {
                $find(state, arn).map(|found: Self| (found.name.clone(), found))
            }

            fn tags(&mut self) -> &mut $crate::api::aws::tags::Pairs {
                &mut self.tags
            }

            fn read(tags: Self::Tags) -> $crate::api::aws::tags::Pairs {
                $crate::convert::tag::pairs(tags)
            }

            fn write(tags: &[(String, String)]) -> Self::Tags {
                $crate::convert::tag::told(tags)
            }
        }
    };
}
pub(super) use tagged_by_name;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::api) struct ListTagsForResourceRequest {
    #[serde(rename = "ResourceARN")]
    pub(super) resource_arn: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(in crate::api) struct ListTagsForResourceResponse<Tags> {
    tags: Tags,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api) struct TagResourceRequest<Tags> {
    #[serde(rename = "ResourceARN")]
    pub(super) resource_arn: String,
    tags: Tags,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api) struct UntagResourceRequest {
    #[serde(rename = "ResourceARN")]
    pub(super) resource_arn: String,
    tag_keys: Vec<String>,
}

pub(in crate::api) async fn list<T: Tagged>(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse<T::Tags>, ApiError> {
    let (_, mut found) = T::of_arn(&*api.read().await?, &request.resource_arn)?;
    Ok(ListTagsForResourceResponse {
        tags: T::write(found.tags()),
    })
}

pub(in crate::api) async fn add<T: Tagged>(
    api: &Api,
    request: TagResourceRequest<T::Tags>,
) -> Result<Nothing, ApiError> {
    change::<T>(api, &request.resource_arn, &T::read(request.tags), &[]).await
}

pub(in crate::api) async fn remove<T: Tagged>(
    api: &Api,
    request: UntagResourceRequest,
) -> Result<Nothing, ApiError> {
    change::<T>(api, &request.resource_arn, &[], &request.tag_keys).await
}

async fn change<T: Tagged>(
    api: &Api,
    arn: &str,
    added: &[(String, String)],
    removed: &[String],
) -> Result<Nothing, ApiError> {
    let name = T::of_arn(&*api.read().await?, arn)?.0;
    let changed = document::change(api, &name, |state, stored: Option<T>| {
        let (_, mut found) = T::of_arn(state, arn)?;
        if stored.is_none() {
            let text = format!("{name} is managed by another resource and cannot be tagged");
            return Err(Rejection::validation(text).into());
        }
        tag::change(found.tags(), added.to_vec(), removed);
        Ok(Some(found))
    });
    changed.await.map(|_| Nothing {})
}
