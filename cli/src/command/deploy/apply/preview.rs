//! Keeps a project's data and secrets out of its previews.

use std::path::{Path, PathBuf};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{GetProjectResponse, network_rpc};
use roadstead_client::proto::ecs::{ContainerInstance, TaskDefinition};
use roadstead_compose::convert::{self, Context};
use roadstead_core::state::task_definition::may_hold_data;
use serde_json::Value;

use super::record::{self, unless_denied};
use super::{colocation, deployed};
use crate::command::hosts::cluster;
use crate::views::arn::last_part;

/// The files on this machine to which the project of a preview writes.
#[derive(Debug, Default)]
pub(super) struct LiveFiles {
    pub(super) paths: Vec<PathBuf>,
    /// Whether the writable mounts of the preview's own file count too.
    pub(super) includes_own_mounts: bool,
}

/// Searches every cluster for the project, with the caller's permissions. The preview's cluster is first.
pub(super) async fn live_files(
    connection: &Connection,
    project: &str,
    folder: &Path,
) -> Result<LiveFiles, Error> {
    let arns = unless_denied(cluster::all_arns(connection).await)?;
    let mut may_be_hidden = arns.is_empty();
    let own = last_part(connection.cluster.as_deref().unwrap_or("default"));
    let others = arns.iter().map(|arn| last_part(arn));
    let mut live = LiveFiles::default();
    for cluster in std::iter::once(own).chain(others.filter(|other| *other != own)) {
        let connection = connection.to_cluster(Some(cluster.to_owned()));
        match Box::pin(add_from_cluster(&connection, project, folder, &mut live)).await {
            Ok(true) => return Ok(live),
            Ok(false) => {}
            Err(error) if error.is_denial() => may_be_hidden = true,
            Err(error) => return Err(error),
        }
    }
    if may_be_hidden && Box::pin(may_be_any_host(connection)).await? {
        eprintln!(
            "note: the project may run on this machine in a cluster that you cannot read, so the preview gets no files from writable bind mounts in any checkout"
        );
        live.includes_own_mounts = true;
    }
    Ok(live)
}

/// Returns whether the cluster has the project's record. At most one cluster has it.
async fn add_from_cluster(
    connection: &Connection,
    project: &str,
    folder: &Path,
    live: &mut LiveFiles,
) -> Result<bool, Error> {
    let response = record::get(connection, project).await?;
    if response.project.is_none() && response.workloads.is_empty() {
        return Ok(false);
    }
    let hosts = unless_denied(colocation::hosts_with_status(connection, None, None).await)?;
    if may_include_this_machine(&Vec::from_iter(
        hosts.iter().map(ContainerInstance::ec2_instance_id),
    )) {
        let record = record::fetch(connection, Some(project.to_owned())).await?;
        let definitions = Box::pin(deployed::definitions(connection, &record)).await?;
        live.paths.extend(written_host_paths(&definitions, folder));
        live.includes_own_mounts |= may_have_data_in(&response, folder);
    }
    Ok(response.project.is_some())
}

/// The task network lists the hosts of all clusters, and a viewer of any cluster can read it.
async fn may_be_any_host(connection: &Connection) -> Result<bool, Error> {
    let network = connection.get(network_rpc::DescribeNetwork).await;
    let hosts = unless_denied(network)?.hosts;
    let names = hosts.iter().filter_map(|host| host.host_name.as_deref());
    Ok(may_include_this_machine(&Vec::from_iter(names)))
}

/// A user who cannot list the hosts may still be on one.
fn may_include_this_machine(host_names: &[&str]) -> bool {
    let own_name = nix::unistd::gethostname().unwrap_or_default();
    host_names.is_empty() || host_names.iter().any(|name| own_name == *name)
}

/// A project of version 0.2.0 has services but no record, so its folder is unknown.
fn may_have_data_in(response: &GetProjectResponse, folder: &Path) -> bool {
    match &response.project {
        Some(project) => project.host_folder.as_deref().map(Path::new) == Some(folder),
        None => !response.workloads.is_empty(),
    }
}

/// Returns the host paths to which a project's tasks can write. The preview's file is not enough, because it may differ from the
/// project's.
fn written_host_paths(definitions: &[TaskDefinition], folder: &Path) -> Vec<PathBuf> {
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

/// Counts the file's own writable mounts as live, because a stopped project still has its data there.
pub(super) fn protect_data_folders(document: &Value, context: &mut Context) {
    let mut paths = convert::written_paths(document, context);
    paths.retain(|path| is_data(path, &context.folder));
    context.boundary.add_live(&paths);
}

fn is_data(path: &Path, folder: &Path) -> bool {
    path.starts_with(folder) || may_hold_data(&path.to_string_lossy())
}

#[cfg(test)]
mod tests;
