//! Operations on aliases.

use roadstead_core::state::document::kms::{KmsAlias, is_aws_managed};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{find, invalid, page};
use crate::api::Api;
use crate::convert::is_name;
use crate::error::{ApiError, already_exists, not_found};
use crate::store::document;

/// Projects look these up. Each stands for the control plane's key.
pub(super) const AWS_MANAGED: [&str; 2] = ["alias/aws/secretsmanager", "alias/aws/ssm"];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AliasRequest {
    alias_name: String,
    target_key_id: String,
}

pub(super) async fn create(api: &Api, request: AliasRequest) -> Result<Value, ApiError> {
    let name = &request.alias_name;
    if !name.starts_with("alias/") || !is_name(name, 7..=256, "/_-") || is_aws_managed(name) {
        return Err(invalid(
            "AliasName must start with alias/ but not alias/aws/, and have up to 256 letters, digits and /_-.",
        ));
    }
    document::change(api, name, |state, stored| match stored {
        Some(_) => Err(already_exists(
            "AlreadyExistsException",
            format!("{name} already exists."),
        )),
        None => Ok(Some(KmsAlias {
            name: name.clone(),
            key_id: find(state, &request.target_key_id)?.id,
        })),
    })
    .await?;
    Ok(json!({}))
}

fn existing(stored: Option<KmsAlias>, name: &str) -> Result<KmsAlias, ApiError> {
    stored.ok_or_else(|| not_found("NotFoundException", format!("Alias {name} does not exist.")))
}

pub(super) async fn update(api: &Api, request: AliasRequest) -> Result<Value, ApiError> {
    let name = &request.alias_name;
    document::change(api, name, |state, stored| {
        Ok(Some(KmsAlias {
            key_id: find(state, &request.target_key_id)?.id,
            ..existing(stored, name)?
        }))
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn delete(api: &Api, request: AliasRequest) -> Result<Value, ApiError> {
    let name = &request.alias_name;
    document::change(api, name, |_, stored| existing(stored, name).map(|_| None)).await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListAliasesRequest {
    key_id: Option<String>,
    marker: String,
    limit: Option<u32>,
}

pub(super) async fn list(api: &Api, request: ListAliasesRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let key = request
        .key_id
        .map(|reference| find(&state, &reference))
        .transpose()?;
    let mut aliases = document::readable::<KmsAlias>(&state);
    aliases.extend(AWS_MANAGED.map(|name| KmsAlias {
        name: name.to_owned(),
        key_id: name.to_owned(),
    }));
    aliases.retain(|alias| key.as_ref().is_none_or(|key| key.id == alias.key_id));
    aliases.sort_by(|left, right| left.name.cmp(&right.name));
    let entries = aliases.into_iter().map(|KmsAlias { name, key_id }| (name.clone(), json!({"AliasName": name, "AliasArn": state.arns().of("kms", &name), "TargetKeyId": key_id})));
    Ok(page("Aliases", entries, &request.marker, request.limit))
}
