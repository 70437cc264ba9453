//! Projects, for `ctl up`, `ctl ps` and `ctl down`.

mod call;
mod configuration;
mod delegation;
mod deployed;
mod environment;
mod inventory;
mod protocol;
pub(crate) mod release;
pub(crate) mod removal;
pub(in crate::api) mod sealed;
mod status;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::delegation::{in_tags, repositories, retag};
use roadstead_core::id::SecretName;
use roadstead_core::id::{ClusterName, VolumeId};
use roadstead_core::release::variables;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::project::{self, Project, Resource, ResourceKind};
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::task_definition::ContainerDefinition;
use roadstead_core::volumes::writers;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;

use crate::api::Api;
use crate::api::aws::ecs::container_instance;
use crate::api::table::operations;
use crate::blocking::blocking;
use crate::convert::{given, mirror, name};
use crate::error::ApiError;
use crate::store::document;
use configuration::require;
use release::stored_record;

operations! {
    [grpc(console::projects_rpc), console] {
        GetProject: get, read(InCluster(Viewer)).on(&[on::clusters]);
        ListProjects: list, read(InCluster(Viewer)).on(&[on::clusters]);
        ListVariables: configuration::list_variables, same_as("roadstead:GetProject");
    }
    [grpc(console::projects_rpc)] {
        PutProject: put, write(InCluster(Operator)).on(&[on::clusters]);
        DeleteProject: removal::delete, write(InCluster(Operator)).on(&[on::clusters]);
        GetConfiguration: configuration::get, read(Anyone);
        ListUsableHosts: container_instance::list_usable, same_as("ecs:ListContainerInstances");
        SwitchProtocol: protocol::switch, write(Owner(Operator)).owned_by(on::owner::switched_group);
    }
}

const MAX_NAME_BYTES: usize = 256;

async fn put(
    api: &Api,
    request: wire::PutProjectRequest,
) -> Result<wire::PutProjectResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let mut update: Project = mirror::to_stored(&request.project, "project")?;
    let released: BTreeSet<Resource> = mirror::to_stored(&request.released, "released")?;
    if !(1..=MAX_NAME_BYTES).contains(&update.name.len()) {
        return Err(Rejection::invalid("A project's name must have 1 to 256 bytes.").into());
    }
    let (state, key) = (api.read().await?, project::key(&cluster, &update.name));
    let stored = document::find(&state, &key)?;
    delegation::check_host_folder(&cluster, &update)?;
    environment::settle(api, &state, stored.as_ref(), &mut update)?;
    let changes_delegation =
        delegation::settle(api, &state, &cluster, stored.as_ref(), &mut update)?;
    let state = document::change(api, &key, |state, stored: Option<Project>| {
        state.active_cluster(&cluster)?;
        check_preview(state, &cluster, stored.as_ref(), &update)?;
        check_name_is_free(state, &cluster, &update.name)?;
        if stored.is_none() {
            state.check_project_limit(update.preview_of.is_some())?;
        }
        // An admin may run `ctl down` later, so the caller can add only resources that it could delete itself.
        let inventory = inventory::Inventory {
            state,
            cluster: &cluster,
            project: &update,
        };
        let mut project = update.clone();
        project.resources.retain(|resource| {
            inventory
                .deletions(resource)
                .iter()
                .all(|call| call.authorize(api).is_ok())
        });
        // Keep the groups of writers that earlier files have declared.
        project.known_writers = stored_record(state, &cluster, &update.name)?.known_writers;
        // The folder never changes, because it holds the project's data.
        project.host_folder = stored
            .as_ref()
            .and_then(|stored| stored.host_folder.clone())
            .or(project.host_folder);
        project
            .resources
            .extend(stored.into_iter().flat_map(|stored| stored.resources));
        project
            .resources
            .retain(|resource| !released.contains(resource));
        if project.expires_at_ms.is_some() {
            removal::authorize_expiry(api, &cluster, &project)?;
        }
        Ok(Some(project))
    })
    .await?;
    removal::cancel(api, ProjectId::new(&cluster, &update.name)).await?;
    if changes_delegation && let Some(project) = document::find(&state, &key)? {
        api.write_all(retag(&state, &cluster, &project)?).await?;
    }
    Ok(wire::PutProjectResponse {})
}

/// Task definitions, secrets and repositories belong to no cluster, so two projects with one name would share them.
fn check_name_is_free(
    state: &ClusterState,
    cluster: &ClusterName,
    name: &str,
) -> Result<(), Rejection> {
    // A stored project has passed this search.
    let is_new = !document::is_stored::<Project>(state, &project::key(cluster, name));
    let slug = project::slug(name);
    let project = state
        .documents_of(DocumentKind::Project)
        .take_while(|_| is_new)
        .filter_map(|(key, _)| key.split_once(':'))
        .find(|(_, other)| project::has_slug(other, &slug))
        .map(|(cluster, other)| format!("project {cluster}:{other}"));
    let repository = repositories(state, name)
        .into_iter()
        .find_map(|repository| {
            let owner = in_tags(&repository.tags).filter(|owner| owner != cluster)?;
            Some(format!("repository {} of cluster {owner}", repository.name))
        });
    match project.or(repository) {
        Some(other) => Err(Rejection::invalid(format!(
            "The {other} already uses this name. Choose another with --project."
        ))),
        None => Ok(()),
    }
}

