//! The access, backup, lifecycle and replication policies of a file system.

use std::collections::BTreeMap;

use roadstead_core::state::document::file_system::FileSystem;
use serde::Deserialize;
use serde_json::{Value, json};

use super::file_system::FileSystemRequest;
use super::{change, choice, invalid, not_found, require_backups};
use crate::api::Api;
use crate::api::aws::iam::policy_document;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutFileSystemPolicyRequest {
    file_system_id: String,
    policy: String,
    #[serde(rename = "BypassPolicyLockoutSafetyCheck")]
    _bypass_lockout_check: bool,
}

pub(super) async fn put(api: &Api, request: PutFileSystemPolicyRequest) -> Result<Value, ApiError> {
    policy_document::check_resource_policy(&request.policy)?;
    let system = change(api, &request.file_system_id, &|_, system| {
        system.policy = Some(request.policy.clone());
        Ok(())
    })
    .await?;
    Ok(json!({"FileSystemId": system.id, "Policy": system.policy}))
}

pub(super) async fn describe(api: &Api, request: FileSystemRequest) -> Result<Value, ApiError> {
    let system = request.find(api).await?;
    if system.policy.is_none() {
        return Err(not_found(
            "PolicyNotFound",
            format!("File system {} has no policy.", system.id),
        ));
    }
    Ok(json!({"FileSystemId": system.id, "Policy": system.policy}))
}

pub(super) async fn delete(api: &Api, request: FileSystemRequest) -> Result<Value, ApiError> {
    change(api, &request.file_system_id, &|_, system| {
        system.policy = None;
        Ok(())
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutBackupPolicyRequest {
    file_system_id: String,
    backup_policy: BackupPolicy,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct BackupPolicy {
    status: String,
}

pub(super) async fn put_backup(
    api: &Api,
    request: PutBackupPolicyRequest,
) -> Result<Value, ApiError> {
    let enabled = is_enabled("Status", &request.backup_policy.status)?;
    change(api, &request.file_system_id, &|state, system| {
        if enabled {
            require_backups(state)?;
        }
        system.backed_up = enabled;
        Ok(())
    })
    .await?;
    Ok(json!({"BackupPolicy": {"Status": status(enabled)}}))
}

pub(super) async fn describe_backup(
    api: &Api,
    request: FileSystemRequest,
) -> Result<Value, ApiError> {
    let system = request.find(api).await?;
    Ok(json!({"BackupPolicy": {"Status": status(system.backed_up)}}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutLifecycleConfigurationRequest {
    file_system_id: String,
    lifecycle_policies: Vec<BTreeMap<String, String>>,
}

pub(super) async fn put_lifecycle(
    api: &Api,
    request: PutLifecycleConfigurationRequest,
) -> Result<Value, ApiError> {
    let policies = &request.lifecycle_policies;
    if policies.len() > 3 {
        return Err(invalid("There can be at most 3 LifecyclePolicies."));
    }
    change(api, &request.file_system_id, &|_, system| {
        system.lifecycle.clone_from(policies);
        Ok(())
    })
    .await?;
    Ok(json!({"LifecyclePolicies": policies}))
}

pub(super) async fn describe_lifecycle(
    api: &Api,
    request: FileSystemRequest,
) -> Result<Value, ApiError> {
    let system = request.find(api).await?;
    Ok(json!({"LifecyclePolicies": system.lifecycle}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateFileSystemProtectionRequest {
    file_system_id: String,
    replication_overwrite_protection: String,
}

pub(super) async fn update_protection(
    api: &Api,
    request: UpdateFileSystemProtectionRequest,
) -> Result<Value, ApiError> {
    let enabled = is_enabled(
        "ReplicationOverwriteProtection",
        &request.replication_overwrite_protection,
    )?;
    let system = change(api, &request.file_system_id, &|_, system| {
        system.allows_overwrite = !enabled;
        Ok(())
    })
    .await?;
    Ok(protection(&system))
}

pub(super) fn protection(system: &FileSystem) -> Value {
    json!({"ReplicationOverwriteProtection": status(!system.allows_overwrite)})
}

fn is_enabled(field: &str, value: &str) -> Result<bool, ApiError> {
    Ok(choice(field, Some(value), &["ENABLED", "DISABLED"])? == "ENABLED")
}

fn status(enabled: bool) -> &'static str {
    if enabled { "ENABLED" } else { "DISABLED" }
}
