//! Finds stacks and change sets as requests name them. Handlers and permission checks must agree on this.

use roadstead_core::state::document::stack::{ChangeSet, Stack};
use roadstead_core::state::document::{self, DocumentKind};
use roadstead_core::{ClusterState, Rejection};

/// Finds a stack by its name in the client's region, or by its ID in any region. Only an ID finds a deleted one.
///
/// # Errors
/// Fails if the stack is unreadable.
pub fn stack(state: &ClusterState, name_or_id: &str) -> Result<Option<Stack>, Rejection> {
    match Vec::from_iter(name_or_id.split('/'))[..] {
        [name] => {
            let stacks = named(state, name)?
                .into_iter()
                .filter(|stack| is_visible(state, stack));
            Ok(stacks.max_by_key(|stack| stack.region == state.identity.region))
        }
        [_, name, uuid] => match named(state, name)?
            .into_iter()
            .find(|stack| stack.uuid == uuid)
        {
            None => document::find(state, &format!("{name}/{uuid}")),
            live => Ok(live),
        },
        _ => Ok(None),
    }
}

/// Returns the stacks of this name in all regions, without the deleted ones.
fn named(state: &ClusterState, name: &str) -> Result<Vec<Stack>, Rejection> {
    let regional = state
        .documents_in(DocumentKind::Stack, name)
        .map(|(key, _)| key);

    let mut stacks = Vec::new();
    for key in regional.chain([name]) {
        stacks.extend(document::find::<Stack>(state, key)?.filter(|stack| stack.name == name));
    }
    Ok(stacks)
}

/// Returns whether the client sees a stack. A control plane with a fixed region shows all stacks, because no client can choose another.
#[must_use]
pub fn is_visible(state: &ClusterState, stack: &Stack) -> bool {
    !state.identity.any_region || stack.region == state.identity.region
}

/// Returns the name of the document of a stack that is not deleted. It includes the region only if the plain name was taken.
///
/// # Errors
/// Fails if a stack of this name is unreadable.
pub fn stored_as(state: &ClusterState, stack: &Stack) -> Result<String, Rejection> {
    let regional = format!("{}:{}", stack.name, stack.region);
    let is_plain = match document::find::<Stack>(state, &stack.name)? {
        Some(stored) => stored.uuid == stack.uuid,
        None => !document::is_stored::<Stack>(state, &regional),
    };
    Ok(if is_plain {
        stack.name.clone()
    } else {
        regional
    })
}

/// Returns the name of a document that belongs to a stack.
#[must_use]
pub fn key(stack: &Stack, name: &str) -> String {
    format!("{}:{name}", stack.uuid)
}

/// Returns the ID of a change set. It contains the name of the stack, so that it needs no search.
#[must_use]
pub fn change_set_id(stack: &Stack, name: &str, uuid: &str) -> String {
    let (prefix, _) = stack
        .id
        .split_once(":stack/")
        .expect("a stack's ID is an ARN");
    format!("{prefix}:changeSet/{name}/{}.{uuid}", stack.name)
}

/// Returns the stack that a request is about, and the name of its change set. The ID of a change set overrides `stack_name`.
#[must_use]
pub fn resolve<'a>(stack_name: &'a str, change_set: &'a str) -> (&'a str, &'a str) {
    match Vec::from_iter(change_set.split('/'))[..] {
        [_, name, end] => (end.split('.').next().unwrap_or(end), name),
        _ => (stack_name, change_set),
    }
}

/// Returns the readable change sets of a stack.
pub fn change_sets(state: &ClusterState, stack: &Stack) -> Vec<ChangeSet> {
    let documents = state.documents_in(DocumentKind::ChangeSet, &stack.uuid);
    documents
        .filter_map(|(_, text)| serde_json::from_str(text).ok())
        .collect()
}
