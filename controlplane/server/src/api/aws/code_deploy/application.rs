//! Applications, and the tags of applications and deployment groups.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::code_deploy::{CodeDeployApplication, DeploymentGroup};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{check_name, group, require};
use crate::api::Api;
use crate::convert::tag::{self, Tag};
use crate::error::{ApiError, already_exists, fault, not_found};
use crate::store::document;

pub(super) fn find(state: &ClusterState, name: &str) -> Result<CodeDeployApplication, ApiError> {
    document::find(state, name)?.ok_or_else(|| {
        not_found(
            "ApplicationDoesNotExistException",
            format!("No application found for name: {name}"),
        )
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ApplicationRequest {
    application_name: String,
    compute_platform: String,
    tags: Vec<Tag>,
}

pub(super) async fn create(api: &Api, request: ApplicationRequest) -> Result<Value, ApiError> {
    let name = &request.application_name;
    check_name(name)?;
    require(
        request.compute_platform == "ECS",
        "computePlatform must be ECS.",
    )?;
    document::change(api, name, |_, stored| match stored {
        Some(_) => Err(already_exists(
            "ApplicationAlreadyExistsException",
            format!("The application {name} already exists."),
        )),
        None => Ok(Some(CodeDeployApplication {
            name: name.clone(),
            tags: tag::pairs(request.tags.clone()),
        })),
    })
    .await?;
    Ok(json!({"applicationId": name_id(name)}))
}

pub(super) async fn get(api: &Api, request: ApplicationRequest) -> Result<Value, ApiError> {
    let name = find(&*api.read().await?, &request.application_name)?.name;
    Ok(
        json!({"application": {"applicationId": name_id(&name), "applicationName": name, "computePlatform": "ECS"}}),
    )
}

/// Also deletes the application's deployment groups.
pub(super) async fn delete(api: &Api, request: ApplicationRequest) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, &request.application_name);
    let mut removals = vec![document::removal::<CodeDeployApplication>(&state, name)];
    for group in document::readable::<DeploymentGroup>(&state)
        .iter()
        .filter(|group| group.application == *name)
    {
        removals.push(document::removal::<DeploymentGroup>(&state, &group.key()));
    }
    api.write_all(removals).await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagsRequest {
    resource_arn: String,
    tags: Vec<Tag>,
    tag_keys: Vec<String>,
}

enum Tagged<'a> {
    Application(&'a str),
    Group(&'a str),
}

fn parse_arn(arn: &str) -> Result<Tagged<'_>, ApiError> {
    match arn
        .splitn(6, ':')
        .nth(5)
        .and_then(|resource| resource.split_once(':'))
    {
        Some(("application", name)) => Ok(Tagged::Application(name)),
        Some(("deploymentgroup", key)) => Ok(Tagged::Group(key)),
        _ => Err(fault(
            "InvalidArnException",
            "ResourceArn must name an application or a deployment group.",
        )),
    }
}

pub(super) async fn list_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let tags = match parse_arn(&request.resource_arn)? {
        Tagged::Application(name) => find(&state, name)?.tags,
        Tagged::Group(key) => group::find(&state, key)?.tags,
    };
    Ok(json!({"Tags": tag::told(&tags)}))
}

pub(super) async fn add_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    change_tags(api, &request.resource_arn, &tag::pairs(request.tags), &[]).await
}

pub(super) async fn remove_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    change_tags(api, &request.resource_arn, &[], &request.tag_keys).await
}

async fn change_tags(
    api: &Api,
    arn: &str,
    added: &[(String, String)],
    removed: &[String],
) -> Result<Value, ApiError> {
    match parse_arn(arn)? {
        Tagged::Application(name) => {
            document::change(api, name, |state, _| {
                let mut application = find(state, name)?;
                tag::change(&mut application.tags, added.to_vec(), removed);
                Ok(Some(application))
            })
            .await?
        }
        Tagged::Group(key) => {
            document::change(api, key, |state, _| {
                let mut group = group::find(state, key)?;
                tag::change(&mut group.tags, added.to_vec(), removed);
                Ok(Some(group))
            })
            .await?
        }
    };
    Ok(json!({}))
}
