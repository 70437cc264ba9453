//! Deployment groups.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::code_deploy::DeploymentGroup;
use serde_json::{Value, json};

use super::settings::{ALL_AT_ONCE, DeploymentGroupRequest};
use super::{application, check_name, invalid};
use crate::api::Api;
use crate::error::{ApiError, already_exists, not_found};
use crate::store::document;

pub(super) fn find(state: &ClusterState, key: &str) -> Result<DeploymentGroup, ApiError> {
    document::find(state, key)?.ok_or_else(|| {
        not_found(
            "DeploymentGroupDoesNotExistException",
            format!("The deployment group {key} does not exist."),
        )
    })
}

/// Merges a request into a group, and checks the result.
fn merged(
    state: &ClusterState,
    mut group: DeploymentGroup,
    request: &DeploymentGroupRequest,
) -> Result<DeploymentGroup, ApiError> {
    group.settings.extend(request.clone().into_settings());
    let settings = DeploymentGroupRequest::from_settings(&group.settings)?;
    group.service = settings.service()?;
    settings.load_balancer(state, state.service(&group.service)?)?;
    settings.deployment_configuration()?;
    match document::readable::<DeploymentGroup>(state)
        .iter()
        .find(|other| other.service == group.service && other.key() != group.key())
    {
        Some(other) => Err(invalid(format!(
            "The service already belongs to the deployment group {}.",
            other.key()
        ))),
        None => Ok(group),
    }
}

pub(super) async fn create(api: &Api, request: DeploymentGroupRequest) -> Result<Value, ApiError> {
    check_name(request.name())?;
    let key = request.key();
    document::change(api, &key, |state, stored| {
        if stored.is_some() {
            return Err(already_exists(
                "DeploymentGroupAlreadyExistsException",
                format!("The deployment group {key} already exists."),
            ));
        }
        let group = DeploymentGroup {
            application: application::find(state, &request.application_name)?.name,
            name: request.name().to_owned(),
            service: request.service()?,
            settings: [("deploymentConfigName".to_owned(), ALL_AT_ONCE.into())]
                .into_iter()
                .collect(),
            tags: request.tags.checked()?,
        };
        merged(state, group, &request).map(Some)
    })
    .await?;
    Ok(json!({"deploymentGroupId": name_id(&key)}))
}

pub(super) async fn update(api: &Api, request: DeploymentGroupRequest) -> Result<Value, ApiError> {
    let key = request.key();
    document::change(api, &key, |state, _| {
        merged(state, find(state, &key)?, &request).map(Some)
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn get(api: &Api, request: DeploymentGroupRequest) -> Result<Value, ApiError> {
    let group = find(&*api.read().await?, &request.key())?;
    let mut info = Value::Object(group.settings);
    info["applicationName"] = group.application.into();
    info["deploymentGroupName"] = group.name.into();
    info["deploymentGroupId"] = name_id(&request.key()).into();
    info["computePlatform"] = "ECS".into();
    Ok(json!({"deploymentGroupInfo": info}))
}

pub(super) async fn delete(api: &Api, request: DeploymentGroupRequest) -> Result<Value, ApiError> {
    document::change::<DeploymentGroup>(api, &request.key(), |_, _| Ok(None)).await?;
    Ok(json!({}))
}
