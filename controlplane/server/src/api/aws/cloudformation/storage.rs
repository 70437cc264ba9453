//! Reads and writes the documents of a stack.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;
use roadstead_core::state::document::stack::{
    ChangeSet, Stack, StackEvent, StackResource, Status, StoredDefinition,
};
use roadstead_core::state::document::{Document, DocumentKind, readable};
use roadstead_core::state::sealed::Sealed;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_stack::definition::{Definition, Place};
use roadstead_stack::graph::Graph;
use roadstead_stack::lookup::{self, key};
use roadstead_stack::resource::Resource;
use roadstead_stack::types::can_take_over;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::invalid;
use crate::api::Api;
use crate::error::{ApiError, not_found};
use crate::id;
use crate::store::document::{find, removal, replacement};

const SEALED_AS: &str = "stack";
/// For each stack, from before its current operation.
const MAX_OLD_EVENTS: usize = 500;
/// For each stack.
const MAX_EVENTS: usize = 5000;
const MAX_DELETED_STACKS: usize = 100;

pub(in crate::api::aws) async fn seal(
    api: &Api,
    value: &impl Serialize,
) -> Result<Sealed, ApiError> {
    let json = serde_json::to_vec(value).expect("the types of a stack serialize");
    let mut encoder = DeflateEncoder::new(Vec::new(), Compression::default());
    let deflated = encoder.write_all(&json).and_then(|()| encoder.finish());
    let deflated = deflated.expect("writing to memory succeeds");
    Ok(Box::pin(api.services.sealing.seal(SEALED_AS, &deflated)).await?)
}

pub(in crate::api::aws) async fn open<T: DeserializeOwned>(
    api: &Api,
    sealed: &Sealed,
) -> Result<T, ApiError> {
    let deflated = Box::pin(api.services.sealing.open(SEALED_AS, sealed)).await?;
    let json = std::io::read_to_string(DeflateDecoder::new(deflated.as_slice()));
    serde_json::from_str(&json.map_err(|_| unreadable())?).map_err(|_| unreadable())
}

/// The parser's error is left out, because it could quote a secret.
fn unreadable() -> ApiError {
    Rejection::client("A record of the stack cannot be read. A newer version may have written it.")
        .into()
}

pub(super) fn existing(state: &ClusterState, name: &str) -> Result<Stack, ApiError> {
    lookup::stack(state, name)?.ok_or_else(|| {
        not_found(
            "ValidationError",
            format!("Stack with id {name:.300} does not exist"),
        )
    })
}

/// Returns whether the caller's lists include a stack. The console has no region, and lists all stacks.
pub(super) fn is_listed(api: &Api, state: &ClusterState, stack: &Stack) -> bool {
    api.store.region.is_none() || lookup::is_visible(state, stack)
}

/// Returns the readable stacks that the caller's lists include.
pub(super) async fn listed(api: &Api) -> Result<Vec<Stack>, ApiError> {
    let state = api.read().await?;
    let mut stacks = readable::<Stack>(&state);
    stacks.retain(|stack| is_listed(api, &state, stack));
    Ok(stacks)
}

pub(super) fn place(state: &ClusterState, stack: &Stack) -> Place {
    Place {
        stack_name: stack.name.clone(),
        stack_id: stack.id.clone(),
        path: stack.path().to_owned(),
        region: stack.region.clone(),
        account: state.identity.account.clone(),
    }
}

/// A failing update may replace the definition at any moment, so `stack` should come from `state`.
pub(super) async fn definition(
    api: &Api,
    state: &ClusterState,
    stack: &Stack,
    name: &str,
) -> Result<Definition, ApiError> {
    let stored: StoredDefinition = find(state, &key(stack, name))?.ok_or_else(unreadable)?;
    open(api, &stored.content).await
}

/// Returns `None` for a stack that is new or deleted.
pub(super) async fn current_graph(api: &Api, stack: &Stack) -> Result<Option<Graph>, ApiError> {
    let Some(name) = &stack.definition else {
        return Ok(None);
    };
    let state = api.newest();
    let definition = definition(api, &state, stack, name).await?;
    let graph = Graph::new(definition, place(&state, stack));
    graph.map(Some).map_err(invalid)
}

/// Returns the name of the stored definition.
pub(super) async fn add_definition(
    api: &Api,
    stack: &Stack,
    definition: &Definition,
) -> Result<String, ApiError> {
    let (name, content) = (id::hex32(), seal(api, definition).await?);
    let stored = StoredDefinition { content };
    let command = replacement(&api.newest(), &key(stack, &name), &stored)?;
    api.command(command).await?;
    Ok(name)
}

pub(super) fn stored_resources(
    state: &ClusterState,
    stack: &Stack,
) -> Result<Vec<StackResource>, ApiError> {
    let documents = state.documents_in(DocumentKind::StackResource, &stack.uuid);
    documents
        .map(|(_, text)| serde_json::from_str(text).map_err(|_| unreadable()))
        .collect()
}

pub(super) async fn resources(
    api: &Api,
    stack: &Stack,
) -> Result<BTreeMap<String, Resource>, ApiError> {
    let mut resources = BTreeMap::new();
    for stored in stored_resources(&api.newest(), stack)? {
        resources.insert(stored.event.logical_id, open(api, &stored.content).await?);
    }
    Ok(resources)
}

