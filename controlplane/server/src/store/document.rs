//! Changes a stored document without losing a concurrent change.

use std::sync::Arc;

use roadstead_core::ClusterState;

use crate::error::{ApiError, already_exists, not_found};
use crate::store::Store;
pub(crate) use roadstead_core::state::document::{
    Document, find, is_stored, readable, removal, replacement,
};

/// Writes the document that `decide` makes of the current one; `None` deletes it. `decide` runs again if another write came first.
pub(crate) async fn change<T: Document>(
    store: &Store,
    name: &str,
    decide: impl Fn(&ClusterState, Option<T>) -> Result<Option<T>, ApiError> + Sync,
) -> Result<Arc<ClusterState>, ApiError> {
    change_with(store, name, &decide).await
}

type Decide<'a, T> = dyn Fn(&ClusterState, Option<T>) -> Result<Option<T>, ApiError> + Sync + 'a;

/// The body of [`change`], which is compiled once for each type of document and not for each caller.
async fn change_with<T: Document>(
    store: &Store,
    name: &str,
    decide: &Decide<'_, T>,
) -> Result<Arc<ClusterState>, ApiError> {
    let command = |state: &ClusterState| match decide(state, find(state, name)?)? {
        Some(after) => Ok(replacement(state, name, &after)?),
        None => Ok(removal::<T>(state, name)),
    };
    store.retry(&command).await
}

/// Changes a document if it exists.
pub(crate) async fn update<T: Document>(
    store: &Store,
    name: &str,
    edit: impl Fn(&mut T) + Sync,
) -> Result<(), ApiError> {
    change(store, name, |_, mut stored: Option<T>| {
        stored.iter_mut().for_each(&edit);
        Ok(stored)
    })
    .await
    .map(drop)
}

/// Stores a new document. Fails with AWS's error `code` if `name` is taken.
pub(crate) async fn create<T: Document + Clone + Sync>(
    store: &Store,
    name: &str,
    document: &T,
    code: &str,
    message: &str,
) -> Result<Arc<ClusterState>, ApiError> {
    let decide = |_: &ClusterState, stored: Option<T>| match stored {
        Some(_) => Err(already_exists(code, message)),
        None => Ok(Some(document.clone())),
    };
    change(store, name, decide).await
}

/// Deletes a document. Fails with AWS's error `code` if there is none.
pub(crate) async fn delete<T: Document>(
    store: &Store,
    name: &str,
    code: &str,
    message: &str,
) -> Result<(), ApiError> {
    let decide = |_: &ClusterState, stored: Option<T>| match stored {
        Some(_) => Ok(None),
        None => Err(not_found(code, message)),
    };
    change(store, name, decide).await.map(drop)
}
