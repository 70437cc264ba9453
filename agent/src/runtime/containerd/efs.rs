//! Mounts the EFS volumes of a container on the host, from where runc binds them into the container.
//!
//! The mount points are the only record of the mounts, so a restarted agent can unmount them.

mod directory;
mod helper;

use std::collections::BTreeSet;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;

use nix::mount::{MntFlags, MsFlags, umount2};
use roadstead_client::proto::ecs::FileSystemMount;
use roadstead_client::with_causes;
use tokio::time::timeout;
use tracing::warn;

use super::user::User;
use super::volume::apart;
use crate::file::failed;
use crate::runtime::{Cause, Launch, RuntimeError};
use crate::task::ContainerId;
use crate::volumes::{Source, mount_points};

const MOUNT_TIMEOUT: Duration = Duration::from_secs(60);
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) async fn mount_all(launch: &Launch, user: &User) -> Result<(), RuntimeError> {
    // A restarted container still has the mounts of its last run.
    unmount_all(&launch.id).await;
    let mut mounted = BTreeSet::new();
    for mount in &launch.volumes {
        if let Source::Efs {
            volume,
            point,
            local,
        } = &mount.source
            && mounted.insert(volume)
        {
            let attempt = Box::pin(mount_volume(launch, user, volume, point, local.as_deref()));
            let result = timeout(MOUNT_TIMEOUT, attempt).await.unwrap_or_else(|_| {
                let hint = "check that this host can reach the NFS server";
                Err(format!("timed out after {MOUNT_TIMEOUT:?}; {hint}").into())
            });
            result.map_err(|cause| RuntimeError::Mount {
                volume: volume.clone(),
                cause,
            })?;
        }
    }
    Ok(())
}

async fn mount_volume(
    launch: &Launch,
    user: &User,
    volume: &str,
    point: &Path,
    local: Option<&Path>,
) -> Result<(), Cause> {
    let mount = launch
        .task
        .file_systems
        .iter()
        .find(|mount| mount.volume() == volume)
        .cloned();
    let mount = mount.ok_or("the control plane did not send its location")?;
    check_access(&mount, user)?;
    create_private(point)?;
    let storage = if let Some(local) = local {
        directory::create_local(local)?;
        local.to_owned()
    } else {
        // A volume's name has no dot, so this cannot collide with one.
        let export = point.with_extension("export");
        create_private(&export)?;
        helper::run(&mount, &launch.container.definition, &export).await?;
        export
    };
    let target = point.to_owned();
    apart(point, move || {
        let root = directory::open(&storage, &mount)?;
        // Binding the descriptor leaves no time to replace the directory with a link.
        let source = format!("/proc/self/fd/{}", root.as_raw_fd());
        let none: Option<&str> = None;
        nix::mount::mount(Some(source.as_str()), &target, none, MsFlags::MS_BIND, none)
            .map_err(|errno| failed("bind", &target)(errno.into()))
    })
    .await?;
    Ok(())
}

fn create_private(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// EFS replaces a client's identity on the server. A bind mount cannot, so the container must already have the right one.
fn check_access(mount: &FileSystemMount, user: &User) -> Result<(), String> {
    const ALTERNATIVE: &str = "or add trusted-users to the setting efs-assume";
    if let Some(error) = &mount.error {
        return Err(error.clone());
    }
    if let (Some(uid), Some(&gid)) = (mount.uid, mount.gids.first()) {
        let has_other_group = uid != 0
            && user
                .additional_gids
                .iter()
                .any(|group| !mount.gids.contains(group));
        if (user.uid, user.gid) != (uid, gid) || has_other_group {
            return Err(format!(
                "the container's user or groups differ from the access point's; set its user to {uid}:{gid}, {ALTERNATIVE}"
            ));
        }
    }
    if mount.denies_root() && user.uid == 0 {
        return Err(format!(
            "the container runs as root; set its user, allow elasticfilesystem:ClientRootAccess, {ALTERNATIVE}"
        ));
    }
    Ok(())
}

/// Detaches a container's mounts, even if their server is down. It removes only empty directories.
pub(super) async fn unmount_all(container: &ContainerId) {
    let path = mount_points(container);
    if !path.exists() {
        return;
    }
    let directory = path.clone();
    let detached = apart(&path, move || {
        detach(&directory).map_err(failed("unmount", &directory))
    });
    match timeout(UNMOUNT_TIMEOUT, detached).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => warn!(error = with_causes(&error), "an EFS volume stays mounted"),
        Err(_) => warn!(%container, "unmounting EFS volumes continues in the background"),
    }
}

fn detach(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let point = entry?.path();
        // If a mount remains, removing its mount point fails.
        while umount2(&point, MntFlags::MNT_DETACH).is_ok() {}
        fs::remove_dir(&point)?;
    }
    fs::remove_dir(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_container_must_run_as_the_user_of_its_access_point() {
        let mount = FileSystemMount {
            uid: Some(7),
            gids: vec![8, 9],
            ..FileSystemMount::default()
        };
        let check = |uid, group| {
            check_access(
                &mount,
                &User {
                    uid,
                    gid: 8,
                    additional_gids: vec![group],
                },
            )
        };
        check(7, 9).unwrap();
        check(7, 10).unwrap_err();
        assert!(check(0, 9).unwrap_err().contains("set its user to 7:8"));
    }
}
