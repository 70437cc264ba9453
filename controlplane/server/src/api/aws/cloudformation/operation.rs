//! The requests that begin or redirect an operation of a stack.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::state::document::readable;
use roadstead_core::state::document::stack::{ChangeSet, OnFailure, Operation, Stack, Status};
use roadstead_stack::definition::Definition;
use roadstead_stack::lookup;
use roadstead_stack::run::{check_exports, status};
use roadstead_stack::types::NO_UPDATES;
use serde::Deserialize;
use serde_json::{Value, json};

use super::prepare::{self, DeploymentConfig, StackRequest};
use super::{invalid, storage, validation};
use crate::api::Api;
use crate::api::aws::Nothing;
use crate::clock;
use crate::error::{ApiError, already_exists, fault};

const USER_INITIATED: &str = "User Initiated";

/// Returns whether the request has begun the stack's operation already, and its response was lost.
pub(super) fn is_repeated(stack: &Stack, token: Option<&str>) -> bool {
    token.is_some() && stack.operation.client_token.as_deref() == token
}

fn wrong_status(stack: &Stack, verb: &str) -> ApiError {
    validation(format!(
        "Stack:{} is in {} state and can not be {verb}.",
        stack.id,
        stack.status.name()
    ))
}

pub(super) fn check_updatable(stack: &Stack) -> Result<(), ApiError> {
    match stack.status {
        Status::CreateComplete
        | Status::UpdateComplete
        | Status::UpdateRollbackComplete
        | Status::CreateFailed
        | Status::UpdateFailed => Ok(()),
        _ => Err(wrong_status(stack, "updated")),
    }
}

/// Begins a creation or an update. `name` is that of the stored definition.
pub(super) async fn begin(
    api: &Api,
    stack: &mut Stack,
    name: &str,
    definition: &Definition,
    operation: Operation,
) -> Result<(), ApiError> {
    let next = if stack.status == Status::ReviewInProgress {
        Status::CreateInProgress
    } else {
        Status::UpdateInProgress
    };
    // After a failure without a rollback, the last complete version is still the one to return to.
    if !stack.status.is_failed() {
        stack.previous = stack.definition.take();
    }
    stack.definition = Some(name.to_owned());
    stack.imports.extend(definition.imports.keys().cloned());

    // The other change sets describe a stack that is about to change.
    let executed = operation.change_set.as_ref();
    let executed = executed.map(|name| lookup::key(stack, name));
    let is_obsolete = |name: &str| Some(name) != executed.as_deref();
    let obsolete = storage::removals::<ChangeSet>(&api.newest(), stack, &is_obsolete);
    api.write_all(obsolete).await?;

    enter(api, stack, next, operation).await
}

async fn enter(
    api: &Api,
    stack: &mut Stack,
    next: Status,
    operation: Operation,
) -> Result<(), ApiError> {
    (stack.operation, stack.updated_at) = (operation, clock::now());
    let event = status::set(stack, next, Some(USER_INITIATED.to_owned()), clock::now());
    storage::save(api, stack, &[event]).await
}

async fn deploy(api: &Api, mut stack: Stack, request: StackRequest) -> Result<Value, ApiError> {
    prepare::authorize(api, &api.newest(), &mut stack, request.role_arn.as_deref())?;
    if let Some(logical_id) = &request.logical_resource_id
        && let Some(parent) = &api.context.stack
    {
        let parent = storage::existing(&api.newest(), parent)?;
        stack.nested_path = Some(format!("{}/{logical_id}", parent.path()));
    }

    let prepared = Box::pin(prepare::definition(api, &stack, &request)).await?;
    if super::change_set::is_empty_update(api, &stack, &prepared).await? {
        let code = if api.context.stack.is_some() {
            NO_UPDATES
        } else {
            "ValidationError"
        };
        return Err(fault(code, "No updates are to be performed."));
    }

    let operation = Operation {
        on_failure: request.on_failure()?.unwrap_or_default(),
        deadline: request
            .timeout_in_minutes
            .map(|minutes| clock::now().after(Duration::from_mins(minutes.into()))),
        deletes_new_resources: request.retain_except_on_create,
        ..prepare::new_operation(request.client_request_token)?
    };
    let definition = &prepared.graph.definition;
    let name = storage::add_definition(api, &stack, definition).await?;
    begin(api, &mut stack, &name, definition, operation).await?;
    Ok(started(&stack))
}

fn started(stack: &Stack) -> Value {
    json!({"StackId": stack.id, "OperationId": stack.operation.id})
}

pub(super) async fn create(api: &Api, request: StackRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    match lookup::stack(&state, &request.stack_name)? {
        Some(stack) if is_repeated(&stack, request.client_request_token.as_deref()) => {
            Ok(started(&stack))
        }
        Some(stack) => Err(already_exists(
            "AlreadyExistsException",
            format!("Stack [{}] already exists", stack.name),
        )),
        None => {
            let stack = Stack {
                is_protected: request.enable_termination_protection,
                ..prepare::new_stack(api, &state, &request.stack_name)?
            };
            Box::pin(deploy(api, stack, request)).await
        }
    }
}

