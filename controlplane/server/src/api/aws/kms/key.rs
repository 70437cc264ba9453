//! Operations on keys.

use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::state::document::kms::{self, KeyState, KmsKey, key_arn};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{change, find, invalid, page};
use crate::api::Api;
use crate::api::aws::iam::policy_document;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::aws::without_nulls;
use crate::convert::seconds;
use crate::convert::tag::{KmsTag, Tags};
use crate::error::{ApiError, fault, not_found};
use crate::store::document;
use crate::{clock, id};

const SYMMETRIC: &str = "SYMMETRIC_DEFAULT";

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateKeyRequest {
    policy: Option<String>,
    description: String,
    key_usage: Option<String>,
    key_spec: Option<String>,
    customer_master_key_spec: Option<String>,
    origin: Option<String>,
    multi_region: bool,
    #[serde(rename = "BypassPolicyLockoutSafetyCheck")]
    _bypass_lockout_check: bool,
    tags: Vec<KmsTag>,
}

pub(super) async fn create(api: &Api, request: CreateKeyRequest) -> Result<Value, ApiError> {
    for (field, value, supported) in [
        ("KeyUsage", &request.key_usage, "ENCRYPT_DECRYPT"),
        ("KeySpec", &request.key_spec, SYMMETRIC),
        (
            "CustomerMasterKeySpec",
            &request.customer_master_key_spec,
            SYMMETRIC,
        ),
        ("Origin", &request.origin, "AWS_KMS"),
        (
            "MultiRegion",
            &Some(request.multi_region.to_string()),
            "false",
        ),
    ] {
        if value.as_ref().is_some_and(|value| value != supported) {
            return Err(invalid(format!(
                "{field} must be {supported}. Keys here only encrypt secrets and parameters; create other keys in AWS."
            )));
        }
    }
    let key = KmsKey {
        id: id::request(),
        description: request.description,
        policy: request
            .policy
            .unwrap_or_else(|| default_policy(&api.newest())),
        created_at: clock::now(),
        tags: Tags::new(&request.tags).checked()?,
        ..KmsKey::default()
    };
    policy_document::check_resource_policy(&key.policy)?;
    let state = document::change(api, &key.id, |_, _| Ok(Some(key.clone()))).await?;
    Ok(metadata(&state, &key))
}