pub(super) async fn save_resource(
    api: &Api,
    stack: &Stack,
    (logical_id, resource): &(String, Resource),
    events: &[StackEvent],
) -> Result<(), ApiError> {
    let (state, name) = (api.newest(), key(stack, logical_id));
    let earlier = find::<StackResource>(&state, &name)?.map(|stored| stored.event);

    // The clean-up of a replaced resource does not change the status of its successor.
    let is_about_current = |event: &&StackEvent| {
        let is_deletion = event.status.is_deletion()
            || matches!(event.status, Status::DeleteFailed | Status::DeleteSkipped);
        let is_deleting = resource
            .current
            .as_ref()
            .is_none_or(|current| current.deletion.is_some() || current.undeletable.is_some());
        event.logical_id == *logical_id
            && event.physical_id != stack.id
            && (!is_deletion || is_deleting)
    };
    let newest = events.iter().rfind(is_about_current);

    // Only a new resource is checked, so that a rollback or a deletion can always finish.
    if let Some(newest) = newest
        && stack.status.is_deploying()
        && resource.current.as_ref().is_some_and(can_take_over)
        && earlier.as_ref().map(|event| &event.physical_id) != Some(&newest.physical_id)
    {
        check_owner(&state, stack, newest)?;
    }

    let event = newest.cloned().or(earlier);
    let command = match event.filter(|_| !resource.is_empty()) {
        Some(event) => {
            let content = seal(api, resource).await?;
            replacement(&state, &name, &StackResource { event, content })?
        }
        None => removal::<StackResource>(&state, &name),
    };
    api.command(command).await
}

/// Fails if another stack has the resource of this event. Deleting either stack would take it from the other.
fn check_owner(state: &ClusterState, stack: &Stack, event: &StackEvent) -> Result<(), Rejection> {
    let (type_name, id) = (&event.resource_type, &event.physical_id);
    let is_taken = state
        .documents_of(DocumentKind::StackResource)
        .filter(|(name, text)| !name.starts_with(&stack.uuid) && text.contains(type_name))
        .filter_map(|(_, text)| serde_json::from_str::<StackResource>(text).ok())
        .any(|other| other.event.resource_type == *type_name && other.event.physical_id == *id);
    if is_taken {
        return Err(Rejection::client(format!(
            "{id} already exists in another stack."
        )));
    }
    Ok(())
}

/// Stores a stack with new events, and removes what it no longer needs. `api` must be a transaction.
pub(super) async fn save(
    api: &Api,
    stack: &mut Stack,
    events: &[StackEvent],
) -> Result<(), ApiError> {
    let state = api.newest();
    let document_name = lookup::stored_as(&state, stack)?;
    let is_new_operation = find::<Stack>(&state, &document_name)?
        .is_none_or(|stored| stored.operation.id != stack.operation.id);
    let mut commands = Vec::new();

    // A long wait can report new causes for hours.
    if is_new_operation || stack.revision.is_multiple_of(100) {
        let kept = if is_new_operation {
            MAX_OLD_EVENTS
        } else {
            MAX_EVENTS
        };
        commands = removals::<StackEvent>(&state, stack, &|_| true);
        commands.truncate(commands.len().saturating_sub(kept));
    }
    stack.revision += 1;
    for (index, event) in events.iter().enumerate() {
        // Clients sort events by their time.
        let event = StackEvent {
            at: event.at.after(Duration::from_millis(index as u64)),
            ..event.clone()
        };
        let name = key(stack, &format!("{:010}-{index}", stack.revision));
        commands.push(replacement(&state, &name, &event)?);
    }

    if stack.status == Status::DeleteComplete {
        (stack.definition, stack.previous) = (None, None);
        stack.imports.clear();
        commands.extend(retirement(&state, stack)?);
    } else {
        commands.push(replacement(&state, &document_name, stack)?);
    }
    api.write_all(commands).await?;
    remove_unused_definitions(api, stack).await
}

pub(super) async fn remove_unused_definitions(api: &Api, stack: &Stack) -> Result<(), ApiError> {
    let state = api.newest();
    let change_sets = lookup::change_sets(&state, stack);
    let used = change_sets.iter().map(|change_set| &change_set.definition);
    let used = used.chain(&stack.definition).chain(&stack.previous);
    let used = BTreeSet::from_iter(used.map(|name| key(stack, name)));

    let unused = removals::<StoredDefinition>(&state, stack, &|name| !used.contains(name));
    api.write_all(unused).await.map(drop)
}

/// Frees the name of a deleted stack. Its events stay for a while, because clients follow them to the end.
fn retirement(state: &ClusterState, stack: &Stack) -> Result<Vec<Command>, ApiError> {
    let stored_as = |stack: &Stack| format!("{}/{}", stack.name, stack.uuid);
    let mut commands = vec![
        removal::<Stack>(state, &lookup::stored_as(state, stack)?),
        replacement(state, &stored_as(stack), stack)?,
    ];
    commands.extend(removals::<ChangeSet>(state, stack, &|_| true));

    let mut deleted = readable::<Stack>(state);
    deleted.retain(|other| other.status == Status::DeleteComplete);
    deleted.sort_by_key(|other| std::cmp::Reverse(other.changed_at));
    for old in deleted.iter().skip(MAX_DELETED_STACKS - 1) {
        commands.push(removal::<Stack>(state, &stored_as(old)));
        commands.extend(removals::<StackEvent>(state, old, &|_| true));
    }
    Ok(commands)
}

/// Returns the commands that remove a stack's selected documents of one type, in the order of their names.
pub(super) fn removals<T: Document>(
    state: &ClusterState,
    stack: &Stack,
    is_selected: &dyn Fn(&str) -> bool,
) -> Vec<Command> {
    let documents = state.documents_in(T::KIND, &stack.uuid);
    let selected = documents.filter(|(name, _)| is_selected(name));
    Vec::from_iter(selected.map(|(name, _)| removal::<T>(state, name)))
}
