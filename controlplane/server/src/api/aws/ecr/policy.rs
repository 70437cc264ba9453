//! Lifecycle policies and access policies of repositories.

use roadstead_core::Rejection;
use roadstead_core::policy::Policy;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Repository, about, change, found};
use crate::api::Api;
use crate::convert::given;
use crate::error::{ApiError, not_found};
use crate::registry::lifecycle;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutLifecyclePolicyRequest {
    repository_name: Option<String>,
    lifecycle_policy_text: Option<String>,
    _registry_id: Option<String>,
}

pub(super) async fn put_lifecycle_policy(
    api: &Api,
    request: PutLifecyclePolicyRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let text = given(
        request.lifecycle_policy_text.as_deref(),
        "lifecyclePolicyText",
    )?;
    lifecycle::lifecycle_policy(text)?;
    let changed = change(api, name, |repository| {
        repository.lifecycle_policy = Some(text.to_owned());
        Ok(())
    });
    lifecycle_policy(api, &changed.await?)
}

fn lifecycle_policy(api: &Api, repository: &Repository) -> Result<Value, ApiError> {
    let text = repository.lifecycle_policy.clone().ok_or_else(|| {
        let text = format!(
            "Lifecycle policy does not exist for the repository with name '{}'",
            repository.name
        );
        not_found("LifecyclePolicyNotFoundException", text)
    })?;
    let setting = json!({"lifecyclePolicyText": text});
    Ok(about(&api.newest(), &repository.name, setting))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct RepositoryRequest {
    repository_name: Option<String>,
    _registry_id: Option<String>,
}

pub(super) async fn get_lifecycle_policy(
    api: &Api,
    request: RepositoryRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    lifecycle_policy(api, &found(&*api.read().await?, name)?)
}

pub(super) async fn delete_lifecycle_policy(
    api: &Api,
    request: RepositoryRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let before = lifecycle_policy(api, &found(&*api.read().await?, name)?)?;
    let changed = change(api, name, |repository| {
        repository.lifecycle_policy = None;
        Ok(())
    });
    changed.await?;
    Ok(before)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct SetRepositoryPolicyRequest {
    repository_name: Option<String>,
    policy_text: Option<String>,
    _force: Option<bool>,
    _registry_id: Option<String>,
}

pub(super) async fn set_policy(
    api: &Api,
    request: SetRepositoryPolicyRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let text = given(request.policy_text.as_deref(), "policyText")?;
    let read = serde_json::from_str::<Policy>(text).map_err(|error| error.to_string());
    read.and_then(|policy| policy.check(true))
        .map_err(|why| Rejection::invalid(format!("policyText is not valid: {why}")))?;
    let changed = change(api, name, |repository| {
        repository.policy = Some(text.to_owned());
        Ok(())
    });
    policy(api, &changed.await?)
}

fn policy(api: &Api, repository: &Repository) -> Result<Value, ApiError> {
    let text = repository.policy.clone().ok_or_else(|| {
        let text = format!(
            "Repository policy does not exist for the repository with name '{}'",
            repository.name
        );
        not_found("RepositoryPolicyNotFoundException", text)
    })?;
    let setting = json!({"policyText": text});
    Ok(about(&api.newest(), &repository.name, setting))
}

pub(super) async fn get_policy(api: &Api, request: RepositoryRequest) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    policy(api, &found(&*api.read().await?, name)?)
}

pub(super) async fn delete_policy(
    api: &Api,
    request: RepositoryRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let before = policy(api, &found(&*api.read().await?, name)?)?;
    let changed = change(api, name, |repository| {
        repository.policy = None;
        Ok(())
    });
    changed.await?;
    Ok(before)
}
