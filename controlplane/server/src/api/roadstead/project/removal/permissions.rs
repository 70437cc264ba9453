//! Checks that a user may delete a project's resources.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::id::ClusterName;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::project::{Project, Resource, ResourceKind as Kind};
use serde_json::json;

use super::super::inventory::{Inventory, delete_action};
use crate::api::Api;
use crate::clock;
use crate::effects::automation::authorize_with;
use crate::error::ApiError;
use crate::store::document;

/// A global operator can add resources to a delegated project that its cluster's operators cannot delete. The rest is still deleted.
pub(super) fn may_remain(project: &Project, kind: Kind) -> bool {
    project.is_delegated() && (Kind::Rule..=Kind::Secret).contains(&kind)
}

/// Checks every deletion before the first one runs. A preview's volumes are its own, and need no admin.
pub(super) fn authorize(
    api: &Api,
    inventory: &Inventory<'_>,
    resources: &BTreeSet<Resource>,
) -> Result<(), ApiError> {
    let guarded = resources
        .iter()
        .filter(|resource| resource.kind != Kind::Volume || inventory.project.preview_of.is_none());
    guarded
        .filter(|resource| !may_remain(inventory.project, resource.kind))
        .flat_map(|resource| inventory.deletions(resource))
        .try_for_each(|call| call.authorize(api))
}

/// An expired preview is deleted with its author's permissions, so they must be enough from the start.
pub(in crate::api) fn authorize_expiry(
    api: &Api,
    cluster: &ClusterName,
    project: &Project,
) -> Result<(), ApiError> {
    let inventory = Inventory {
        state: &api.newest(),
        cluster,
        project,
    };
    authorize(api, &inventory, &inventory.resources())?;
    // The other resources do not exist yet.
    authorize_kinds(api, cluster, project)
}

/// Checks that the caller may delete the project, and every resource of its kinds.
fn authorize_kinds(api: &Api, cluster: &ClusterName, project: &Project) -> Result<(), ApiError> {
    let kinds = BTreeSet::from_iter(
        project
            .resources
            .iter()
            .map(|resource| resource.kind)
            .chain([Kind::Service, Kind::Files]),
    );
    let actions = kinds
        .into_iter()
        .filter(|kind| *kind != Kind::Volume && !may_remain(project, *kind))
        .map(delete_action);
    let request = json!({"cluster": cluster.as_str()});
    actions
        .chain(["roadstead:DeleteProject"])
        .try_for_each(|action| api.require(action, &request))
}

/// Fails if the author of a preview may not delete it any more.
pub(in crate::api) fn authorize_author(
    api: &Api,
    state: &ClusterState,
    key: &str,
) -> Result<(), String> {
    authorize_with(
        state,
        &Automation::PreviewExpiry(key.to_owned()),
        &|author| {
            let api = api.for_author(author);
            let project = document::find::<Project>(state, key)?;
            let Some(((cluster, _), project)) = key.split_once(':').zip(project) else {
                return Ok(());
            };
            // Finding the resources reads all tasks and secrets, so it waits until the preview is due.
            let is_due = project
                .expires_at_ms
                .is_some_and(|at| at <= clock::now_for_expiry().0);
            let check = if is_due {
                authorize_expiry
            } else {
                authorize_kinds
            };
            check(&api, &ClusterName::new(cluster), &project)
        },
    )
}
