//! Finds stacks and change sets as requests name them. Handlers and permission checks must agree on this.

use roadstead_core::state::document::stack::{ChangeSet, Stack};
use roadstead_core::state::document::{self, DocumentKind};
use roadstead_core::{ClusterState, Rejection};

/// Finds a stack by its name or its ID. Only an ID finds a deleted one.
///
/// # Errors
/// Fails if the stack is unreadable.
pub fn stack(state: &ClusterState, name_or_id: &str) -> Result<Option<Stack>, Rejection> {
    match Vec::from_iter(name_or_id.split('/'))[..] {
        [name] => document::find(state, name),
        [_, name, uuid] => {
            match document::find::<Stack>(state, name)?.filter(|stack| stack.uuid == uuid) {
                None => document::find(state, &format!("{name}/{uuid}")),
                live => Ok(live),
            }
        }
        _ => Ok(None),
    }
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
