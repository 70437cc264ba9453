//! AWS Systems Manager operations that have no gRPC clients, and their messages.

use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{Command, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{MAX_NAMES, convert, get_by_path, get_history};
use crate::api::aws::Nothing;
use crate::api::{Api, operations};
use crate::convert::tag::{Tag, TagChange, Tags};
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

async fn delete_several(api: &Api, request: DeleteParametersRequest) -> Result<Value, ApiError> {
    within(request.names.len(), MAX_NAMES, "Names")?;
    let commands = request.names.iter().map(|written| {
        let (name, _) = convert::name(Some(written))?;
        Ok(Command::DeleteParameter { name })
    });
    let commands = commands.collect::<Result<_, Rejection>>()?;
    let (outcomes, _) = api.write_each(commands).await?;
    let (mut deleted, mut invalid) = (Vec::new(), Vec::new());
    for (written, outcome) in request.names.into_iter().zip(outcomes) {
        match outcome {
            Ok(()) => deleted.push(written),
            Err(_) => invalid.push(written),
        }
    }
    Ok(json!({"DeletedParameters": deleted, "InvalidParameters": invalid}))
}

/// Each operation reads the fields that it has in AWS.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TagsRequest {
    resource_type: Option<String>,
    resource_id: Option<String>,
    tags: Tags,
    tag_keys: Vec<String>,
}

impl TagsRequest {
    fn resource(&self) -> Result<TaggedResource, Rejection> {
        match self.resource_type.as_deref() {
            Some("Parameter") => {
                let (name, _) = convert::name(self.resource_id.as_deref())?;
                Ok(TaggedResource::Parameter(name))
            }
            other => Err(Rejection::invalid(format!(
                "ResourceType must be Parameter, not {}.",
                other.unwrap_or("absent")
            ))),
        }
    }
}

async fn list(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let resource = request.resource()?;
    let tags: Vec<Tag> = Tags::print(api.read().await?.tags(&resource)?);
    Ok(json!({"TagList": tags}))
}

async fn add(api: &Api, request: TagsRequest) -> Result<Nothing, ApiError> {
    let resource = request.resource()?;
    let command = request.tags.into_change().into_command(resource);
    api.command(command).await.map(|()| Nothing {})
}

async fn remove(api: &Api, request: TagsRequest) -> Result<Nothing, ApiError> {
    let resource = request.resource()?;
    let command = TagChange::remove(request.tag_keys).into_command(resource);
    api.command(command).await.map(|()| Nothing {})
}
