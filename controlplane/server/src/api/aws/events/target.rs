//! The targets of a rule.

use roadstead_core::Rejection;
use roadstead_core::state::document::event_rule::Target;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{change, check_bus, check_name, find, page, timed_task, unknown_rule};
use crate::api::Api;
use crate::convert::within;
use crate::error::ApiError;
use crate::launch::target::{Kind, kind};

/// EventBridge's limits.
const MAX_TARGETS: usize = 5;
const MAX_TEMPLATE_BYTES: usize = 8192;
const MAX_VARIABLES: usize = 100;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutTargetsRequest {
    rule: String,
    event_bus_name: String,
    targets: Vec<Target>,
}

pub(super) async fn put(api: &Api, request: PutTargetsRequest) -> Result<Value, ApiError> {
    within(request.targets.len(), MAX_TARGETS, "Targets")?;
    request
        .targets
        .iter()
        .try_for_each(|target| check(api, &request.rule, target))?;
    change(api, &request.rule, &request.event_bus_name, &|_, known| {
        let mut rule = known.ok_or_else(|| unknown_rule(&request.rule))?;
        for target in &request.targets {
            rule.targets.retain(|other| other.id != target.id);
            rule.targets.push(target.clone());
        }
        within(rule.targets.len(), MAX_TARGETS, "A rule's list of targets")?;
        Ok(Some(rule))
    })
    .await?;
    Ok(json!({"FailedEntryCount": 0, "FailedEntries": []}))
}

fn check(api: &Api, rule: &str, target: &Target) -> Result<(), ApiError> {
    check_name(&target.id, "A target's Id")?;
    let template = target
        .input_transformer
        .as_ref()
        .map(|transformer| &transformer.input_template);
    let inputs = Vec::from_iter(
        target
            .input
            .iter()
            .chain(&target.input_path)
            .chain(template),
    );
    if inputs.len() > 1
        || inputs.iter().any(|text| text.len() > MAX_TEMPLATE_BYTES)
        || template.is_some_and(|text| text.matches('<').count() > MAX_VARIABLES)
    {
        return Err(Rejection::validation(format!("A target can have one of Input, InputPath and InputTransformer, with {MAX_TEMPLATE_BYTES} bytes and {MAX_VARIABLES} variables.")).into());
    }
    match kind(target)? {
        Kind::Topic | Kind::LogGroup(_) => Ok(()),
        Kind::Task => timed_task::authorize(api, rule, target),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RemoveTargetsRequest {
    rule: String,
    event_bus_name: String,
    ids: Vec<String>,
    /// It applies only to rules that AWS manages.
    _force: bool,
}

pub(super) async fn remove(api: &Api, request: RemoveTargetsRequest) -> Result<Value, ApiError> {
    change(api, &request.rule, &request.event_bus_name, &|_, known| {
        let mut rule = known.ok_or_else(|| unknown_rule(&request.rule))?;
        rule.targets
            .retain(|target| !request.ids.contains(&target.id));
        Ok(Some(rule))
    })
    .await?;
    Ok(json!({"FailedEntryCount": 0, "FailedEntries": []}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListTargetsByRuleRequest {
    rule: String,
    event_bus_name: String,
    next_token: String,
    limit: Option<i32>,
}

pub(super) async fn list(api: &Api, request: ListTargetsByRuleRequest) -> Result<Value, ApiError> {
    check_bus(&request.event_bus_name)?;
    let targets = find(&*api.read().await?, &request.rule)?.targets;
    page(
        "Targets",
        targets
            .iter()
            .map(|target| (target.id.clone(), json!(target)))
            .collect(),
        &request.next_token,
        request.limit,
    )
}
