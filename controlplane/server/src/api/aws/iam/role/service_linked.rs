//! Service-linked roles. Roadstead does not need them, but Terraform and scripts create them anyway.

use roadstead_core::{Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{CreateRoleRequest, RoleRequest, create, delete};
use crate::api::Api;
use crate::convert::given;
use crate::error::{ApiError, fault};

const NAMES: [(&str, &str); 3] = [
    ("ecs.amazonaws.com", "AWSServiceRoleForECS"),
    (
        "ecs.application-autoscaling.amazonaws.com",
        "AWSServiceRoleForApplicationAutoScaling_ECSService",
    ),
    (
        "elasticloadbalancing.amazonaws.com",
        "AWSServiceRoleForElasticLoadBalancing",
    ),
];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct CreateServiceLinkedRoleRequest {
    #[serde(rename = "AWSServiceName")]
    service: Option<String>,
    #[serde(rename = "Description")]
    description: Option<String>,
}

pub(super) async fn create_linked(
    api: &Api,
    request: CreateServiceLinkedRoleRequest,
) -> Result<Value, ApiError> {
    let service = given(request.service.as_deref(), "AWSServiceName")?;
    let Some((_, name)) = NAMES.iter().find(|(known, _)| *known == service) else {
        let text = format!("{service} is not supported and needs no role.");
        return Err(Rejection::validation(text).into());
    };
    let trust = json!({
        "Version": "2012-10-17",
        "Statement": [{"Effect": "Allow", "Principal": {"Service": service}, "Action": "sts:AssumeRole"}],
    });
    let role = CreateRoleRequest {
        role_name: Some((*name).to_owned()),
        path: Some(format!("/aws-service-role/{service}/")),
        assume_role_policy_document: Some(trust.to_string()),
        description: request.description,
        ..CreateRoleRequest::default()
    };
    create(api, role).await.map_err(|refusal| match refusal {
        // Match AWS's error.
        ApiError::Rejected(known) if known.exception == Exception::EntityAlreadyExists => {
            let text = format!("Service role name {name} has been taken in this account.");
            fault("InvalidInput", text)
        }
        refusal => refusal,
    })
}

/// Deletes the role synchronously.
pub(super) async fn delete_linked(api: &Api, request: RoleRequest) -> Result<Value, ApiError> {
    let name = given(request.role_name.as_deref(), "RoleName")?;
    let deletion_task_id = format!("task/aws-service-role/{name}");
    delete(api, request).await?;
    Ok(json!({"DeletionTaskId": deletion_task_id}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct GetServiceLinkedRoleDeletionStatusRequest {
    #[serde(rename = "DeletionTaskId")]
    _deletion_task_id: Option<String>,
}

pub(super) async fn deletion_status(
    _api: &Api,
    _request: GetServiceLinkedRoleDeletionStatusRequest,
) -> Result<Value, ApiError> {
    Ok(json!({"Status": "SUCCEEDED"}))
}
