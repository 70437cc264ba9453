//! Change sets. The changes are those that a dry run of the stack makes.

use roadstead_core::ClusterState;
use roadstead_core::state::document::stack::{ChangeSet, OnFailure, Operation, Stack, Status};
use roadstead_stack::lookup::{self, key};
use roadstead_stack::run::status;
use roadstead_wire::Fault;
use serde::Deserialize;
use serde_json::{Value, json};

use super::prepare::{self, Prepared, StackRequest};
use super::{binding, describe, imports, operation, runner, storage, validation};
use crate::api::Api;
use crate::api::aws::Nothing;
use crate::error::{ApiError, already_exists, fault, limit_exceeded};
use crate::store::document::{self, removal, replacement};
use crate::{clock, id};

const MAX_CHANGE_SETS: usize = 50;
/// Clients look for this text.
const NO_CHANGES: &str = "The submitted information didn't contain changes. Submit different information to create a change set.";

pub(super) async fn create(api: &Api, request: StackRequest) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, &request.change_set_name);
    prepare::check_name(name, "ChangeSetName")?;
    let stack = stack_for(api, &state, &request).await?;

    // Each `aws cloudformation deploy` without changes leaves an empty change set, named after the current second.
    let others = lookup::change_sets(&state, &stack);
    let is_empty = |other: &ChangeSet| other.failure.as_deref() == Some(NO_CHANGES);
    match others.iter().find(|other| other.name == *name) {
        Some(other)
            if other.client_token.is_some() && other.client_token == request.client_token =>
        {
            return Ok(json!({"Id": other.id, "StackId": stack.id}));
        }
        // An executed change set is kept only for clients that describe it afterwards.
        Some(other) if !is_empty(other) && stack.operation.change_set.as_ref() != Some(name) => {
            return Err(already_exists(
                "AlreadyExistsException",
                format!("ChangeSet [{name}] already exists"),
            ));
        }
        None if others.len() >= MAX_CHANGE_SETS => {
            let empty = others.iter().filter(|other| is_empty(other));
            let oldest = empty.min_by_key(|other| other.created_at).ok_or_else(|| {
                limit_exceeded(
                    "LimitExceededException",
                    format!("A stack has at most {MAX_CHANGE_SETS} change sets. Delete one first."),
                )
            })?;
            api.command(removal::<ChangeSet>(&state, &key(&stack, &oldest.name)))
                .await?;
            storage::remove_unused_definitions(api, &stack).await?;
        }
        _ => {}
    }

    let mut authorized = stack.clone();
    prepare::authorize(api, &state, &mut authorized, request.role_arn.as_deref())?;
    let prepared = Box::pin(prepare::definition(api, &authorized, &request)).await?;
    let definition = storage::add_definition(api, &stack, &prepared.graph.definition).await?;

    let changes = Box::pin(simulate(api, &authorized, &definition, &prepared)).await?;
    let is_unchanged = prepared.is_unchanged && changes.is_empty();

    let change_set = ChangeSet {
        name: name.clone(),
        id: lookup::change_set_id(&stack, name, &id::request()),
        created_at: clock::now(),
        on_failure: request.on_failure()?,
        description: request.description.map(|text| format!("{text:.1024}")),
        definition,
        role_arn: request.role_arn,
        client_token: prepare::new_operation(request.client_token)?.client_token,
        failure: is_unchanged.then(|| NO_CHANGES.to_owned()),
        changes: storage::seal(api, &changes).await?,
    };
    api.command(replacement(&api.newest(), &key(&stack, name), &change_set)?)
        .await?;

    // Writing the stack makes this request conflict with an operation that has begun meanwhile.
    let mut stack = stack;
    stack
        .operation
        .change_set
        .take_if(|executed| executed == name);
    storage::save(api, &mut stack, &[]).await?;
    Ok(json!({"Id": change_set.id, "StackId": stack.id}))
}

