//! Removes an agent and its resources from the host.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use nix::mount::{MntFlags, umount2};
use procfs::process::Process;

use super::AgentError;
use crate::config::{self, Config};
use crate::file::{failed, if_exists};
use crate::host::identity::lock;
use crate::host::name;
use crate::network::Network;
use crate::runtime::containerd::{Containerd, ManagedContainerd};
use crate::volumes::{EFS_MOUNTS, Volumes, remove_if_empty};

/// Returns the names of the persistent volumes and snapshots that removing the agent would delete.
#[must_use]
pub fn kept_volumes(config: &Config) -> Vec<String> {
    let volumes = Volumes::new(config.volumes_dir());
    let repositories = fs::read_dir(volumes.repositories())
        .into_iter()
        .flatten()
        .flatten();
    let snapshots = repositories.filter_map(|entry| {
        Some(format!(
            "snapshots of {}",
            entry.file_name().to_str()?.rsplit_once('-')?.0
        ))
    });
    volumes.kept().into_iter().chain(snapshots).collect()
}

/// Removes the agent's containers, images, network, managed containerd and data directory from the host. Succeeds if
/// there is nothing to remove.
///
/// # Errors
/// Fails if the agent is running or a resource cannot be removed.
pub async fn remove(config: &Config) -> Result<(), AgentError> {
    config.check()?;
    name::check(config)?;
    let network = Arc::new(Network::new(config)?);
    if config.data_dir.exists() {
        let _lock = lock(&config.data_dir)?;
        let own = (config.containerd == config::Containerd::Own)
            .then(|| ManagedContainerd::from_config(config));
        if let Some(own) = &own {
            // Only containerd knows which shims are still running.
            own.ensure().await?;
        }
        let runtime = Containerd::connect(config, Arc::clone(&network), None).await?;
        for task in runtime.freezer.paused_tasks() {
            runtime.freezer.kill(&task);
        }
        runtime.sweep().await.map_err(AgentError::Sweep)?;
        if let Some(own) = own {
            own.stop().await?;
        }
        runtime.remove_cgroups();
    }
    network.remove().await?;
    for directory in [config.run_dir(), config.data_dir.clone()] {
        remove_directory(&directory).map_err(failed("remove", &directory))?;
    }
    remove_if_empty(Path::new(EFS_MOUNTS));
    Ok(())
}

/// Removes a directory recursively. Mounts inside it are detached first, so their contents are not deleted.
fn remove_directory(directory: &Path) -> io::Result<()> {
    let mounts = Process::myself().and_then(|process| process.mountinfo());
    let mounts = mounts.map_err(io::Error::other)?;
    let points = mounts.0.iter().rev().map(|mount| &mount.mount_point);
    for point in points.filter(|point| point.starts_with(directory)) {
        umount2(point, MntFlags::MNT_DETACH)?;
    }
    if_exists(fs::remove_dir_all(directory)).map(drop)
}
