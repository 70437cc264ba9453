//! Gives each tmpfs the right mode.
//!
//! runc copies the mode of an existing mount point to the tmpfs. Before version 1.1.8 that overrides the `mode` option.
//! After a restart the mount point always exists, because runc created it with mode 0755. In both cases an empty directory
//! with the right mode is mounted first, so that runc copies that one. The mount point itself is not changed, because it
//! can be inside a host path.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use containerd_client::types::Mount;
use roadstead_client::proto::ecs::Tmpfs;

use super::volume;
use crate::file::{FileError, failed};

/// The kernel's default.
const DEFAULT_MODE: u32 = 0o1777;

/// An empty directory of the host that is mounted under a tmpfs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Underlay {
    pub(super) container_path: String,
    pub(super) source: PathBuf,
}

/// Creates the underlays that a container needs, in its `directory`. `restarted` is the container's root if it has run
/// before.
pub(super) async fn underlays(
    mounts: &[Tmpfs],
    directory: &Path,
    restarted: Option<&[Mount]>,
) -> Result<Vec<Underlay>, FileError> {
    let directory = directory.join("tmpfs");
    // Private, because an underlay can be writable by everyone.
    create(&directory, 0o700)?;
    let mut underlays = Vec::new();
    for (index, tmpfs) in mounts.iter().enumerate() {
        let container_path = tmpfs.container_path.clone().unwrap_or_default();
        let mode = match (requested_mode(tmpfs), restarted) {
            (Some(mode), _) => mode,
            (None, None) => continue,
            (None, Some(rootfs)) => {
                if volume::is_in_image(&container_path, &directory, rootfs).await? {
                    continue;
                }
                DEFAULT_MODE
            }
        };
        let source = directory.join(index.to_string());
        create(&source, mode)?;
        underlays.push(Underlay {
            container_path,
            source,
        });
    }
    Ok(underlays)
}

/// Returns the last `mode` option. The kernel rejects an invalid one when the tmpfs is mounted.
fn requested_mode(tmpfs: &Tmpfs) -> Option<u32> {
    let mut options = tmpfs.mount_options.iter().rev();
    let mode = options.find_map(|option| option.strip_prefix("mode="))?;
    u32::from_str_radix(mode, 8).ok()
}

fn create(directory: &Path, mode: u32) -> Result<(), FileError> {
    fs::create_dir_all(directory).map_err(failed("create", directory))?;
    fs::set_permissions(directory, fs::Permissions::from_mode(mode))
        .map_err(failed("set the mode of", directory))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn at_the_first_start_only_a_tmpfs_with_a_mode_needs_an_underlay() {
        let tmpfs = |path: &str, options: &[&str]| Tmpfs {
            container_path: Some(path.to_owned()),
            size: Some(1),
            mount_options: options.iter().map(|option| (*option).to_owned()).collect(),
        };
        let mounts = [
            tmpfs("/plain", &["exec"]),
            tmpfs("/cache", &["mode=700", "mode=1770"]),
        ];
        let directory = tempfile::tempdir().unwrap();
        let created = underlays(&mounts, directory.path(), None).await.unwrap();
        assert_eq!(created.len(), 1);
        assert_eq!(created[0].container_path, "/cache");
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o7777;
        assert_eq!(mode(&created[0].source), 0o1770);
        assert_eq!(mode(&directory.path().join("tmpfs")), 0o700);
    }
}
