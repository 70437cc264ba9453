//! AWS Systems Manager operations that have no gRPC clients, and their messages.

use roadstead_core::id::ParameterName;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use serde::{Deserialize, Serialize};

use super::{MAX_NAMES, convert, get_by_path, get_history};
use crate::api::aws::Nothing;
use crate::api::{Api, operations};
use crate::convert::tag::{self, Tag, pairs};
use crate::convert::within;
use crate::error::ApiError;

operations! {
    [aws(Ssm)] {
        GetParametersByPath: get_by_path, read_secret(Global(Operator)).on(&[on::parameter]).also(needs::kms::to_read_parameters);
        GetParameterHistory: get_history, read_secret(Global(Operator)).on(&[on::parameter]).also(needs::kms::to_read_history);
        DeleteParameters: delete_several, write(Global(Operator)).on(&[on::parameter]);
        ListTagsForResource: list, read(Global(Viewer)).on(&[on::parameter]);
        AddTagsToResource: add, write(Global(Operator)).on(&[on::parameter]);
        RemoveTagsFromResource: remove, write(Global(Operator)).on(&[on::parameter]);
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DeleteParametersRequest {
    names: Vec<String>,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
struct DeleteParametersResponse {
    deleted_parameters: Vec<String>,
    /// Names that were not found.
    invalid_parameters: Vec<String>,
}

async fn delete_several(
    api: &Api,
    request: DeleteParametersRequest,
) -> Result<DeleteParametersResponse, ApiError> {
    within(request.names.len(), MAX_NAMES, "Names")?;
    let commands = request.names.iter().map(|written| {
        let (name, _) = convert::name(Some(written))?;
        Ok(Command::DeleteParameter { name })
    });
    let commands = commands.collect::<Result<_, Rejection>>()?;
    let (outcomes, _) = api.write_each(commands).await?;
    let mut response = DeleteParametersResponse::default();
    for (written, outcome) in request.names.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => response.deleted_parameters.push(written),
            Err(_) => response.invalid_parameters.push(written),
        }
    }
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListTagsForResourceRequest {
    resource_type: Option<String>,
    resource_id: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ListTagsForResourceResponse {
    tag_list: Vec<Tag>,
}

fn named(kind: Option<&str>, id: Option<&str>) -> Result<ParameterName, Rejection> {
    match kind {
        Some("Parameter") => convert::name(id).map(|(name, _)| name),
        other => Err(Rejection::invalid(format!(
            "ResourceType must be Parameter, not {}.",
            other.unwrap_or("absent")
        ))),
    }
}

async fn list(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, ApiError> {
    let name = named(
        request.resource_type.as_deref(),
        request.resource_id.as_deref(),
    )?;
    let state = api.read().await?;
    Ok(ListTagsForResourceResponse {
        tag_list: tag::told(state.tags(&TaggedResource::Parameter(name))?),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AddTagsToResourceRequest {
    resource_type: Option<String>,
    resource_id: Option<String>,
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RemoveTagsFromResourceRequest {
    resource_type: Option<String>,
    resource_id: Option<String>,
    tag_keys: Vec<String>,
}

async fn add(api: &Api, request: AddTagsToResourceRequest) -> Result<Nothing, ApiError> {
    let name = named(
        request.resource_type.as_deref(),
        request.resource_id.as_deref(),
    )?;
    change(api, name, pairs(request.tags), Vec::new()).await
}

async fn remove(api: &Api, request: RemoveTagsFromResourceRequest) -> Result<Nothing, ApiError> {
    let name = named(
        request.resource_type.as_deref(),
        request.resource_id.as_deref(),
    )?;
    change(api, name, Vec::new(), request.tag_keys).await
}

async fn change(
    api: &Api,
    name: ParameterName,
    added: Vec<(String, String)>,
    removed: Vec<String>,
) -> Result<Nothing, ApiError> {
    let command = Command::Tag {
        resource: TaggedResource::Parameter(name),
        added,
        removed,
    };
    api.write(command).await?;
    Ok(Nothing {})
}
