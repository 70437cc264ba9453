//! Deployments. The ID `d-N` names the service deployment `ecs-svc/N`.

use roadstead_core::ClusterState;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::code_deploy::DeploymentGroup;
use roadstead_core::state::service::Failure;
use roadstead_proto::ecs;
use serde::Deserialize;
use serde_json::{Value, json};

use super::app_spec::Revision;
use super::settings::{AutoRollback, DeploymentGroupRequest};
use super::{group, require};
use crate::api::Api;
use crate::api::aws::ecs::{service, service_deployment};
use crate::clock;
use crate::convert::service::history::{Entry, entries, hook_id};
use crate::effects::automation;
use crate::error::{ApiError, denied, fault, limit_exceeded, not_found};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct CreateDeploymentRequest {
    application_name: String,
    deployment_group_name: String,
    revision: Revision,
    deployment_config_name: Option<String>,
    auto_rollback_configuration: Option<AutoRollback>,
    _description: Option<String>,
}

pub(super) async fn create(api: &Api, request: CreateDeploymentRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let group = group::find(
        &state,
        &format!(
            "{}/{}",
            request.application_name, request.deployment_group_name
        ),
    )?;
    check_author(&state, &group)?;
    let target = request.revision.target()?;
    let service = state.service(&group.service)?;
    // A service's first deployment often has a placeholder image and never completes, so it blocks nothing.
    if let Some(active) = service
        .deployment_in_progress()
        .filter(|deployment| deployment.progress.keeps_old_tasks())
    {
        return Err(limit_exceeded(
            "DeploymentLimitExceededException",
            format!(
                "The deployment group already has the active deployment d-{}.",
                active.id.0
            ),
        ));
    }
    let mut settings = DeploymentGroupRequest::from_settings(&group.settings)?;
    settings.deployment_config_name = request
        .deployment_config_name
        .or(settings.deployment_config_name);
    settings.auto_rollback_configuration = request
        .auto_rollback_configuration
        .or(settings.auto_rollback_configuration);
    let update = ecs::UpdateServiceRequest {
        cluster: Some(group.service.cluster.to_string()),
        service: Some(group.service.service.to_string()),
        task_definition: Some(target.task_definition),
        force_new_deployment: Some(true),
        deployment_configuration: Some(settings.deployment_configuration()?),
        load_balancers: vec![ecs::LoadBalancer {
            container_name: target.load_balancer_info.container_name,
            container_port: target.load_balancer_info.container_port,
            ..settings.load_balancer(&state, service)?
        }],
        platform_version: target.platform_version,
        network_configuration: target.network_configuration,
        capacity_provider_strategy: target.capacity_provider_strategy,
        ..Default::default()
    };
    Box::pin(service::update(api, update)).await?;
    Ok(
        json!({"deploymentId": format!("d-{}", api.newest().service(&group.service)?.primary().id.0)}),
    )
}

/// A deployment group lets others deploy its service. In AWS the group's role limits that; here its author's permissions do.
fn check_author(state: &ClusterState, group: &DeploymentGroup) -> Result<(), ApiError> {
    automation::authorize(state, &Automation::DeploymentGroup(group.key()))
        .map_err(|reason| denied(format!("The deployment group cannot deploy: {reason}.")))
}

pub(in crate::api) fn find<'a>(
    state: &'a ClusterState,
    id: &str,
) -> Result<(DeploymentGroup, Entry<'a>), ApiError> {
    let number = id.strip_prefix("d-").and_then(|number| number.parse().ok());
    let found = document::readable::<DeploymentGroup>(state)
        .into_iter()
        .find_map(|group| {
            let entry = entries(state, state.services.get(&group.service)?, clock::now())
                .find(|entry| Some(entry.deployment.id.0) == number)?;
            Some((group, entry))
        });
    found.ok_or_else(|| {
        not_found(
            "DeploymentDoesNotExistException",
            format!("The deployment {id} does not exist."),
        )
    })
}

fn status(entry: Entry<'_>) -> &'static str {
    match (entry.status(), &entry.deployment.failure) {
        ("SUCCESSFUL", _) => "Succeeded",
        ("IN_PROGRESS", _) if entry.deployment.progress.awaited_hook().is_some() => "Ready",
        ("IN_PROGRESS", _) => "InProgress",
        ("STOPPED", None) | (_, Some(Failure::Stopped)) => "Stopped",
        _ => "Failed",
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeploymentRequest {
    deployment_id: String,
    deployment_wait_type: Option<String>,
    auto_rollback_enabled: Option<bool>,
}

pub(super) async fn get(api: &Api, request: DeploymentRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let (group, entry) = find(&state, &request.deployment_id)?;
    let (brief, status) = (entry.brief(), status(entry));
    let mut info = json!({
        "deploymentId": request.deployment_id,
        "applicationName": group.application,
        "deploymentGroupName": group.name,
        "computePlatform": "ECS",
        "status": status,
        "createTime": brief.created_at,
    });
    if let Some(finished_at) = brief.finished_at {
        info["completeTime"] = finished_at.into();
    }
    if ["Failed", "Stopped"].contains(&status) {
        info["errorInformation"] =
            json!({"code": "ECS_UPDATE_ERROR", "message": brief.status_reason});
    }
    Ok(json!({"deploymentInfo": info}))
}

pub(super) async fn approve(api: &Api, request: DeploymentRequest) -> Result<Value, ApiError> {
    require(
        request
            .deployment_wait_type
            .is_none_or(|wait| wait == "READY_WAIT"),
        "deploymentWaitType must be READY_WAIT. To stop the old tasks sooner, lower the group's terminationWaitTimeInMinutes before the release.",
    )?;
    let state = api.read().await?;
    let (group, entry) = find(&state, &request.deployment_id)?;
    check_author(&state, &group)?;
    if status(entry) != "Ready" {
        return Err(fault(
            "DeploymentIsNotInReadyStateException",
            format!("The deployment's status is {}.", status(entry)),
        ));
    }
    let approval = ecs::ContinueServiceDeploymentRequest {
        service_deployment_arn: entry.brief().service_deployment_arn,
        hook_id: Some(hook_id(entry.deployment.progress.step)),
        action: None,
    };
    service_deployment::go_on(api, approval).await?;
    Ok(json!({}))
}

pub(super) async fn stop(api: &Api, request: DeploymentRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let (group, entry) = find(&state, &request.deployment_id)?;
    check_author(&state, &group)?;
    let stop = ecs::StopServiceDeploymentRequest {
        service_deployment_arn: entry.brief().service_deployment_arn,
        stop_type: (request.auto_rollback_enabled == Some(false)).then(|| "ABORT".to_owned()),
    };
    service_deployment::stop(api, stop).await?;
    Ok(json!({"status": "Succeeded"}))
}
