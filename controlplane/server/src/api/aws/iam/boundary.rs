//! Permissions boundaries of roles and users.

use roadstead_core::ClusterState;
use roadstead_core::state::document;
use roadstead_core::state::document::user::User;
use roadstead_core::state::role::RoleChange;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{managed_policy, role, user};
use crate::api::Api;
use crate::api::aws::Nothing;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RoleBoundaryRequest {
    role_name: Option<String>,
    permissions_boundary: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UserBoundaryRequest {
    user_name: Option<String>,
    permissions_boundary: String,
}

pub(super) async fn put_for_role(
    api: &Api,
    request: RoleBoundaryRequest,
) -> Result<Nothing, ApiError> {
    let boundary = checked(api, Some(request.permissions_boundary)).await?;
    role::changed(
        api,
        request.role_name,
        RoleChange::SetPermissionsBoundary(boundary),
    )
    .await
}

pub(super) async fn delete_for_role(
    api: &Api,
    request: role::RoleRequest,
) -> Result<Nothing, ApiError> {
    role::changed(
        api,
        request.role_name,
        RoleChange::SetPermissionsBoundary(None),
    )
    .await
}

pub(super) async fn put_for_user(
    api: &Api,
    request: UserBoundaryRequest,
) -> Result<Nothing, ApiError> {
    set_for_user(
        api,
        request.user_name,
        checked(api, Some(request.permissions_boundary)).await?,
    )
    .await
}

pub(super) async fn delete_for_user(
    api: &Api,
    request: user::UserRequest,
) -> Result<Nothing, ApiError> {
    set_for_user(api, request.user_name, None).await
}

async fn set_for_user(
    api: &Api,
    name: Option<String>,
    boundary: Option<String>,
) -> Result<Nothing, ApiError> {
    user::change(api, name.as_deref(), |user| {
        user.permissions_boundary.clone_from(&boundary);
        Ok(())
    })
    .await
}

pub(super) async fn checked(
    api: &Api,
    boundary: Option<String>,
) -> Result<Option<String>, ApiError> {
    if let Some(arn) = &boundary {
        managed_policy::check_policy_exists(&*api.read().await?, arn)?;
    }
    Ok(boundary)
}

pub(super) fn describe(arn: &str) -> Value {
    json!({"PermissionsBoundaryType": "Policy", "PermissionsBoundaryArn": arn})
}

/// Returns the name of a role or user that has this policy as its boundary.
pub(super) fn holder(state: &ClusterState, arn: &str) -> Option<String> {
    let role = state
        .roles
        .values()
        .find(|role| role.permissions_boundary.as_deref() == Some(arn));
    role.map(|role| role.name.to_string()).or_else(|| {
        document::readable::<User>(state)
            .into_iter()
            .find(|user| user.permissions_boundary.as_deref() == Some(arn))
            .map(|user| user.name)
    })
}
