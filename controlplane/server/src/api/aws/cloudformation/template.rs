//! Returns and summarizes templates.

use std::collections::BTreeSet;

use roadstead_stack::definition::{default_value, is_hidden};
use roadstead_stack::template::Template;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{change_set, invalid, prepare, storage, validation};
use crate::api::Api;
use crate::error::ApiError;

const ONE_TEMPLATE: &str = "Specify exactly one template.";

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetTemplateRequest {
    stack_name: String,
    change_set_name: Option<String>,
    template_stage: Option<String>,
}

/// Returns the template of a change set, or else of the stack. A stack that is only being reviewed has an empty one.
async fn stored(api: &Api, stack: &str, change_set: Option<&str>) -> Result<String, ApiError> {
    let state = api.read().await?;
    let (name, stack) = match change_set {
        Some(name) => {
            let (stack, change_set) = change_set::find(&state, stack, name)?;
            (Some(change_set.definition), stack)
        }
        None => {
            let stack = storage::existing(&state, stack)?;
            (stack.definition.clone(), stack)
        }
    };
    let Some(name) = name else {
        return Ok(String::new());
    };
    let definition = storage::definition(api, &state, &stack, &name).await?;
    Ok(definition.template)
}

pub(super) async fn get(api: &Api, request: GetTemplateRequest) -> Result<Value, ApiError> {
    let mut body = stored(api, &request.stack_name, request.change_set_name.as_deref()).await?;
    if request.template_stage.as_deref() == Some("Processed") && !body.is_empty() {
        body = Template::parse(&body).map_err(invalid)?.to_json();
    }
    Ok(json!({"TemplateBody": body, "StagesAvailable": ["Original", "Processed"]}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ValidateTemplateRequest {
    template_body: Option<String>,
    #[serde(rename = "TemplateURL")]
    template_url: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SummaryRequest {
    stack_name: Option<String>,
    template_body: Option<String>,
    #[serde(rename = "TemplateURL")]
    template_url: Option<String>,
}

pub(super) async fn validate(
    api: &Api,
    request: ValidateTemplateRequest,
) -> Result<Value, ApiError> {
    let text = prepare::source(api, &request.template_body, &request.template_url).await?;
    summary(&text.ok_or_else(|| validation(ONE_TEMPLATE))?)
}

pub(super) async fn summarize(api: &Api, request: SummaryRequest) -> Result<Value, ApiError> {
    let text = prepare::source(api, &request.template_body, &request.template_url).await?;
    match (text, request.stack_name) {
        (Some(text), None) => summary(&text),
        (None, Some(name)) => summary(&stored(api, &name, None).await?),
        _ => Err(validation(ONE_TEMPLATE)),
    }
}

fn summary(text: &str) -> Result<Value, ApiError> {
    let template = Template::parse(text).map_err(invalid)?;
    let parameters = template.section("Parameters").map(|(name, declaration)| {
        json!({
            "ParameterKey": name,
            "ParameterType": declaration["Type"].as_str(),
            "Description": declaration["Description"].as_str(),
            "DefaultValue": default_value(declaration),
            "NoEcho": is_hidden(declaration),
        })
    });
    Ok(json!({
        "Description": template.description(),
        "Parameters": Vec::from_iter(parameters),
        "Capabilities": template.capability().map(|capability| [capability]),
        "ResourceTypes": BTreeSet::from_iter(template.resource_types()),
    }))
}