pub(super) async fn update(api: &Api, request: StackRequest) -> Result<Value, ApiError> {
    let stack = storage::existing(&*api.read().await?, &request.stack_name)?;
    if is_repeated(&stack, request.client_request_token.as_deref()) {
        return Ok(started(&stack));
    }
    check_updatable(&stack)?;
    Box::pin(deploy(api, stack, request)).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteStackRequest {
    stack_name: String,
    #[serde(rename = "RoleARN")]
    role_arn: Option<String>,
    client_request_token: Option<String>,
    retain_resources: BTreeSet<String>,
    deletion_mode: Option<String>,
    deployment_config: DeploymentConfig,
}

pub(super) async fn delete(api: &Api, request: DeleteStackRequest) -> Result<Nothing, ApiError> {
    request.deployment_config.check()?;
    let state = api.read().await?;
    let stack = lookup::stack(&state, &request.stack_name)?;
    let Some(mut stack) = stack.filter(|stack| !stack.status.is_deletion()) else {
        return Ok(Nothing {});
    };

    let is_first_operation = matches!(
        stack.status,
        Status::CreateInProgress | Status::RollbackInProgress
    );
    if stack.status.is_active() && !is_first_operation {
        return Err(wrong_status(&stack, "deleted"));
    }
    // Only the outer stack's own operations may delete a part of a protected stack.
    let root = match (&api.context.stack, stack.ancestors.first()) {
        (None, Some(id)) => lookup::stack(&state, id)?,
        _ => None,
    };
    if stack.is_protected || root.is_some_and(|root| root.is_protected) {
        return Err(validation(format!(
            "Stack [{}] cannot be deleted while TerminationProtection is enabled",
            stack.name
        )));
    }
    check_exports(&stack, &[], &readable(&state)).map_err(invalid)?;
    prepare::authorize(api, &state, &mut stack, request.role_arn.as_deref())?;

    let resources = storage::stored_resources(&state, &stack)?
        .into_iter()
        .map(|resource| resource.event);
    let mut skipped = check_resources(api, &stack, request.retain_resources)?;
    match request.deletion_mode.as_deref() {
        None | Some("STANDARD") => {}
        Some("FORCE_DELETE_STACK") => skipped.extend(
            resources
                .filter(|event| event.status == Status::DeleteFailed)
                .map(|event| event.logical_id),
        ),
        Some(_) => {
            return Err(validation(
                "DeletionMode must be STANDARD or FORCE_DELETE_STACK.",
            ));
        }
    }

    let operation = Operation {
        skipped,
        ..prepare::new_operation(request.client_request_token)?
    };
    enter(api, &mut stack, Status::DeleteInProgress, operation).await?;
    Ok(Nothing {})
}

/// A mistyped name must not let a resource be deleted that the user meant to keep.
fn check_resources(
    api: &Api,
    stack: &Stack,
    names: BTreeSet<String>,
) -> Result<BTreeSet<String>, ApiError> {
    let stored = storage::stored_resources(&api.newest(), stack)?;
    let known = BTreeSet::from_iter(stored.into_iter().map(|resource| resource.event.logical_id));
    match names.difference(&known).next() {
        Some(name) => Err(validation(format!(
            "Resource {name:.255} does not exist for stack {}",
            stack.name
        ))),
        None => Ok(names),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RollbackRequest {
    stack_name: String,
    #[serde(rename = "RoleARN")]
    role_arn: Option<String>,
    client_request_token: Option<String>,
    resources_to_skip: BTreeSet<String>,
    retain_except_on_create: bool,
}

pub(super) async fn cancel(api: &Api, request: RollbackRequest) -> Result<Nothing, ApiError> {
    let mut stack = storage::existing(&*api.read().await?, &request.stack_name)?;
    if stack.status != Status::UpdateInProgress {
        return Err(wrong_status(&stack, "cancelled"));
    }

    let cause = "A user cancelled the update.".to_owned();
    let event = status::abort(&mut stack, OnFailure::Rollback, cause, clock::now());
    storage::save(api, &mut stack, &[event]).await?;
    Ok(Nothing {})
}

pub(super) async fn roll_back(api: &Api, request: RollbackRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut stack = storage::existing(&state, &request.stack_name)?;
    if !matches!(stack.status, Status::CreateFailed | Status::UpdateFailed) {
        return Err(wrong_status(&stack, "rolled back"));
    }
    prepare::authorize(api, &state, &mut stack, request.role_arn.as_deref())?;

    // The operation continues, so that the resources that it has created count as new.
    stack.operation.deletes_new_resources |= request.retain_except_on_create;
    let cause = stack.reason.clone().unwrap_or_default();
    let event = status::abort(&mut stack, OnFailure::Rollback, cause, clock::now());
    storage::save(api, &mut stack, &[event]).await?;
    Ok(started(&stack))
}

pub(super) async fn continue_rollback(
    api: &Api,
    request: RollbackRequest,
) -> Result<Nothing, ApiError> {
    let state = api.read().await?;
    let mut stack = storage::existing(&state, &request.stack_name)?;
    if stack.status != Status::UpdateRollbackFailed {
        return Err(wrong_status(&stack, "rolled back further"));
    }
    prepare::authorize(api, &state, &mut stack, request.role_arn.as_deref())?;

    let skipped = check_resources(api, &stack, request.resources_to_skip)?;
    let operation = Operation {
        skipped,
        ..prepare::new_operation(request.client_request_token)?
    };
    enter(api, &mut stack, Status::UpdateRollbackInProgress, operation).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ProtectionRequest {
    stack_name: String,
    enable_termination_protection: bool,
}

pub(super) async fn protect(api: &Api, request: ProtectionRequest) -> Result<Value, ApiError> {
    let mut stack = storage::existing(&*api.read().await?, &request.stack_name)?;
    if stack.status.is_deletion() {
        return Err(wrong_status(&stack, "protected"));
    }

    stack.is_protected = request.enable_termination_protection;
    storage::save(api, &mut stack, &[]).await?;
    Ok(json!({"StackId": stack.id}))
}
