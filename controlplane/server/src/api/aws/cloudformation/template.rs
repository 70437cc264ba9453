//! Returns and summarizes templates.

use std::collections::BTreeSet;

use roadstead_stack::definition::{default_value, is_hidden};
use roadstead_stack::template::Template;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{change_set, invalid, prepare, storage, validation};
use crate::api::Api;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetTemplateRequest {
    stack_name: String,
    change_set_name: Option<String>,
    template_stage: Option<String>,
}

/// A stack that is only being reviewed has an empty template.
async fn of_stack(api: &Api, name: &str) -> Result<String, ApiError> {
    let state = api.read().await?;
    let stack = storage::existing(&state, name)?;
    match &stack.definition {
        Some(definition) => Ok(storage::definition_in(api, &state, &stack, definition)
            .await?
            .template),
        None => Ok(String::new()),
    }
}

pub(super) async fn get(api: &Api, request: GetTemplateRequest) -> Result<Value, ApiError> {
    let mut body = match &request.change_set_name {
        Some(name) => {
            let (stack, change_set) =
                change_set::find(&*api.read().await?, &request.stack_name, name)?;
            storage::definition(api, &stack, &change_set.definition)
                .await?
                .template
        }
        None => of_stack(api, &request.stack_name).await?,
    };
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
    let ValidateTemplateRequest {
        template_body,
        template_url,
    } = request;
    summarize(
        api,
        SummaryRequest {
            stack_name: None,
            template_body,
            template_url,
        },
    )
    .await
}

pub(super) async fn summarize(api: &Api, request: SummaryRequest) -> Result<Value, ApiError> {
    let given = prepare::source(
        api,
        request.template_body.as_deref(),
        request.template_url.as_deref(),
    )
    .await?;
    let text = match (given, request.stack_name) {
        (Some(text), None) => text,
        (None, Some(name)) => of_stack(api, &name).await?,
        _ => return Err(validation("Specify exactly one template.")),
    };
    let template = Template::parse(&text).map_err(invalid)?;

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
