//! Objects of AWS's API that the state keeps as documents: read, and changed only from what was read.

pub(super) mod tags;

use std::sync::Arc;

use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::status::Refusal;
use crate::api::{Api, MOST_DECISIONS};

/// What is kept as a document.
pub(crate) trait Document: Serialize + DeserializeOwned {
    const KIND: DocumentKind;
}

/// Returns the document of this name.
pub(crate) fn find<T: Document>(state: &ClusterState, name: &str) -> Result<Option<T>, Rejection> {
    let text = state.documents.get(&id::<T>(name));
    text.map(|text| read(name, text)).transpose()
}

/// Returns whether there is a document of this name.
pub(super) fn is_there<T: Document>(state: &ClusterState, name: &str) -> bool {
    state.documents.contains_key(&id::<T>(name))
}

/// Returns all documents of this kind, by their names.
pub(crate) fn all<T: Document>(state: &ClusterState) -> Result<Vec<T>, Rejection> {
    let documents = state.documents_of(T::KIND);
    documents.map(|(name, text)| read(name, text)).collect()
}

/// Writes what is decided on the document of this name, which may not be there; `None` deletes it. It is decided again when somebody
/// else was faster.
pub(crate) async fn change<T: Document>(
    api: &Api,
    name: &str,
    decide: impl Fn(&ClusterState, Option<T>) -> Result<Option<T>, Refusal>,
) -> Result<Arc<ClusterState>, Refusal> {
    for _ in 0..MOST_DECISIONS {
        let state = api.read().await?;
        let id = id::<T>(name);
        let before = state.documents.get(&id).map(ToString::to_string);
        let known = before.as_ref().map(|text| read(name, text)).transpose()?;
        let after = decide(&state, known)?;
        let after = after.map(|after| serde_json::to_string(&after));
        let after = after.transpose().map_err(|error| unfit(name, &error))?;
        match api
            .node
            .write(Command::ChangeDocument { id, before, after })
            .await?
        {
            Err(rejection) if rejection.exception == Exception::Stale => {}
            Err(rejection) => return Err(rejection.into()),
            Ok(()) => return Ok(api.newest()),
        }
    }
    let message = "it is changed again and again meanwhile; try again";
    Err(Rejection::new(Exception::Stale, message).into())
}

/// Returns the command that puts a document in the place of the one that this state has.
pub(crate) fn replacement<T: Document>(
    state: &ClusterState,
    name: &str,
    after: &T,
) -> Result<Command, Rejection> {
    let id = id::<T>(name);
    let before = state.documents.get(&id).map(ToString::to_string);
    let after = Some(serde_json::to_string(after).map_err(|error| unfit(name, &error))?);
    Ok(Command::ChangeDocument { id, before, after })
}

/// Returns the command that deletes the document that this state has.
pub(crate) fn removal<T: Document>(state: &ClusterState, name: &str) -> Command {
    let id = id::<T>(name);
    let before = state.documents.get(&id).map(ToString::to_string);
    Command::ChangeDocument {
        id,
        before,
        after: None,
    }
}

fn id<T: Document>(name: &str) -> DocumentId {
    DocumentId {
        kind: T::KIND,
        name: name.to_owned(),
    }
}

fn read<T: Document>(name: &str, text: &str) -> Result<T, Rejection> {
    serde_json::from_str(text).map_err(|error| unfit(name, &error))
}

/// A newer version may have written what this one does not understand.
fn unfit(name: &str, error: &serde_json::Error) -> Rejection {
    Rejection::client(format!("{name} cannot be read: {error}."))
}
