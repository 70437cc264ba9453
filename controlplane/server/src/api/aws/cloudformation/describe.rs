//! Describes stacks, their events and their resources.

use std::time::{Duration, UNIX_EPOCH};

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::stack::{OnFailure, Stack, StackEvent, Status};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_stack::definition::Definition;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{storage, validation};
use crate::api::Api;
use crate::error::ApiError;
use crate::store::document::find;

const PAGE_SIZE: usize = 100;

/// Clients compare the times of events with their own clock, so whole seconds are not enough.
pub(super) fn time(at: Timestamp) -> String {
    humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(at.0.unsigned_abs()))
        .to_string()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct NamedStackRequest {
    pub(super) stack_name: String,
    next_token: Option<String>,
}

/// Returns one page of the stacks that `is_wanted` selects, and the token of the next.
fn page(
    api: &Api,
    state: &ClusterState,
    token: Option<&str>,
    is_wanted: &dyn Fn(&Stack) -> bool,
) -> (Vec<Stack>, Option<String>) {
    let is_wanted = |stack: &Stack| storage::is_listed(api, state, stack) && is_wanted(stack);
    let documents = state
        .documents_of(DocumentKind::Stack)
        .skip_while(|(name, _)| Some(*name) < token);
    let mut stacks = documents.filter_map(|(name, text)| {
        Some((name, serde_json::from_str(text).ok().filter(is_wanted)?))
    });

    let page = stacks
        .by_ref()
        .take(PAGE_SIZE)
        .map(|(_, stack)| stack)
        .collect();
    (page, stacks.next().map(|(name, _)| name.to_owned()))
}

fn summary(stack: &Stack) -> Value {
    let is_deleted = stack.status == Status::DeleteComplete;
    let is_first = matches!(
        stack.status,
        Status::ReviewInProgress
            | Status::CreateInProgress
            | Status::CreateComplete
            | Status::CreateFailed
    );
    json!({
        "StackName": stack.name,
        "StackId": stack.id,
        "StackStatus": stack.status,
        "StackStatusReason": stack.waiting.as_ref().map(|(_, cause)| cause).or(stack.reason.as_ref()),
        "CreationTime": time(stack.created_at),
        "LastUpdatedTime": (!is_first).then(|| time(stack.updated_at)),
        "DeletionTime": is_deleted.then(|| time(stack.changed_at)),
        "ParentId": stack.ancestors.last(),
        "RootId": stack.ancestors.first(),
    })
}

pub(super) fn add_definition(description: &mut Value, definition: &Definition) {
    let parameters = definition.parameters.iter().map(|(name, parameter)| {
        json!({
            "ParameterKey": name,
            "ParameterValue": parameter.show(&parameter.value),
            "ResolvedValue": parameter.resolved.as_ref().map(|value| parameter.show(value)),
        })
    });
    description["Parameters"] = parameters.collect();
    description["Tags"] = definition
        .tags
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();
    description["Capabilities"] = json!(definition.capabilities);
}