/// Returns the changes that deploying the definition that is stored as `name` would make.
async fn simulate(
    api: &Api,
    stack: &Stack,
    name: &str,
    prepared: &Prepared,
) -> Result<Vec<Value>, ApiError> {
    let copy = api.dry_run().await?;
    let (mut stack, operation) = (stack.clone(), prepare::new_operation(None)?);
    let definition = &prepared.graph.definition;
    operation::begin(&copy, &mut stack, name, definition, operation).await?;
    runner::dry_run(&copy, &stack.id).await
}

/// Returns whether an update would change nothing. An unchanged definition can still read a new value from an SSM parameter.
pub(super) async fn is_empty_update(
    api: &Api,
    stack: &Stack,
    prepared: &Prepared,
) -> Result<bool, ApiError> {
    match &stack.definition {
        Some(definition) if prepared.is_unchanged => {
            let changes = Box::pin(simulate(api, stack, definition, prepared)).await?;
            Ok(changes.is_empty())
        }
        _ => Ok(false),
    }
}

async fn stack_for(
    api: &Api,
    state: &ClusterState,
    request: &StackRequest,
) -> Result<Stack, ApiError> {
    match (
        request.change_set_type.as_deref(),
        lookup::stack(state, &request.stack_name)?,
    ) {
        (Some("CREATE"), None) => {
            let mut stack = prepare::new_stack(api, state, &request.stack_name)?;
            let event = status::set(&mut stack, Status::ReviewInProgress, None, clock::now());
            storage::save(api, &mut stack, &[event]).await?;
            Ok(stack)
        }
        (Some("CREATE"), Some(stack)) if stack.status == Status::ReviewInProgress => Ok(stack),
        (Some("CREATE"), Some(stack)) => Err(validation(format!(
            "Stack [{}] already exists and cannot be created again",
            stack.name
        ))),
        (None | Some("UPDATE"), _) => {
            let stack = storage::existing(state, &request.stack_name)?;
            operation::check_updatable(&stack).map(|()| stack)
        }
        (Some(_), _) => Err(validation(
            "ChangeSetType must be CREATE or UPDATE. Resources cannot be imported.",
        )),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ChangeSetRequest {
    stack_name: String,
    change_set_name: String,
    include_property_values: bool,
    client_request_token: Option<String>,
    disable_rollback: bool,
    retain_except_on_create: bool,
}

pub(super) fn find(
    state: &ClusterState,
    stack_name: &str,
    reference: &str,
) -> Result<(Stack, ChangeSet), ApiError> {
    let (stack_name, name) = lookup::resolve(stack_name, reference);
    if let Some(stack) = lookup::stack(state, stack_name)?
        && let Some(change_set) = document::find::<ChangeSet>(state, &key(&stack, name))?
        && (name == reference || change_set.id == reference)
    {
        return Ok((stack, change_set));
    }

    let message = format!("ChangeSet [{reference:.300}] does not exist");
    Err(Fault::new("ChangeSetNotFound", message)
        .with_kind(roadstead_wire::ErrorKind::NotFound)
        .with_status(http::StatusCode::NOT_FOUND)
        .into())
}

fn execution_status(stack: &Stack, change_set: &ChangeSet) -> &'static str {
    match stack.status {
        _ if change_set.failure.is_some() => "UNAVAILABLE",
        status if stack.operation.change_set.as_ref() != Some(&change_set.name) => {
            if status == Status::ReviewInProgress || operation::check_updatable(stack).is_ok() {
                "AVAILABLE"
            } else {
                "OBSOLETE"
            }
        }
        Status::CreateInProgress
        | Status::UpdateInProgress
        | Status::UpdateCompleteCleanupInProgress => "EXECUTE_IN_PROGRESS",
        Status::CreateComplete | Status::UpdateComplete => "EXECUTE_COMPLETE",
        _ => "EXECUTE_FAILED",
    }
}

pub(super) async fn execute(api: &Api, request: ChangeSetRequest) -> Result<Nothing, ApiError> {
    let state = api.read().await?;
    let (mut stack, change_set) = find(&state, &request.stack_name, &request.change_set_name)?;
    if operation::is_repeated(&stack, request.client_request_token.as_deref()) {
        return Ok(Nothing {});
    }

    let definition = storage::definition(api, &state, &stack, &change_set.definition).await?;
    let (imports, bindings) = (
        imports::values(&state, &stack, &|_| true)?,
        binding::of_stack(&state, &stack)?,
    );
    let is_current = definition
        .imports
        .iter()
        .all(|(name, value)| imports.get(name) == Some(value))
        && definition
            .bindings
            .iter()
            .all(|(name, binding)| bindings.get(name) == Some(binding));

    let status = if is_current {
        execution_status(&stack, &change_set)
    } else {
        "OBSOLETE"
    };
    if status != "AVAILABLE" {
        let message = format!(
            "ChangeSet [{}] cannot be executed in its current execution status of [{status}]",
            change_set.id
        );
        return Err(fault("InvalidChangeSetStatus", message));
    }
    prepare::authorize(api, &state, &mut stack, change_set.role_arn.as_deref())?;

    let operation = Operation {
        on_failure: change_set
            .on_failure
            .or(request.disable_rollback.then_some(OnFailure::DoNothing))
            .unwrap_or_default(),
        deletes_new_resources: request.retain_except_on_create,
        change_set: Some(change_set.name),
        ..prepare::new_operation(request.client_request_token)?
    };
    let name = &change_set.definition;
    operation::begin(api, &mut stack, name, &definition, operation).await?;
    Ok(Nothing {})
}

pub(super) async fn delete(api: &Api, request: ChangeSetRequest) -> Result<Nothing, ApiError> {
    let state = api.read().await?;
    if let Ok((stack, change_set)) = find(&state, &request.stack_name, &request.change_set_name) {
        api.command(removal::<ChangeSet>(&state, &key(&stack, &change_set.name)))
            .await?;
        storage::remove_unused_definitions(api, &stack).await?;
    }
    Ok(Nothing {})
}

fn summary(stack: &Stack, change_set: &ChangeSet) -> Value {
    json!({
        "StackName": stack.name,
        "StackId": stack.id,
        "ChangeSetName": change_set.name,
        "ChangeSetId": change_set.id,
        "Description": change_set.description,
        "CreationTime": describe::time(change_set.created_at),
        "Status": if change_set.failure.is_some() { "FAILED" } else { "CREATE_COMPLETE" },
        "StatusReason": change_set.failure,
        "ExecutionStatus": execution_status(stack, change_set),
    })
}

pub(super) async fn describe(api: &Api, request: ChangeSetRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let (stack, change_set) = find(&state, &request.stack_name, &request.change_set_name)?;
    let definition = storage::definition(api, &state, &stack, &change_set.definition).await?;
    let mut changes: Vec<Value> = storage::open(api, &change_set.changes).await?;

    if !request.include_property_values {
        let details = changes
            .iter_mut()
            .filter_map(|change| change.get_mut("Details")?.as_array_mut())
            .flatten();
        for target in details.filter_map(|detail| detail["Target"].as_object_mut()) {
            target.retain(|name, _| !name.ends_with("Value"));
        }
    }

    let mut description = summary(&stack, &change_set);
    describe::add_definition(&mut description, &definition);
    description["OnStackFailure"] = json!(change_set.on_failure);
    description["Changes"] = changes
        .into_iter()
        .map(|change| json!({"Type": "Resource", "ResourceChange": change}))
        .collect();
    Ok(description)
}

pub(super) async fn list(
    api: &Api,
    request: describe::NamedStackRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let stack = storage::existing(&state, &request.stack_name)?;

    let mut change_sets = lookup::change_sets(&state, &stack);
    change_sets.retain(|change_set| stack.operation.change_set.as_ref() != Some(&change_set.name));
    Ok(
        json!({"Summaries": Vec::from_iter(change_sets.iter().map(|change_set| summary(&stack, change_set)))}),
    )
}
