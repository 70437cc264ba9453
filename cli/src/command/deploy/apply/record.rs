//! The control plane's record of a project, which lists the resources for `ctl down` to delete.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    self, GetProjectRequest, GetProjectResponse, PutProjectRequest, projects_rpc,
};
use roadstead_compose::project::record::Record;

pub(super) async fn get(connection: &Connection, name: &str) -> Result<GetProjectResponse, Error> {
    let request = GetProjectRequest {
        cluster: connection.cluster.clone(),
        name: Some(name.to_owned()),
    };
    connection.call(projects_rpc::GetProject, &request).await
}

/// Returns whether an operation is missing from an older server, or from a policy that was written for one.
pub(super) fn is_unavailable(error: &Error) -> bool {
    error.is_denial()
        || matches!(error, Error::Rejected { exception, .. } if exception == "Unimplemented")
}

/// Like [`unless_unavailable`], where continuing without the result can do harm. Policies of earlier releases must keep working.
pub(super) fn or_warn<T: Default>(result: Result<T, Error>, consequence: &str) -> Result<T, Error> {
    if let Some(error) = result.as_ref().err().filter(|error| is_unavailable(error)) {
        eprintln!(
            "warning: {consequence}: {}",
            terminal::line(&error.to_string())
        );
    }
    unless_unavailable(result)
}

/// Use this only where an empty result is the safe assumption.
pub(super) fn unless_unavailable<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    result.or_else(|error| {
        if is_unavailable(&error) {
            Ok(T::default())
        } else {
            Err(error)
        }
    })
}

pub(super) fn random_hex() -> Result<String, Error> {
    let random = ring::rand::generate(&ring::rand::SystemRandom::new())
        .map_err(|_| Error::InvalidInput("cannot get random bytes".to_owned()))?;
    Ok(format!("{:032x}", u128::from_le_bytes(random.expose())))
}

pub(super) async fn fetch(connection: &Connection, name: Option<String>) -> Result<Record, Error> {
    let Some(name) = name else {
        return Ok(Record::default());
    };
    let response = unless_unavailable(get(connection, &name).await)?;
    let mut project = console::Project {
        name: Some(name),
        delegated: response.delegated,
        ..response.project.clone().unwrap_or_default()
    };
    if project.salt.is_none() {
        project.salt = Some(random_hex()?);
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
