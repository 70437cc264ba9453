//! Deletes a project, on request or when a preview expires. Each pass deletes as much as it can, and the next one
//! continues.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roadstead_core::id::ClusterName;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::project::{self, Project, Resource, ResourceKind as Kind};
use roadstead_core::state::release::ReleaseChange;
use roadstead_core::volumes::secrets;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{DeleteProjectRequest, DeleteProjectResponse};
use roadstead_wire::Fault;
use serde_json::json;
use tracing::{info, warn};

use super::inventory::{Inventory, delete_action};
use crate::access::audit;
use crate::actions::trail::recording;
use crate::api::Api;
use crate::convert::{given, mirror, name};
use crate::effects::automation::authorize_with;
use crate::error::{ApiError, fault};
use crate::store::document;
use crate::{actions, clock};

const EXPIRY_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after an expired preview could not be deleted completely.
const RETRY_INTERVAL: Duration = Duration::from_mins(10);
/// Keeps one pass well within a client's timeout.
const MAX_CALLS_PER_PASS: usize = 200;

pub(super) async fn delete(
    api: &Api,
    request: DeleteProjectRequest,
) -> Result<DeleteProjectResponse, ApiError> {
    pass(api, &request, true).await
}

/// Deletes a project without waiting for its tasks to stop, so that it fits in one transaction. Returns the resources that remain.
pub(in crate::api) async fn delete_at_once(
    api: &Api,
    cluster: &ClusterName,
    name: String,
) -> Result<Vec<String>, ApiError> {
    let request = DeleteProjectRequest {
        cluster: Some(cluster.to_string()),
        name: Some(name),
        ..Default::default()
    };
    loop {
        let response = Box::pin(pass(api, &request, false)).await?;
        if response.done() {
            return Ok(response.kept);
        }
    }
}

async fn pass(
    api: &Api,
    request: &DeleteProjectRequest,
    waits_for_tasks: bool,
) -> Result<DeleteProjectResponse, ApiError> {
    let (cluster, name) = (
        &name::cluster(request.cluster.as_deref()),
        given(request.name.as_deref(), "name")?,
    );
    let key = project::key(cluster, name);
    let state = api.read().await?;
    let project = &document::find(&state, &key)?.unwrap_or_else(|| Project {
        name: name.to_owned(),
        ..Project::default()
    });
    let inventory = Inventory {
        state: &state,
        cluster,
        project,
    };
    let keeps_data = !request.volumes() && project.preview_of.is_none();
    let (mut kept, mut doomed): (BTreeSet<_>, _) = inventory
        .resources()
        .into_iter()
        .partition(|resource| keeps_data && resource.kind >= Kind::Secret);
    authorize(api, &inventory, &doomed)?;

    let mut response = DeleteProjectResponse {
        kept: kept
            .iter()
            .map(|resource| describe(resource, "`--volumes` deletes it"))
            .collect(),
        ..Default::default()
    };
    let is_denied = |resource: &Resource| {
        may_remain(project, resource.kind)
            && inventory
                .deletions(resource)
                .iter()
                .any(|call| call.authorize(api).is_err())
    };
    for resource in doomed.extract_if(.., is_denied) {
        response
            .kept
            .push(describe(&resource, "a global operator can delete it"));
        kept.insert(resource);
    }
    if request.dry_run() {
        response.deleted = mirror::to_proto(&doomed)?;
        return Ok(response);
    }
    if !state.releases_of(cluster, name).is_empty() {
        // A running release may have created more resources since they were listed, so the deletion starts in the next pass.
        let change = ReleaseChange::DeleteReleases {
            cluster: cluster.clone(),
            project: name.to_owned(),
        };
        api.command(Command::ChangeReleases {
            change,
            at: clock::now(),
        })
        .await?;
        return Ok(response);
    }
    let is_stopping = waits_for_tasks && inventory.is_stopping();
    let mut budget = MAX_CALLS_PER_PASS;
    // Secrets come last, because they are copied into the deleted volumes.
    let mut doomed = Vec::from_iter(doomed);
    doomed.sort_by_key(|resource| resource.kind == Kind::Secret);
    'resources: for resource in doomed
        .into_iter()
        .filter(|resource| resource.kind <= Kind::Task || !is_stopping)
    {
        let state = api.newest();
        let inventory = Inventory {
            state: &state,
            cluster,
            project,
        };
        if let Some(user) = inventory.other_user(&resource) {
            response
                .kept
                .push(describe(&resource, &format!("{user} uses it")));
            kept.insert(resource);
            continue;
        }

        if resource.kind == Kind::Secret {
            let copies = secrets::keep(&state, cluster, project, &resource.name, clock::now());
            let has_volume = kept.iter().any(|other| other.kind == Kind::Volume);
            if has_volume || api.node.check_formats(&copies).is_err() {
                response
                    .kept
                    .push(describe(&resource, "the data of a volume may need it"));
                kept.insert(resource);
                continue;
            }
            if !copies.is_empty() {
                api.write_all(copies).await?;
            }
        }

        for call in inventory.deletions(&resource) {
            let Some(left) = budget.checked_sub(1) else {
                return Ok(response);
            };
            match Box::pin(call.run(api)).await.map_err(Fault::from) {
                Ok(()) => budget = left,
                Err(error) if error.code == "ServiceUnavailable" || resource.kind <= Kind::Task => {
                    return Err(fault(&error.code, describe(&resource, &error.message)));
                }
                Err(error) => {
                    response.kept.push(describe(&resource, &error.message));
                    kept.insert(resource);
                    continue 'resources;
                }
            }
        }
        response.deleted.push(mirror::to_proto(&resource)?);
    }
    if !is_stopping {
        // Bind-mounted data stays on its hosts, so the next `ctl up` must choose the same hosts and folder.
        let remains = !kept.is_empty()
            || (keeps_data && (!project.hosts.is_empty() || project.host_folder.is_some()));
        let remainder = Project {
            resources: kept,
            completed_jobs: BTreeMap::new(),
            site: None,
            ..project.clone()
        };
        document::change(api, &key, |_, _| Ok(remains.then(|| remainder.clone()))).await?;
        response.done = Some(true);
    }
    Ok(response)
}

