//! Rules of the pull-through cache.

use roadstead_core::ClusterState;
use roadstead_core::state::registry::{CacheRule, RegistrySettings};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{page_of, without_nulls};
use crate::api::Api;
use crate::clock;
use crate::convert::seconds;
use crate::error::{ApiError, already_exists, not_found};

fn to_json(state: &ClusterState, prefix: &str, rule: &CacheRule) -> Value {
    without_nulls(json!({
        "ecrRepositoryPrefix": prefix,
        "upstreamRegistryUrl": rule.upstream,
        "credentialArn": rule.secret,
        "createdAt": seconds(rule.created_at),
        "registryId": state.identity.account,
    }))
}

fn unknown(prefix: &str) -> ApiError {
    not_found(
        "PullThroughCacheRuleNotFoundException",
        format!("No cache has the prefix '{prefix}'; `ctl registry describe` lists them."),
    )
}

fn found<'a>(state: &'a ClusterState, prefix: &str) -> Result<&'a CacheRule, ApiError> {
    state
        .registry
        .settings
        .cache_rules
        .get(prefix)
        .ok_or_else(|| unknown(prefix))
}

pub(in crate::api) fn remove(
    settings: &mut RegistrySettings,
    prefix: &str,
) -> Result<(), ApiError> {
    settings
        .cache_rules
        .remove(prefix)
        .map(drop)
        .ok_or_else(|| unknown(prefix))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct CreatePullThroughCacheRuleRequest {
    ecr_repository_prefix: String,
    upstream_registry_url: String,
    credential_arn: Option<String>,
    _upstream_registry: Option<String>,
    _registry_id: Option<String>,
}

pub(super) async fn create(
    api: &Api,
    request: CreatePullThroughCacheRuleRequest,
) -> Result<Value, ApiError> {
    let prefix = request.ecr_repository_prefix;
    let rule = CacheRule {
        upstream: request.upstream_registry_url,
        secret: request.credential_arn,
        created_at: clock::now(),
    };
    api.services
        .registry
        .upstream_login(&*api.read().await?, &rule)
        .await?;
    let created = api.services.registry.configure(|settings| {
        match settings.cache_rules.insert(prefix.clone(), rule.clone()) {
            Some(_) => Err(already_exists(
                "PullThroughCacheRuleAlreadyExistsException",
                format!("A cache has the prefix '{prefix}' already."),
            )),
            None => Ok(()),
        }
    });
    Ok(to_json(&*created.await?, &prefix, &rule))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribePullThroughCacheRulesRequest {
    ecr_repository_prefixes: Vec<String>,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribePullThroughCacheRulesRequest,
) -> Result<Value, ApiError> {
    let (state, named) = (api.read().await?, request.ecr_repository_prefixes);
    named
        .iter()
        .try_for_each(|prefix| found(&state, prefix).map(drop))?;
    let rules = state
        .registry
        .settings
        .cache_rules
        .iter()
        .filter(|(prefix, _)| named.is_empty() || named.contains(prefix));
    let rules = rules.map(|(prefix, rule)| (prefix.clone(), to_json(&state, prefix, rule)));
    let (rules, next) = page_of(rules, request.next_token.as_deref(), request.max_results)?;
    Ok(without_nulls(
        json!({"pullThroughCacheRules": rules, "nextToken": next}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct UpdatePullThroughCacheRuleRequest {
    ecr_repository_prefix: String,
    credential_arn: Option<String>,
    _registry_id: Option<String>,
}

pub(super) async fn update(
    api: &Api,
    request: UpdatePullThroughCacheRuleRequest,
) -> Result<Value, ApiError> {
    let (state, prefix) = (api.read().await?, &request.ecr_repository_prefix);
    let rule = CacheRule {
        secret: request.credential_arn,
        ..found(&state, prefix)?.clone()
    };
    api.services.registry.upstream_login(&state, &rule).await?;
    api.services
        .registry
        .configure(|settings| {
            settings
                .cache_rules
                .insert(prefix.clone(), rule.clone())
                .map(drop)
                .ok_or_else(|| unknown(prefix))
        })
        .await?;
    Ok(without_nulls(
        json!({"ecrRepositoryPrefix": prefix, "credentialArn": rule.secret, "registryId": state.identity.account}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeletePullThroughCacheRuleRequest {
    ecr_repository_prefix: String,
    _registry_id: Option<String>,
}

pub(super) async fn delete(
    api: &Api,
    request: DeletePullThroughCacheRuleRequest,
) -> Result<Value, ApiError> {
    let (state, prefix) = (api.read().await?, &request.ecr_repository_prefix);
    let before = to_json(&state, prefix, found(&state, prefix)?);
    api.services
        .registry
        .configure(|settings| remove(settings, prefix))
        .await
        .map(|_| before)
}
