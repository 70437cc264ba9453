//! The control plane's record of a project, which lists the resources for `ctl down` to delete.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    self, GetProjectRequest, GetProjectResponse, ListProjectsRequest, ListProjectsResponse,
    PutProjectRequest, projects_rpc,
};
use roadstead_compose::project::record::Record;

pub(super) async fn get(connection: &Connection, name: &str) -> Result<GetProjectResponse, Error> {
    let request = GetProjectRequest {
        cluster: connection.cluster.clone(),
        name: Some(name.to_owned()),
    };
    connection.call(projects_rpc::GetProject, &request).await
}

pub(super) async fn list(connection: &Connection) -> Result<ListProjectsResponse, Error> {
    let request = ListProjectsRequest {
        cluster: connection.cluster.clone(),
    };
    connection.call(projects_rpc::ListProjects, &request).await
}

/// Like [`unless_denied`], and warns about the consequence.
pub(super) fn or_warn<T: Default>(result: Result<T, Error>, consequence: &str) -> Result<T, Error> {
    if let Some(error) = result.as_ref().err().filter(|error| error.is_denial()) {
        eprintln!(
            "warning: {consequence}: {}",
            terminal::line(&error.to_string())
        );
    }
    unless_denied(result)
}

/// Treats a denial as an empty result. Use this only for an optional permission, where an empty result is the safe assumption.
pub(super) fn unless_denied<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    match result {
        Err(error) if error.is_denial() => Ok(T::default()),
        result => result,
    }
}

pub(super) fn random_hex() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub(super) async fn fetch(connection: &Connection, name: Option<String>) -> Result<Record, Error> {
    let Some(name) = name else {
        return Ok(Record::default());
    };
    let response = get(connection, &name).await?;
    let mut project = console::Project {
        name: Some(name),
        delegated: response.delegated,
        ..response.project.clone().unwrap_or_default()
    };
    if project.salt.is_none() {
        project.salt = Some(random_hex());
    }
    Ok(Record {
        project,
        stored: response.project,
        secrets: response.secrets.into_iter().collect(),
    })
}

/// Returns the name of the cluster, if the project is delegated to it.
pub(super) fn delegate(record: &Record, connection: &Connection) -> Option<String> {
    let cluster = connection
        .cluster
        .as_deref()
        .map_or("default", roadstead_core::arn::short_name);
    record.project.delegated().then(|| cluster.to_owned())
}

/// Stores the repositories before their images are pushed, so that `ctl down` finds them even if no release follows.
pub(super) async fn save_repositories(
    record: &Record,
    connection: &Connection,
) -> Result<(), Error> {
    let stored = get(connection, record.project.name()).await?.project;
    let mut project = stored.unwrap_or_else(|| record.project.clone());
    project.resources = record
        .project
        .resources
        .iter()
        .filter(|resource| resource.kind() == "repository")
        .cloned()
        .collect();
    let request = PutProjectRequest {
        cluster: connection.cluster.clone(),
        project: Some(project),
        released: Vec::new(),
    };
    connection
        .call(projects_rpc::PutProject, &request)
        .await
        .map(drop)
}
