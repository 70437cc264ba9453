//! Registry login. Clients log in to the cluster's registry, unless a secret configures an external one.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::ClusterState;
use serde::Deserialize;
use serde_json::{Value, json};

use super::token;
use crate::api::Api;
use crate::clock;
use crate::convert::seconds;
use crate::error::ApiError;

/// `{"endpoint": "https://registry.example.com", "username": "AWS", "password": "..."}`
const SECRET: &str = "roadstead/registry";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Login {
    endpoint: String,
    username: Option<String>,
    password: String,
}

async fn elsewhere(api: &Api, state: &ClusterState) -> Result<Option<Login>, ApiError> {
    if state
        .find_secret(SECRET)
        .is_none_or(|secret| secret.delete_at.is_some())
    {
        return Ok(None);
    }
    api.services
        .registry
        .secret(state, SECRET, "endpoint, username and password")
        .await
        .map(Some)
}

/// Returns the registry host that prefixes image names.
pub(super) async fn host(api: &Api, state: &ClusterState) -> Result<String, ApiError> {
    match elsewhere(api, state).await? {
        Some(login) => Ok(without_scheme(&login.endpoint).to_owned()),
        None => own_host(api).await,
    }
}

pub(super) async fn own_host(api: &Api) -> Result<String, ApiError> {
    // The registry records each address that it gives out, and the check of a plan must change nothing.
    if api.is_dry_run() && api.context.is_terraform {
        return Ok("registry.invalid".to_owned());
    }
    api.services
        .registry
        .address(&api.context.caller, without_scheme(&api.context.address))
        .await
}

fn without_scheme(url: &str) -> &str {
    url.split_once("://")
        .map_or(url, |(_, host)| host)
        .trim_end_matches('/')
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct GetAuthorizationTokenRequest {
    _registry_ids: Vec<String>,
}

pub(super) async fn authorize(
    api: &Api,
    _request: GetAuthorizationTokenRequest,
) -> Result<Value, ApiError> {
    let Login {
        endpoint,
        username,
        password,
    } = match elsewhere(api, &*api.read().await?).await? {
        Some(login) => login,
        None => Login {
            endpoint: own_host(api).await?,
            username: None,
            password: token::issue(api, token::EVERYTHING).await?,
        },
    };
    let endpoint = if endpoint.contains("://") {
        endpoint
    } else {
        format!("https://{endpoint}")
    };
    let token = STANDARD.encode(format!(
        "{}:{password}",
        username.as_deref().unwrap_or(token::USER)
    ));
    let expires_at = seconds(clock::now().after(token::REGISTRY_TOKEN_LIFETIME));
    Ok(
        json!({"authorizationData": [{"authorizationToken": token, "expiresAt": expires_at, "proxyEndpoint": endpoint}]}),
    )
}
