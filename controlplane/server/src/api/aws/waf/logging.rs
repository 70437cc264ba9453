//! The logging configuration of a web ACL, which is stored without effect.

use roadstead_core::arn::short_name;
use roadstead_core::state::document::waf::{LoggingConfiguration, Rules};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{invalid, resource};
use crate::api::Api;
use crate::api::aws::without_nulls;
use crate::error::{ApiError, not_found};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutRequest {
    logging_configuration: LoggingConfiguration,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Reference {
    resource_arn: String,
}

pub(super) async fn put(api: &Api, request: PutRequest) -> Result<Value, ApiError> {
    let logging = request.logging_configuration;
    if logging.log_destination_configs.len() != 1 {
        return Err(invalid("LogDestinationConfigs must have one destination."));
    }

    set(api, &logging.resource_arn, Some(&logging)).await?;
    Ok(describe(&logging))
}

pub(super) async fn get(api: &Api, request: Reference) -> Result<Value, ApiError> {
    let acl = resource::find::<Rules>(&*api.read().await?, &request.resource_arn)?;
    let logging = acl.content.logging.ok_or_else(|| {
        let message = format!("Web ACL {} has no logging configuration.", acl.name);
        not_found("WAFNonexistentItemException", message)
    })?;
    Ok(describe(&logging))
}

pub(super) async fn delete(api: &Api, request: Reference) -> Result<Value, ApiError> {
    set(api, &request.resource_arn, None).await?;
    Ok(json!({}))
}

async fn set(api: &Api, arn: &str, logging: Option<&LoggingConfiguration>) -> Result<(), ApiError> {
    document::change(api, short_name(arn), |state, _| {
        let mut acl = resource::find::<Rules>(state, arn)?;
        acl.content.logging = logging.cloned();
        Ok(Some(acl))
    })
    .await
    .map(drop)
}

fn describe(logging: &LoggingConfiguration) -> Value {
    json!({"LoggingConfiguration": without_nulls(json!(logging))})
}
