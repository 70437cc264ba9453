//! The objects that the state stores as JSON text, one module for each kind.
//!
//! `ClusterState::apply` does not parse a document: it only checks that the writer saw the current text. These types are a disk
//! format. Add fields with defaults, never rename one, and add an example to `tests/documents` for every change.

pub mod account_setting;
pub mod acme;
pub mod alarm;
pub mod backup_schedule;
pub mod capacity_provider;
pub mod cloud_map;
pub mod code_deploy;
pub mod compute;
pub mod console_session;
pub mod drill;
mod due;
pub mod ec2_join;
pub mod event_rule;
pub mod file_system;
pub mod host_group;
pub mod host_patch;
pub mod identity_provider;
mod kind;
pub mod kms;
pub mod login_provider;
pub mod logs;
pub mod managed_policy;
pub mod monitoring;
pub mod notification;
pub mod project;
pub mod repository;
pub mod role_failure;
pub mod scalable_target;
pub mod scaling_policy;
pub mod scheduled_action;
pub mod security_group;
pub mod sns;
pub mod stack;
pub mod user;
pub mod vpc;
pub mod waf;
pub mod zone;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::advice::RUN_DOCTOR;
use crate::state::tag::TagPairs;
use crate::{ClusterState, Command, Rejection};
pub use due::DueTimes;
pub use kind::{DocumentId, DocumentKind};

/// A tag in the form that every AWS service except ECS uses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Tag {
    pub key: String,
    pub value: String,
}

/// A type that is stored as a document.
pub trait Document: Serialize + DeserializeOwned {
    const KIND: DocumentKind;
}

/// Looks up a document by name.
pub fn find<T: Document>(state: &ClusterState, name: &str) -> Result<Option<T>, Rejection> {
    let text = state.documents.get(&id::<T>(name));
    text.map(|text| read(name, text)).transpose()
}

/// Returns whether a document with this name exists.
pub fn is_stored<T: Document>(state: &ClusterState, name: &str) -> bool {
    state.documents.contains_key(&id::<T>(name))
}

/// Returns a command that writes a document, provided it has not changed since `state`.
pub fn replacement<T: Document>(
    state: &ClusterState,
    name: &str,
    after: &T,
) -> Result<Command, Rejection> {
    let id = id::<T>(name);
    let before = state.documents.get(&id).map(ToString::to_string);
    let after = Some(serde_json::to_string(after).map_err(|error| unreadable(name, &error))?);
    Ok(Command::ChangeDocument { id, before, after })
}

/// Returns a command that deletes a document, provided it has not changed since `state`.
pub fn removal<T: Document>(state: &ClusterState, name: &str) -> Command {
    let id = id::<T>(name);
    let before = state.documents.get(&id).map(ToString::to_string);
    Command::ChangeDocument {
        id,
        before,
        after: None,
    }
}

/// Returns the name of every document of a kind, with `None` if the document is unreadable.
pub fn each<T: Document>(state: &ClusterState) -> impl Iterator<Item = (&str, Option<T>)> {
    let documents = state.documents_of(T::KIND);
    documents.map(|(name, text)| (name, serde_json::from_str(text).ok()))
}

fn id<T: Document>(name: &str) -> DocumentId {
    DocumentId::new(T::KIND, name)
}

fn read<T: Document>(name: &str, text: &str) -> Result<T, Rejection> {
    serde_json::from_str(text).map_err(|error| unreadable(name, &error))
}

/// Builds the error for an unreadable document, which a newer version may have written.
fn unreadable(name: &str, error: &serde_json::Error) -> Rejection {
    Rejection::client(format!("{name} cannot be read: {error}. {RUN_DOCTOR}"))
}

/// Returns the readable documents of a kind, ordered by name. `health::unreadable` reports the others.
///
/// Use [`each`] or [`find`] wherever a missing document would allow more than the stored one.
pub fn readable<T: Document>(state: &ClusterState) -> Vec<T> {
    each::<T>(state)
        .filter_map(|(_, document)| document)
        .collect()
}
