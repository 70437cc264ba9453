//! AWS Secrets Manager operations that have no gRPC clients, and their messages.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::secret::{Secret, SecretProtection};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::secretsmanager::PutSecretValueRequest;
use serde::Deserialize;
use serde_json::{Value, json};

use super::secret;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::aws::{kms, without_nulls};
use crate::api::{Api, operations};
use crate::convert::tag::Tag;
use crate::error::ApiError;
use crate::{clock, sealing};

operations! {
    [aws(SecretsManager)] {
        UpdateSecret: update, write(Global(Operator)).on(&[on::secret]).also(needs::kms::to_write_secret);
        TagResource: add_tags, write(Global(Operator)).on(&[on::secret]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::secret]);
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct UpdateSecretRequest {
    secret_id: Option<String>,
    client_request_token: Option<String>,
    description: Option<String>,
    /// Empty selects the control plane's key.
    kms_key_id: Option<String>,
    secret_string: Option<String>,
    /// Base64.
    secret_binary: Option<String>,
}

async fn update(api: &Api, request: UpdateSecretRequest) -> Result<Value, ApiError> {
    let secret_binary = request
        .secret_binary
        .map(|text| BASE64_STANDARD.decode(text));
    let secret_binary = secret_binary
        .transpose()
        .map_err(|_| Rejection::invalid("SecretBinary must be in base64."))?;
    let state = api.read().await?;
    let known = secret::found(&state, request.secret_id.as_deref())?;
    known.check_not_pending_deletion()?;
    let name = known.name.clone();
    if let Some(reference) = request.kms_key_id {
        change_key(
            api,
            known,
            Some(reference).filter(|reference| !reference.is_empty()),
        )
        .await?;
    }
    if request.description.is_some() {
        let command = Command::DescribeSecret {
            name: name.clone(),
            description: request.description.filter(|text| !text.is_empty()),
            at: clock::now(),
        };
        api.write(command).await?;
    }
    let mut version_id = None;
    if request.secret_string.is_some() || secret_binary.is_some() {
        let put = PutSecretValueRequest {
            secret_id: Some(name.to_string()),
            client_request_token: request.client_request_token,
            secret_string: request.secret_string,
            secret_binary,
            ..PutSecretValueRequest::default()
        };
        version_id = secret::put_value(api, put).await?.version_id;
    }
    Ok(without_nulls(json!({
        "ARN": state.arns().secret(&name),
        "Name": name.to_string(),
        "VersionId": version_id,
    })))
}

/// Re-encrypts the staged versions, except those whose key no longer exists.
async fn change_key(
    api: &Api,
    secret: &Secret,
    kms_key_id: Option<String>,
) -> Result<(), ApiError> {
    if kms_key_id.is_none() && secret.kms_key_id.is_none() {
        return Ok(());
    }
    let (state, mut reencrypted) = (api.newest(), BTreeMap::new());
    let key = kms::resolve(&state, kms_key_id.as_deref())?;
    for version in Vec::from_iter(secret.staged_versions()) {
        if version
            .value
            .kms_key
            .as_ref()
            .is_none_or(|id| KmsKey::find(&state, id).is_some())
        {
            let name = sealing::secret(&secret.name, &version.id);
            let value = api.services.sealing.open(&name, &version.value).await?;
            reencrypted.insert(
                version.id.clone(),
                kms::seal(api, key.as_ref(), &name, &value).await?,
            );
        }
    }
    api.command(Command::ProtectSecret {
        name: secret.name.clone(),
        protection: SecretProtection::Key {
            kms_key_id,
            reencrypted,
        },
    })
    .await
}

tag_handlers!(tagged, "SecretId", Vec<Tag>);

fn tagged(state: &ClusterState, id: &str) -> Result<Tagged, ApiError> {
    let name = secret::found(state, Some(id))?.name.clone();
    Tagged::resource(state, TaggedResource::Secret(name))
}
