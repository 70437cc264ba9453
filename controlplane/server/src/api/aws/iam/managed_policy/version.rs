//! Policy versions. Only the newest version of a policy is stored.

use roadstead_core::{Exception, Rejection, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{ManagedPolicy, Nothing, change, checked, found, unknown};
use crate::access::policies::{self, of_aws};
use crate::api::Api;
use crate::clock;
use crate::convert::{date, given};
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct VersionRequest {
    policy_arn: Option<String>,
    version_id: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    #[serde(skip_serializing_if = "Option::is_none")]
    document: Option<String>,
    version_id: String,
    is_default_version: bool,
    create_date: String,
}

fn version(policy: &ManagedPolicy, with_document: bool) -> Version {
    Version {
        document: with_document.then(|| roadstead_wire::encoded(&policy.document)),
        version_id: format!("v{}", policy.version),
        is_default_version: true,
        create_date: date(policy.changed_at),
    }
}

pub(super) async fn get(api: &Api, request: VersionRequest) -> Result<Value, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let wanted = given(request.version_id.as_deref(), "VersionId")?;
    let state = api.read().await?;
    let policy_version = if arn.starts_with(of_aws::PREFIX) {
        let text = policies::managed_policy(&state, arn).ok_or_else(|| unknown(arn))?;
        Version {
            document: Some(roadstead_wire::encoded(&text)),
            version_id: "v1".to_owned(),
            is_default_version: true,
            create_date: date(Timestamp(0)),
        }
    } else {
        version(&found(&state, arn)?, true)
    };
    if policy_version.version_id != wanted {
        let text = format!("Policy {arn} version {wanted} does not exist.");
        return Err(Rejection::new(Exception::NoSuchEntity, text).into());
    }
    Ok(json!({"PolicyVersion": policy_version}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListPolicyVersionsRequest {
    policy_arn: Option<String>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

pub(super) async fn list(api: &Api, request: ListPolicyVersionsRequest) -> Result<Value, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let policy = found(&*api.read().await?, arn)?;
    Ok(json!({"Versions": [version(&policy, false)], "IsTruncated": false}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreatePolicyVersionRequest {
    policy_arn: Option<String>,
    policy_document: Option<String>,
    set_as_default: Option<bool>,
}

pub(super) async fn create(
    api: &Api,
    request: CreatePolicyVersionRequest,
) -> Result<Value, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    if !request.set_as_default.unwrap_or(false) {
        let text = "SetAsDefault must be true: a policy has one version here, its newest.";
        return Err(Rejection::validation(text).into());
    }
    let text = checked(request.policy_document)?;
    let changed = change(api, arn, |policy| {
        policy.document.clone_from(&text);
        policy.version += 1;
        policy.changed_at = clock::now();
    });
    let policy_version = version(&changed.await?, false);
    Ok(json!({"PolicyVersion": policy_version}))
}

/// Deleting an older version is a no-op, because it is not stored.
pub(super) async fn delete(api: &Api, request: VersionRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let policy = found(&*api.read().await?, arn)?;
    if request.version_id == Some(format!("v{}", policy.version)) {
        let text = "Cannot delete the default version of a policy.";
        return Err(Rejection::new(Exception::DeleteConflict, text).into());
    }
    Ok(Nothing {})
}
