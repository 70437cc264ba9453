//! A role's inline and attached policies.

use roadstead_core::id::RoleName;
use roadstead_core::state::role::RoleChange;
use roadstead_core::{Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Nothing, changed};
use crate::api::Api;
use crate::api::aws::iam::{managed_policy, policy_document};
use crate::convert::given;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutRolePolicyRequest {
    role_name: Option<String>,
    policy_name: Option<String>,
    policy_document: Option<String>,
}

pub(super) async fn put(api: &Api, request: PutRolePolicyRequest) -> Result<Nothing, ApiError> {
    let document = request.policy_document.unwrap_or_default();
    policy_document::check(&document, false)?;
    let change = RoleChange::PutPolicy {
        name: given(request.policy_name.as_deref(), "PolicyName")?.to_owned(),
        document,
    };
    changed(api, request.role_name, change).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct InlinePolicyRequest {
    role_name: Option<String>,
    policy_name: Option<String>,
}

pub(super) async fn get(api: &Api, request: InlinePolicyRequest) -> Result<Value, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    let policy = given(request.policy_name.as_deref(), "PolicyName")?;
    let state = api.read().await?;
    let document = state.role(&name)?.inline_policies.get(policy);
    let document = document.ok_or_else(|| {
        let text = format!("The role policy with name {policy} cannot be found.");
        Rejection::new(Exception::NoSuchEntity, text)
    })?;
    Ok(json!({
        "RoleName": name.to_string(),
        "PolicyName": policy,
        "PolicyDocument": roadstead_wire::encoded(document),
    }))
}

pub(super) async fn delete(api: &Api, request: InlinePolicyRequest) -> Result<Nothing, ApiError> {
    let policy = given(request.policy_name.as_deref(), "PolicyName")?.to_owned();
    changed(api, request.role_name, RoleChange::DeletePolicy(policy)).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RoleListRequest {
    role_name: Option<String>,
    /// Ignored: results are not paginated.
    _marker: Option<String>,
    _max_items: Option<i32>,
}

pub(super) async fn list(api: &Api, request: RoleListRequest) -> Result<Value, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    let state = api.read().await?;
    Ok(json!({
        "PolicyNames": state.role(&name)?.inline_policies.keys().cloned().collect::<Vec<_>>(),
        "IsTruncated": false,
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AttachmentRequest {
    role_name: Option<String>,
    policy_arn: Option<String>,
}

pub(super) async fn attach(api: &Api, request: AttachmentRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    managed_policy::check_policy_exists(&*api.read().await?, arn)?;
    let change = RoleChange::AttachPolicy(arn.to_owned());
    changed(api, request.role_name, change).await
}

pub(super) async fn detach(api: &Api, request: AttachmentRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?.to_owned();
    changed(api, request.role_name, RoleChange::DetachPolicy(arn)).await
}

pub(super) async fn list_attached(api: &Api, request: RoleListRequest) -> Result<Value, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    let state = api.read().await?;
    Ok(managed_policy::attached(
        &state.role(&name)?.attached_policies,
    ))
}
