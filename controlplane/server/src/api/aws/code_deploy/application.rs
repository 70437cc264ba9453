//! Applications, and the tags of applications and deployment groups.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::code_deploy::{CodeDeployApplication, DeploymentGroup};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{check_name, group, require};
use crate::api::Api;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::convert::tag::{Tag, Tags};
use crate::error::{ApiError, fault, not_found};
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
    tags: Tags,
}

pub(super) async fn create(api: &Api, request: ApplicationRequest) -> Result<Value, ApiError> {
    let name = &request.application_name;
    check_name(name)?;
    require(
        request.compute_platform == "ECS",
        "computePlatform must be ECS.",
    )?;

    let application = CodeDeployApplication {
        name: name.clone(),
        tags: request.tags.checked()?,
    };
    let code = "ApplicationAlreadyExistsException";
    let text = format!("The application {name} already exists.");
    document::create(api, name, &application, code, &text).await?;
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

tag_handlers!(
    tagged,
    "ResourceArn",
    Vec<Tag>,
    |_, tags| json!({"Tags": tags})
);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let resource = arn.splitn(6, ':').nth(5).unwrap_or_default();
    match resource.split_once(':') {
        Some(("application", name)) => {
            let application = find(state, name)?;
            Ok(Tagged::document(
                name.to_owned(),
                application,
                |application| &mut application.tags,
            ))
        }
        Some(("deploymentgroup", key)) => {
            let group = group::find(state, key)?;
            Ok(Tagged::document(key.to_owned(), group, |group| {
                &mut group.tags
            }))
        }
        _ => Err(fault(
            "InvalidArnException",
            "ResourceArn must name an application or a deployment group.",
        )),
    }
}
