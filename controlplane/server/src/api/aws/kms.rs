//! KMS: symmetric keys for secrets and parameters. Applications cannot encrypt their own data with them.

mod alias;
mod key;

use roadstead_core::state::document::kms::{KmsKey, is_aws_managed};
use roadstead_core::state::sealed::Sealed;
use roadstead_core::{ClusterState, Rejection};
use serde_json::{Value, json};

use crate::api::{Api, operations};
use crate::clock;
use crate::error::{ApiError, fault, not_found};
use crate::store::document;

operations! {
    [aws(Kms)] {
        CreateKey: key::create, write(Global(Operator));
        DescribeKey: key::describe, read(Global(Viewer)).on(&[on::kms]);
        ListKeys: key::list, read(Global(Viewer));
        UpdateKeyDescription: key::set_description, write(Global(Operator)).on(&[on::kms]);
        EnableKey: key::enable, write(Global(Operator)).on(&[on::kms]);
        DisableKey: key::disable, write(Global(Operator)).on(&[on::kms]);
        ScheduleKeyDeletion: key::schedule_deletion, write(Global(Operator)).on(&[on::kms]);
        CancelKeyDeletion: key::cancel_deletion, write(Global(Operator)).on(&[on::kms]);
        GetKeyPolicy: key::get_policy, read(Global(Viewer)).on(&[on::kms]);
        PutKeyPolicy: key::put_policy, write(Global(Admin)).on(&[on::kms]);
        GetKeyRotationStatus: key::rotation_status, read(Global(Viewer)).on(&[on::kms]);
        EnableKeyRotation: key::enable_rotation, write(Global(Operator)).on(&[on::kms]);
        DisableKeyRotation: key::disable_rotation, write(Global(Operator)).on(&[on::kms]);
        ListResourceTags: key::list_tags, read(Global(Viewer)).on(&[on::kms]);
        TagResource: key::add_tags, write(Global(Operator)).on(&[on::kms]);
        UntagResource: key::remove_tags, write(Global(Operator)).on(&[on::kms]);
        CreateAlias: alias::create, write(Global(Operator)).on(&[on::kms]);
        UpdateAlias: alias::update, write(Global(Operator)).on(&[on::kms]);
        DeleteAlias: alias::delete, write(Global(Operator)).on(&[on::kms]);
        ListAliases: alias::list, read(Global(Viewer));
    }
}

/// Returns the key that a secret or parameter names. `None` means the control plane's key.
pub(super) fn resolve(
    state: &ClusterState,
    reference: Option<&str>,
) -> Result<Option<KmsKey>, Rejection> {
    let reference =
        reference.filter(|reference| !reference.is_empty() && !is_aws_managed(reference));
    let Some(reference) = reference else {
        return Ok(None);
    };

    let rejection = Rejection::invalid(unknown_key(reference));
    match KmsKey::find(state, reference) {
        Some(key) => Ok(Some(key)),
        // Key IDs are generated, so no later request can create this key. It is usually one in AWS.
        None if reference.contains(":key/") => Err(rejection.unsupported()),
        None => Err(rejection),
    }
}

/// Encrypts a value. A key whose rotation is due gets its new material first.
pub(super) async fn seal(
    api: &Api,
    key: Option<&KmsKey>,
    name: &str,
    value: &[u8],
) -> Result<Sealed, ApiError> {
    let sealing = &api.services.sealing;
    let Some(key) = key else {
        return Ok(sealing.seal(name, value).await?);
    };
    if key.needs_new_material(clock::now()) {
        let material = sealing.new_material(&key.id).await?;
        change(api, &key.id, &|key| {
            if key.needs_new_material(material.created_at) {
                key.materials.push(material.clone());
            }
            Ok(())
        })
        .await?;
    }
    Ok(sealing
        .seal_with_kms(&find(&api.newest(), &key.id)?, name, value)
        .await?)
}

fn find(state: &ClusterState, reference: &str) -> Result<KmsKey, ApiError> {
    KmsKey::find(state, reference)
        .ok_or_else(|| not_found("NotFoundException", unknown_key(reference)))
}

fn unknown_key(reference: &str) -> String {
    format!("KMS key '{reference:.256}' does not exist in this control plane.")
}

async fn change(
    api: &Api,
    reference: &str,
    change: &(dyn Fn(&mut KmsKey) -> Result<(), ApiError> + Sync),
) -> Result<Value, ApiError> {
    let id = find(&*api.read().await?, reference)?.id;
    document::change(api, &id, |state, _| {
        let mut key = find(state, &id)?;
        change(&mut key)?;
        Ok(Some(key))
    })
    .await?;
    Ok(json!({"KeyId": id}))
}

/// Returns one page of entries that are sorted by their marker.
fn page(
    field: &str,
    entries: impl Iterator<Item = (String, Value)>,
    marker: &str,
    limit: Option<u32>,
) -> Value {
    let mut entries = entries.skip_while(|(name, _)| name.as_str() < marker);
    let page = Vec::from_iter(
        entries
            .by_ref()
            .take(limit.unwrap_or(100).clamp(1, 1000) as usize)
            .map(|(_, entry)| entry),
    );
    let next = entries.next().map(|(name, _)| name);
    super::without_nulls(json!({field: page, "Truncated": next.is_some(), "NextMarker": next}))
}

fn invalid(message: impl Into<String>) -> ApiError {
    fault("ValidationException", message)
}