fn describe(resource: &Resource, reason: &str) -> String {
    match mirror::to_proto::<String>(&resource.kind) {
        Ok(kind) => format!("{kind} {}: {reason}", resource.name),
        Err(_) => format!("{}: {reason}", resource.name),
    }
}

/// A global operator can add resources to a delegated project that its cluster's operators cannot delete. The rest is still deleted.
fn may_remain(project: &Project, kind: Kind) -> bool {
    project.is_delegated() && (Kind::Rule..=Kind::Secret).contains(&kind)
}

/// Checks every deletion before the first one runs. A preview's volumes are its own, and need no admin.
fn authorize(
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
pub(super) fn authorize_expiry(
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
            let (api, project) = (
                api.for_author(author),
                document::find::<Project>(state, key)?,
            );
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

/// Deletes expired previews while this server leads.
pub(crate) async fn expire_previews(api: Api) {
    let (mut paused_until, mut authors) = (BTreeMap::new(), api.newest().authors.clone());
    loop {
        tokio::time::sleep(EXPIRY_INTERVAL).await;
        if api.services.leader_terms.current().is_err() {
            continue;
        }
        let (state, now) = (api.newest(), clock::now_for_expiry());
        paused_until.retain(|_, until| now < *until);
        if !authors.ptr_eq(&state.authors) {
            // A preview that was taken over need not wait.
            paused_until.clear();
            authors = state.authors.clone();
        }
        let mut expired = Vec::new();
        for (key, text) in state.documents_of(DocumentKind::Project) {
            if !paused_until.contains_key(key)
                && serde_json::from_str(text).is_ok_and(|project: Project| {
                    project.expires_at_ms.is_some_and(|at| at <= now.0)
                })
            {
                expired.push(key);
            }
        }
        for key in expired {
            if let Err(problem) = Box::pin(expire(&api, key)).await {
                warn!(
                    preview = key,
                    problem, "cannot delete an expired preview completely"
                );
                paused_until.insert(key.to_owned(), now.after(RETRY_INTERVAL));
            }
        }
    }
}

async fn expire(api: &Api, key: &str) -> Result<(), String> {
    let (cluster, name) = key.split_once(':').ok_or("its key names no cluster")?;
    let request = DeleteProjectRequest {
        cluster: Some(cluster.to_owned()),
        name: Some(name.to_owned()),
        ..Default::default()
    };
    let (state, automation) = (api.newest(), Automation::PreviewExpiry(key.to_owned()));
    let entry = api
        .services
        .audit
        .begin_for(&state, Some(&automation), "roadstead:DeleteProject");
    if let Err(reason) = authorize_author(api, &state, key) {
        entry.end(audit::DENIED);
        return Err(reason);
    }
    let api = state
        .authors
        .get(&automation)
        .map_or_else(|| api.clone(), |author| api.for_author(author));
    let deletion = recording(entry.changes(), delete(&api, request));
    let response = actions::by(format!("the expiry of preview {name}"), deletion)
        .await
        .map_err(Fault::from);
    match &response {
        // Most passes only wait for tasks to stop.
        Ok(_) if entry.changes().lock().is_empty() => entry.forget(),
        Ok(_) => entry.end(audit::DONE),
        Err(fault) => entry.end(&fault.code),
    }
    let response = response.map_err(|fault| fault.message)?;
    if !response.kept.is_empty() {
        return Err(response.kept.join("; "));
    }
    if response.done() {
        info!(cluster, preview = name, "deleted an expired preview");
    }
    Ok(())
}
