//! A user's inline and attached policies.

use roadstead_core::{Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Nothing, change, found};
use crate::api::Api;
use crate::api::aws::iam::{managed_policy, policy_document};
use crate::convert::given;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutUserPolicyRequest {
    user_name: Option<String>,
    policy_name: Option<String>,
    policy_document: Option<String>,
}

pub(super) async fn put_policy(
    api: &Api,
    request: PutUserPolicyRequest,
) -> Result<Nothing, ApiError> {
    let name = given(request.policy_name.as_deref(), "PolicyName")?;
    let text = request.policy_document.unwrap_or_default();
    policy_document::check(&text, false)?;
    let put = change(api, request.user_name.as_deref(), |user| {
        user.inline_policies.insert(name.to_owned(), text.clone());
        Ok(())
    });
    put.await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct InlinePolicyRequest {
    user_name: Option<String>,
    policy_name: Option<String>,
}

pub(super) fn no_policy(policy: &str) -> ApiError {
    let text = format!("The user policy with name {policy} cannot be found.");
    Rejection::new(Exception::NoSuchEntity, text).into()
}

pub(super) async fn get_policy(api: &Api, request: InlinePolicyRequest) -> Result<Value, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    let policy = given(request.policy_name.as_deref(), "PolicyName")?;
    let user = found(&*api.read().await?, name)?;
    let text = user.inline_policies.get(policy);
    Ok(json!({
        "UserName": name,
        "PolicyName": policy,
        "PolicyDocument": roadstead_wire::encoded(text.ok_or_else(|| no_policy(policy))?),
    }))
}

pub(super) async fn delete_policy(
    api: &Api,
    request: InlinePolicyRequest,
) -> Result<Nothing, ApiError> {
    let policy = given(request.policy_name.as_deref(), "PolicyName")?;
    let deleted = change(api, request.user_name.as_deref(), |user| {
        let removed = user.inline_policies.remove(policy);
        removed.map(drop).ok_or_else(|| no_policy(policy))
    });
    deleted.await
}

/// Results are not paginated.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UserListRequest {
    pub(super) user_name: Option<String>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

pub(super) async fn list_policies(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    let user = found(&*api.read().await?, name)?;
    Ok(json!({
        "PolicyNames": user.inline_policies.into_keys().collect::<Vec<_>>(),
        "IsTruncated": false,
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AttachmentRequest {
    user_name: Option<String>,
    policy_arn: Option<String>,
}

pub(super) async fn attach(api: &Api, request: AttachmentRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    managed_policy::check_policy_exists(&*api.read().await?, arn)?;
    let attached = change(api, request.user_name.as_deref(), |user| {
        user.attached_policies.insert(arn.to_owned());
        Ok(())
    });
    attached.await
}

pub(super) async fn detach(api: &Api, request: AttachmentRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let detached = change(api, request.user_name.as_deref(), |user| {
        if user.attached_policies.remove(arn) {
            return Ok(());
        }
        let text = format!("Policy {arn} was not found.");
        Err(Rejection::new(Exception::NoSuchEntity, text).into())
    });
    detached.await
}

pub(super) async fn list_attached(api: &Api, request: UserListRequest) -> Result<Value, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    let user = found(&*api.read().await?, name)?;
    Ok(managed_policy::attached(&user.attached_policies))
}