/// Leaves every decision to IAM policies.
fn default_policy(state: &ClusterState) -> String {
    let account = format!("arn:aws:iam::{}:root", state.identity.account);
    json!({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": {"AWS": account}, "Action": "kms:*", "Resource": "*"}]}).to_string()
}

fn metadata(state: &ClusterState, key: &KmsKey) -> Value {
    let (key_state, deletion_date) = match key.state {
        KeyState::Enabled => ("Enabled", None),
        KeyState::Disabled => ("Disabled", None),
        KeyState::PendingDeletion(at) => ("PendingDeletion", Some(seconds(at))),
    };
    let is_aws_managed = kms::is_aws_managed(&key.id);
    let metadata = json!({
        "AWSAccountId": state.identity.account,
        "KeyId": key.id,
        "Arn": if is_aws_managed { state.arns().of("kms", &key.id) } else { key_arn(state, &key.id) },
        "CreationDate": seconds(key.created_at),
        "Description": key.description,
        "Enabled": key.state == KeyState::Enabled,
        "KeyState": key_state,
        "DeletionDate": deletion_date,
        "KeyUsage": "ENCRYPT_DECRYPT",
        "KeySpec": SYMMETRIC,
        "CustomerMasterKeySpec": SYMMETRIC,
        "EncryptionAlgorithms": [SYMMETRIC],
        "Origin": "AWS_KMS",
        "KeyManager": if is_aws_managed { "AWS" } else { "CUSTOMER" },
        "MultiRegion": false,
    });
    json!({"KeyMetadata": without_nulls(metadata)})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct KeyRequest {
    key_id: String,
    description: String,
    pending_window_in_days: Option<u32>,
    rotation_period_in_days: Option<u32>,
}

pub(super) async fn describe(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let key = match kms::resource(&request.key_id) {
        alias if super::alias::AWS_MANAGED.contains(&alias) => KmsKey {
            id: alias.to_owned(),
            ..KmsKey::default()
        },
        _ => find(&state, &request.key_id)?,
    };
    Ok(metadata(&state, &key))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListKeysRequest {
    marker: String,
    limit: Option<u32>,
}

pub(super) async fn list(api: &Api, request: ListKeysRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let keys = document::readable::<KmsKey>(&state)
        .into_iter()
        .map(|KmsKey { id, .. }| {
            (
                id.clone(),
                json!({"KeyId": id, "KeyArn": key_arn(&state, &id)}),
            )
        });
    Ok(page("Keys", keys, &request.marker, request.limit))
}

fn check_not_pending_deletion(key: &KmsKey) -> Result<(), ApiError> {
    if matches!(key.state, KeyState::PendingDeletion(_)) {
        // A deletion that finds the key in this state has nothing left to do.
        return Err(not_found(
            "KMSInvalidStateException",
            format!("Key {} is pending deletion.", key.id),
        ));
    }
    Ok(())
}

/// Changes a key unless it is pending deletion.
async fn update(
    api: &Api,
    reference: &str,
    update: &(dyn Fn(&mut KmsKey) + Sync),
) -> Result<Value, ApiError> {
    change(api, reference, &|key| {
        check_not_pending_deletion(key)?;
        update(key);
        Ok(())
    })
    .await
}

pub(super) async fn set_description(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    update(api, &request.key_id, &|key| {
        key.description.clone_from(&request.description);
    })
    .await
}

pub(super) async fn enable(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    update(api, &request.key_id, &|key| key.state = KeyState::Enabled).await
}

pub(super) async fn disable(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    update(api, &request.key_id, &|key| key.state = KeyState::Disabled).await
}

pub(super) async fn schedule_deletion(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    let days = request.pending_window_in_days.unwrap_or(30);
    if !(7..=30).contains(&days) {
        return Err(invalid("PendingWindowInDays must be 7 to 30."));
    }
    let at = clock::now().after(Duration::from_hours(24) * days);
    let changed = update(api, &request.key_id, &|key| {
        key.state = KeyState::PendingDeletion(at);
    })
    .await?;
    Ok(
        json!({"KeyId": changed["KeyId"], "DeletionDate": seconds(at), "KeyState": "PendingDeletion", "PendingWindowInDays": days}),
    )
}

pub(super) async fn cancel_deletion(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    change(api, &request.key_id, &|key| {
        if !matches!(key.state, KeyState::PendingDeletion(_)) {
            return Err(fault(
                "KMSInvalidStateException",
                format!("Key {} is not pending deletion.", key.id),
            ));
        }
        key.state = KeyState::Disabled;
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct KeyPolicyRequest {
    key_id: String,
    policy_name: Option<String>,
    policy: String,
    #[serde(rename = "BypassPolicyLockoutSafetyCheck")]
    _bypass_lockout_check: bool,
}

impl KeyPolicyRequest {
    fn check_name(&self) -> Result<(), ApiError> {
        self.policy_name
            .as_ref()
            .is_none_or(|name| name == "default")
            .then_some(())
            .ok_or_else(|| invalid("PolicyName must be default."))
    }
}

pub(super) async fn get_policy(api: &Api, request: KeyPolicyRequest) -> Result<Value, ApiError> {
    request.check_name()?;
    let key = find(&*api.read().await?, &request.key_id)?;
    Ok(json!({"Policy": key.policy, "PolicyName": "default"}))
}

pub(super) async fn put_policy(api: &Api, request: KeyPolicyRequest) -> Result<Value, ApiError> {
    request.check_name()?;
    policy_document::check_resource_policy(&request.policy)?;
    update(api, &request.key_id, &|key| {
        key.policy.clone_from(&request.policy);
    })
    .await
}

pub(super) async fn rotation_status(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    let key = find(&*api.read().await?, &request.key_id)?;
    Ok(without_nulls(
        json!({"KeyId": key.id, "KeyRotationEnabled": key.rotation_days.is_some(), "RotationPeriodInDays": key.rotation_days}),
    ))
}

pub(super) async fn enable_rotation(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    let days = request.rotation_period_in_days.unwrap_or(365);
    if !(90..=2560).contains(&days) {
        return Err(invalid("RotationPeriodInDays must be 90 to 2560."));
    }
    update(api, &request.key_id, &|key| key.rotation_days = Some(days)).await
}

pub(super) async fn disable_rotation(api: &Api, request: KeyRequest) -> Result<Value, ApiError> {
    update(api, &request.key_id, &|key| key.rotation_days = None).await
}

tag_handlers!(
    tagged,
    "KeyId",
    Vec<KmsTag>,
    |_, tags| json!({"Tags": tags, "Truncated": false})
);

fn tagged(state: &ClusterState, reference: &str) -> Result<Tagged, ApiError> {
    let mut key = find(state, reference)?;
    Ok(Tagged::new(key.tags.clone(), move |state, change| {
        check_not_pending_deletion(&key)?;
        change.apply(&mut key.tags)?;
        Ok(document::replacement(state, &key.id, &key)?)
    }))
}