pub(super) async fn stacks(api: &Api, request: NamedStackRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let (stacks, token) = match request.stack_name.as_str() {
        "" => page(api, &state, request.next_token.as_deref(), &|stack| {
            stack.status != Status::DeleteComplete
        }),
        name => (vec![storage::existing(&state, name)?], None),
    };

    let mut descriptions = Vec::new();
    for stack in stacks {
        let mut description = summary(&stack);
        if let Some(name) = &stack.definition {
            let definition = storage::definition(api, &state, &stack, name).await?;
            add_definition(&mut description, &definition);
            description["Description"] = json!(definition.description);
        }

        description["Outputs"] = json!(Some(&stack.outputs).filter(|outputs| !outputs.is_empty()));
        description["RoleARN"] = json!(stack.role_arn);
        description["EnableTerminationProtection"] = stack.is_protected.into();
        description["DisableRollback"] =
            (stack.operation.on_failure == OnFailure::DoNothing).into();
        description["NotificationARNs"] = json!([]);
        descriptions.push(description);
    }
    Ok(json!({"Stacks": descriptions, "NextToken": token}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListStacksRequest {
    stack_status_filter: Vec<String>,
    next_token: Option<String>,
}

pub(super) async fn summaries(api: &Api, request: ListStacksRequest) -> Result<Value, ApiError> {
    let filter = &request.stack_status_filter;
    let is_wanted = |stack: &Stack| filter.is_empty() || filter.contains(&stack.status.name());
    let state = api.read().await?;
    let (stacks, token) = page(api, &state, request.next_token.as_deref(), &is_wanted);
    Ok(json!({"StackSummaries": Vec::from_iter(stacks.iter().map(summary)), "NextToken": token}))
}

/// `time_field` is the name that the response gives the event's time.
fn describe_event(stack: &Stack, event: &StackEvent, time_field: &str) -> Value {
    json!({
        "StackName": stack.name,
        "StackId": stack.id,
        "LogicalResourceId": event.logical_id,
        "PhysicalResourceId": event.physical_id,
        "ResourceType": event.resource_type,
        "ResourceStatus": event.status,
        "ResourceStatusReason": event.reason,
        time_field: time(event.at),
    })
}

/// Returns the names of a stack's events, the newest first.
fn event_names<'a>(state: &'a ClusterState, stack: &Stack) -> Vec<&'a str> {
    let documents = state.documents_in(DocumentKind::StackEvent, &stack.uuid);
    let mut names = Vec::from_iter(documents.map(|(name, _)| name));
    names.reverse();
    names
}

pub(super) async fn events(api: &Api, request: NamedStackRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let stack = storage::existing(&state, &request.stack_name)?;
    let token = request.next_token.as_deref();
    let mut names = event_names(&state, &stack)
        .into_iter()
        .skip_while(|name| token.is_some_and(|token| *name > token));

    let mut events = Vec::new();
    for name in names.by_ref().take(PAGE_SIZE) {
        if let Some(event) = find::<StackEvent>(&state, name)? {
            let mut description = describe_event(&stack, &event, "Timestamp");
            description["EventId"] = name.into();
            description["OperationId"] = event.operation_id.into();
            description["ClientRequestToken"] = event.client_token.into();
            events.push(description);
        }
    }
    Ok(json!({"StackEvents": events, "NextToken": names.next()}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ResourcesRequest {
    stack_name: String,
    logical_resource_id: Option<String>,
}

/// Returns the failed creations of the last operation, which have stored no resource. As in AWS, the rollback of an update drops them.
fn failed_creations(state: &ClusterState, stack: &Stack) -> Result<Vec<StackEvent>, ApiError> {
    let mut failures = Vec::new();
    if stack.reason.is_none() || stack.status == Status::UpdateRollbackComplete {
        return Ok(failures);
    }

    for name in event_names(state, stack) {
        let event = find::<StackEvent>(state, name)?;
        let Some(event) = event.filter(|event| event.operation_id == stack.operation.id) else {
            break;
        };
        if event.status == Status::CreateFailed && event.physical_id.is_empty() {
            failures.push(event);
        }
    }
    Ok(failures)
}

async fn list_resources(
    api: &Api,
    request: &ResourcesRequest,
    time_field: &str,
) -> Result<Vec<Value>, ApiError> {
    let state = api.read().await?;
    let stack = storage::existing(&state, &request.stack_name)?;

    let stored = storage::stored_resources(&state, &stack)?;
    let mut events = Vec::from_iter(stored.into_iter().map(|resource| resource.event));
    events.extend(failed_creations(&state, &stack)?);

    let wanted = request.logical_resource_id.as_ref();
    Ok(events
        .iter()
        .filter(|event| wanted.is_none_or(|wanted| *wanted == event.logical_id))
        .map(|event| describe_event(&stack, event, time_field))
        .collect())
}

pub(super) async fn resource_summaries(
    api: &Api,
    request: ResourcesRequest,
) -> Result<Value, ApiError> {
    Ok(
        json!({"StackResourceSummaries": list_resources(api, &request, "LastUpdatedTimestamp").await?}),
    )
}

pub(super) async fn resources(api: &Api, request: ResourcesRequest) -> Result<Value, ApiError> {
    Ok(json!({"StackResources": list_resources(api, &request, "Timestamp").await?}))
}

pub(super) async fn resource(api: &Api, request: ResourcesRequest) -> Result<Value, ApiError> {
    let found = list_resources(api, &request, "LastUpdatedTimestamp")
        .await?
        .pop();
    match (found, request.logical_resource_id) {
        (Some(resource), Some(_)) => Ok(json!({"StackResourceDetail": resource})),
        (_, name) => Err(validation(format!(
            "Resource {:.255} does not exist for stack {}",
            name.unwrap_or_default(),
            request.stack_name
        ))),
    }
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct ListExportsRequest {}

pub(super) async fn exports(api: &Api, _request: ListExportsRequest) -> Result<Value, ApiError> {
    let mut exports = Vec::new();
    for stack in storage::listed(api).await? {
        let exported = stack
            .outputs
            .iter()
            .filter(|output| output.export_name.is_some());
        exports.extend(exported.map(|output| json!({"ExportingStackId": stack.id, "Name": output.export_name, "Value": output.output_value})));
    }
    Ok(json!({"Exports": exports}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListImportsRequest {
    export_name: String,
}

pub(super) async fn imports(api: &Api, request: ListImportsRequest) -> Result<Value, ApiError> {
    let mut stacks = storage::listed(api).await?;
    stacks.retain(|stack| stack.imports.contains(&request.export_name));
    if stacks.is_empty() {
        return Err(validation(format!(
            "Export '{:.255}' is not imported by any stack.",
            request.export_name
        )));
    }
    Ok(json!({"Imports": Vec::from_iter(stacks.iter().map(|stack| &stack.name))}))
}
