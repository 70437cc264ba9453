//! The operations that list, add and remove tags. A service only supplies the function that finds a resource.

use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Rejection};

use crate::api::Api;
use crate::api::aws::Nothing;
use crate::convert::tag::{TagChange, TagPairs};
use crate::error::ApiError;
use crate::store::document::{self, Document};

/// Finds a resource by the ARN, ID or name in a request.
pub(in crate::api) type Find = fn(&ClusterState, &str) -> Result<Tagged, ApiError>;

type Write = Box<dyn FnOnce(&ClusterState, TagChange) -> Result<Command, ApiError>>;

/// A resource's tags, and the way to change them.
pub(in crate::api) struct Tagged {
    /// The tags that clients see.
    pub(super) tags: TagPairs,
    write: Write,
}

impl Tagged {
    pub(super) fn new(
        tags: TagPairs,
        write: impl FnOnce(&ClusterState, TagChange) -> Result<Command, ApiError> + 'static,
    ) -> Self {
        let write: Write = Box::new(write);
        Self { tags, write }
    }

    /// For a document that is stored under `name`.
    pub(super) fn document<T: Document + 'static>(
        name: String,
        mut document: T,
        tags: fn(&mut T) -> &mut TagPairs,
    ) -> Self {
        let current = tags(&mut document).clone();
        Self::new(current, move |state, change| {
            if !document::is_stored::<T>(state, &name) {
                let text = format!("{name} is managed by another resource and cannot be tagged");
                return Err(Rejection::validation(text).into());
            }
            change.apply(tags(&mut document))?;
            Ok(document::replacement(state, &name, &document)?)
        })
    }

    /// For a resource that is not a document.
    pub(super) fn resource(
        state: &ClusterState,
        resource: TaggedResource,
    ) -> Result<Self, ApiError> {
        let current = state.tags(&resource)?.to_vec();
        Ok(Self::new(current, move |_, change| {
            Ok(change.into_command(resource))
        }))
    }
}

pub(super) async fn list(api: &Api, find: Find, reference: &str) -> Result<TagPairs, ApiError> {
    let state = api.read().await?;
    Ok(find(&state, reference)?.tags)
}

pub(super) async fn change(
    api: &Api,
    find: Find,
    reference: &str,
    change: TagChange,
) -> Result<Nothing, ApiError> {
    let decide = |state: &ClusterState| -> Result<Command, ApiError> {
        (find(state, reference)?.write)(state, change.clone())
    };
    api.retry(&decide).await?;
    Ok(Nothing {})
}

/// Declares the handlers `add_tags` and `remove_tags`, given a [`Find`], the field that names the resource, and the format of tags.
///
/// A fourth argument declares `list_tags` too: it builds the response from the resource's name and its tags. With only a [`Find`], all
/// three handlers have the requests and responses that most services use.
macro_rules! tag_handlers {
    ($find:expr) => {
        $crate::api::aws::tags::tag_handlers!($find, "ResourceARN", Vec<$crate::convert::tag::Tag>, |_, tags| {
            serde_json::json!({"Tags": tags})
        });
    };
    ($find:expr, $field:tt, $format:ty) => {
        #[derive(Debug, Default, serde::Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        pub(in crate::api) struct AddTagsRequest {
            #[serde(rename = $field)]
            resource: Option<String>,
            tags: $format,
        }

        pub(in crate::api) async fn add_tags(
            api: &$crate::api::Api,
            request: AddTagsRequest,
        ) -> Result<$crate::api::aws::Nothing, $crate::error::ApiError> {
            let reference = $crate::convert::given(request.resource.as_deref(), $field)?;
            let change = $crate::convert::tag::Tags::new(&request.tags).into_change();
            $crate::api::aws::tags::change(api, $find, reference, change).await
        }

        #[derive(Debug, Default, serde::Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        pub(in crate::api) struct RemoveTagsRequest {
            #[serde(rename = $field)]
            resource: Option<String>,
            tag_keys: Vec<String>,
        }

        pub(in crate::api) async fn remove_tags(
            api: &$crate::api::Api,
            request: RemoveTagsRequest,
        ) -> Result<$crate::api::aws::Nothing, $crate::error::ApiError> {
            let reference = $crate::convert::given(request.resource.as_deref(), $field)?;
            let change = $crate::convert::tag::TagChange::remove(request.tag_keys);
            $crate::api::aws::tags::change(api, $find, reference, change).await
        }
    };
    ($find:expr, $field:tt, $format:ty, $respond:expr) => {
        $crate::api::aws::tags::tag_handlers!($find, $field, $format);

        #[derive(Debug, Default, serde::Deserialize)]
        #[serde(default)]
        pub(in crate::api) struct ListTagsRequest {
            #[serde(rename = $field)]
            resource: Option<String>,
        }

        pub(in crate::api) async fn list_tags(
            api: &$crate::api::Api,
            request: ListTagsRequest,
        ) -> Result<serde_json::Value, $crate::error::ApiError> {
            let reference = $crate::convert::given(request.resource.as_deref(), $field)?;
            let tags = $crate::api::aws::tags::list(api, $find, reference).await?;
            let respond: fn(&str, $format) -> serde_json::Value = $respond;
            Ok(respond(reference, $crate::convert::tag::Tags::print(&tags)))
        }
    };
}
pub(super) use tag_handlers;