/// A preview's volumes are deleted without an admin, so a preview must not take over anything that exists.
fn check_preview(
    state: &ClusterState,
    cluster: &ClusterName,
    stored: Option<&Project>,
    update: &Project,
) -> Result<(), Rejection> {
    let name = &update.name;
    let exists = stored.is_some() || project::services(state, cluster, name).next().is_some();
    if exists && stored.and_then(|stored| stored.preview_of.as_ref()) != update.preview_of.as_ref()
    {
        return Err(Rejection::invalid(format!(
            "A project and a preview cannot both be named {name}. Choose another name."
        )));
    }
    if exists && stored.is_none() && update.environment_of.is_some() {
        return Err(Rejection::invalid(format!(
            "A project and an environment cannot both be named {name}. Choose another name."
        )));
    }
    if update.preview_of.is_none() {
        return update.expires_at_ms.map_or(Ok(()), |_| {
            Err(Rejection::invalid("Only a preview can expire."))
        });
    }
    let is_new = |resource: &&Resource| {
        resource.kind == ResourceKind::Volume
            && stored.is_none_or(|stored| !stored.resources.contains(resource))
    };
    for Resource { name: volume, .. } in update.resources.iter().filter(is_new) {
        if !volume.starts_with(&format!("{name}_"))
            || state.volumes.contains_key(&VolumeId::new(cluster, volume))
        {
            return Err(Rejection::invalid(format!(
                "Volume {volume} does not belong to the preview {name}. Choose another name."
            )));
        }
    }
    Ok(())
}

async fn get(
    api: &Api,
    request: wire::GetProjectRequest,
) -> Result<wire::GetProjectResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let name = given(request.name.as_deref(), "name")?;
    let state = api.read().await?;
    let mut stored: Option<Project> = document::find(&state, &project::key(&cluster, name))?;
    if let Some(project) = &mut stored
        && require(api, "roadstead:PutProject", &cluster).is_err()
    {
        project.salt = None;
    }
    if let Some(project) = &mut stored {
        project.known_writers = writers::known(&state, &cluster, project);
    }
    let traffic = super::problems::traffic(api).await;
    let mut prefixes = vec![project::variables_prefix(name), project::files_prefix(name)];
    let delegated = delegation::current(api, &state, &cluster, name, stored.as_ref());
    // The cluster's operators cannot look up these secrets, and `ctl up` must not replace one with a local file.
    prefixes.extend(delegated.map(|_| project::compose_prefix(name)));
    let services = project::services(&state, &cluster, name).filter(|_| delegated.is_some());
    let definitions =
        services.filter_map(|service| state.task_definitions.get(&service.spec.task_definition));
    let containers = definitions.flat_map(|definition| &definition.content.containers);
    let used = BTreeSet::from_iter(containers.flat_map(ContainerDefinition::secret_references));
    let variables = variables::secrets(&state, &ProjectId::new(&cluster, name));
    let named = used
        .iter()
        .filter_map(|name| Some(&state.secrets.get(&SecretName::new(name))?.name));
    let secrets = BTreeSet::from_iter(
        prefixes
            .iter()
            .flat_map(|prefix| state.secrets_under(prefix))
            .chain(named),
    );
    let secrets = secrets.into_iter().filter(|secret| {
        let variable = secret.as_str().strip_prefix(&prefixes[0]);
        state.secrets[*secret].delete_at.is_none()
            && variable.is_none_or(|variable| variables.contains_key(variable))
    });
    Ok(wire::GetProjectResponse {
        secrets: secrets.map(ToString::to_string).collect(),
        workloads: status::workloads(&state, &cluster, name, stored.as_ref(), &traffic),
        project: mirror::to_proto(&stored)?,
        delegated,
    })
}

async fn list(
    api: &Api,
    request: wire::ListProjectsRequest,
) -> Result<wire::ListProjectsResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let traffic = super::problems::traffic(api).await;

    blocking(move || {
        let projects = listed_projects(&state, &cluster);
        Ok(wire::ListProjectsResponse {
            summaries: status::summaries(&state, &cluster, &projects, &traffic),
            projects: mirror::to_proto(&projects)?,
        })
    })
    .await
}

/// Returns a cluster's projects by name, without their resources.
fn listed_projects(state: &ClusterState, cluster: &ClusterName) -> Vec<Project> {
    // Version 0.2.0 only tagged the services.
    let tagged = state
        .active_services()
        .filter(|service| service.id.cluster == *cluster)
        .filter_map(|service| project::owner(service))
        .map(|name| Project {
            name: name.to_owned(),
            ..Project::default()
        });
    let recorded = state
        .documents_in(DocumentKind::Project, cluster.as_str())
        .filter_map(|(_, text)| serde_json::from_str(text).ok());
    let summaries = tagged.chain(recorded).map(|project: Project| {
        let summary = Project {
            name: project.name.clone(),
            preview_of: project.preview_of,
            environment_of: project.environment_of,
            protected: project.protected,
            expires_at_ms: project.expires_at_ms,
            site: project.site,
            ..Project::default()
        };
        (project.name, summary)
    });
    Vec::from_iter(BTreeMap::from_iter(summaries).into_values())
}
