//! Removes an agent and its resources from the host.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use nix::mount::{MntFlags, umount2};
use procfs::process::{MountInfo, Process};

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
    for point in mounts_inside(&mounts.0, directory)? {
        umount2(&point, MntFlags::MNT_DETACH)?;
    }
    if_exists(fs::remove_dir_all(directory)).map(drop)
}

/// Returns the mount points that a removal of `directory` would enter, newest first.
fn mounts_inside(mounts: &[MountInfo], directory: &Path) -> io::Result<Vec<PathBuf>> {
    // The kernel lists resolved paths. A removal follows links on the way to the directory, but only unlinks one at the end.
    let directory = if_exists(fs::canonicalize(directory))?.filter(|_| !directory.is_symlink());
    let points = mounts.iter().rev().map(|mount| {
        // `procfs` keeps the kernel's escapes. The backslash must be last, or its result would be unescaped again.
        let point = mount.mount_point.to_string_lossy();
        let point = point.replace(r"\040", " ").replace(r"\011", "\t");
        PathBuf::from(point.replace(r"\012", "\n").replace(r"\134", r"\"))
    });
    let is_inside = |point: &PathBuf| directory.iter().any(|own| point.starts_with(own));
    Ok(points.filter(is_inside).collect())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn mounts_are_found_under_escaped_names_and_through_links() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        symlink(&root, root.join("link")).unwrap();

        for (name, escaped) in [
            ("my data", r"my\040data"),
            ("a\tb\nc", r"a\011b\012c"),
            (r"a\040b", r"a\134040b"),
        ] {
            let directory = root.join(name);
            fs::create_dir(&directory).unwrap();
            let mounts = ["/volume", "/volume/inner", "-other/volume"].map(|end| {
                let point = format!("{}/{escaped}{end}", root.display());
                MountInfo::from_line(&format!("2 1 0:1 / {point} rw - tmpfs tmpfs rw")).unwrap()
            });
            let expected = ["volume/inner", "volume"].map(|end| directory.join(end));

            assert_eq!(mounts_inside(&mounts, &directory).unwrap(), expected);
            let through_link = root.join("link").join(name);
            assert_eq!(mounts_inside(&mounts, &through_link).unwrap(), expected);
            for untouched in ["link", "missing"] {
                let points = mounts_inside(&mounts, &root.join(untouched)).unwrap();
                assert!(points.is_empty(), "{points:?}");
            }
        }
    }
}
