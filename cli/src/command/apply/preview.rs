//! Keeps a project's data and secrets out of its previews.

use std::path::{Path, PathBuf};

use roadstead_client::proto::console::ListProjectsRequest;
use roadstead_client::proto::ecs::TaskDefinition;
use roadstead_core::state::task_definition::may_hold_data;
use serde_json::Value;

use super::compose::{self, Context};
use super::record::{Record, unless_unavailable};
use crate::connection::Connection;
use crate::error::Error;

/// Returns the host paths to which a project's tasks can write. The preview's file is not enough, because it may differ from the
/// project's.
pub(super) fn written_host_paths(definitions: &[TaskDefinition], folder: &Path) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for definition in definitions {
        let containers = definition.container_definitions.iter();
        let points = containers.flat_map(|container| &container.mount_points);
        for point in points.filter(|point| !point.read_only()) {
            let mut volumes = definition.volumes.iter();
            let Some(volume) = volumes.find(|volume| volume.name == point.source_volume) else {
                continue;
            };
            let host = volume
                .host
                .as_ref()
                .and_then(|host| host.source_path.as_ref());
            let docker = volume.docker_volume_configuration.as_ref();
            let device = docker.and_then(|docker| docker.driver_opts.get("device"));
            paths.extend(host.or(device).map(PathBuf::from));
        }
    }
    paths.retain(|path| path.is_absolute() && is_data(path, folder));
    paths
}

/// Also counts the file's own writable mounts as live, unless the project is known to use another folder. The project may be
/// stopped, or run in another cluster.
pub(super) fn protect_data_folders(document: &Value, context: &mut Context, project: &Record) {
    let host_folder = project.project.host_folder.as_deref();
    if host_folder.is_none_or(|folder| context.folder == Path::new(folder)) {
        let mut paths = compose::written_paths(document, context);
        paths.retain(|path| is_data(path, &context.folder));
        context.boundary.add_live(&paths);
    }
}

fn is_data(path: &Path, folder: &Path) -> bool {
    path.starts_with(folder) || may_hold_data(&path.to_string_lossy())
}

/// A variable that becomes a secret stays readable in the previews that are already deployed.
pub(super) async fn warn_about_plain_copies(
    connection: &Connection,
    project: &str,
) -> Result<(), Error> {
    let request = ListProjectsRequest {
        cluster: connection.cluster.clone(),
    };
    let response = connection
        .projects(async |mut projects| projects.list_projects(request.clone()).await)
        .await;
    let previews = Vec::from_iter(
        unless_unavailable(response)?
            .projects
            .into_iter()
            .filter(|other| other.preview_of() == project)
            .filter_map(|preview| preview.name),
    );
    if !previews.is_empty() {
        eprintln!(
            "warning: the task definitions of these previews may contain the value of a new secret: {}; deploy them again, and change the value",
            previews.join(", ")
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests;
