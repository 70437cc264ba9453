//! Creates volume directories. As in Docker, a new or empty volume is populated from the image's files at the mount
//! path. Owners and modes are preserved, so that a non-root database can write there.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::path::{Component, Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use containerd_client::types::Mount;
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, OFlag, OpenHow, RenameFlags, ResolveFlag, openat2, renameat2};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use tokio::time::timeout;

use super::snapshot::lower_directories;
use super::user::User;
use crate::file::{FileError, failed};
use crate::runtime::Launch;
use crate::thread;
use crate::volumes::Source;

/// The timeout for accessing a host path, which may be on an unreachable file server.
const HOST_PATH_TIMEOUT: Duration = Duration::from_secs(30);

/// The mode of a volume at a path that the image does not have.
const DEFAULT_MODE: u32 = 0o755;

/// Returns the paths of an image's `VOLUME` instructions: absolute, normalised and sorted, without `/`.
pub(super) fn of_image(image: &oci_spec::image::ImageConfiguration) -> Vec<String> {
    let paths = image
        .config()
        .as_ref()
        .and_then(|config| config.volumes().as_deref());
    declared(paths.unwrap_or_default())
}

fn declared(paths: &[String]) -> Vec<String> {
    let mut declared = BTreeSet::new();
    for path in paths {
        let mut normal = PathBuf::from("/");
        for component in Path::new(path).components() {
            match component {
                Component::Normal(name) => normal.push(name),
                Component::ParentDir => {
                    normal.pop();
                }
                Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
            }
        }
        declared.insert(normal.display().to_string());
    }
    declared.remove("/");
    declared.into_iter().collect()
}

/// Creates the volumes of a container that do not exist yet, and fills the empty ones. `rootfs` is how the container's
/// root is mounted.
pub(super) async fn prepare(launch: &Launch, rootfs: &[Mount]) -> Result<(), FileError> {
    for volume in &launch.volumes {
        // Docker fills a volume when it creates the container, and never through `volumesFrom`.
        let fills = !launch.container.restarts && !volume.inherited;
        match &volume.source {
            Source::Host(path) => {
                let there = path.clone();
                let made = apart(path, move || {
                    if there.exists() {
                        return Ok(());
                    }
                    fs::create_dir_all(&there).map_err(failed("create", &there))
                });
                match timeout(HOST_PATH_TIMEOUT, made).await {
                    Ok(made) => made?,
                    Err(elapsed) => return Err(failed("reach", path)(elapsed.into())),
                }
            }
            Source::Own(path) if !path.exists() || (fills && is_empty(path)) => {
                let (path, rootfs) = (path.clone(), rootfs.to_vec());
                let inside = volume.container_path.clone();
                make(path, inside, rootfs).await?;
            }
            Source::Own(_) | Source::Efs { .. } | Source::FileSystem { .. } => {}
        }
    }
    Ok(())
}

/// Lets a non-root user write to the container's EBS volume, as ECS does: the volume's group gets write access, and the user joins it.
pub(super) fn admit(launch: &Launch, mut user: User) -> Result<User, FileError> {
    for volume in launch
        .volumes
        .iter()
        .filter(|volume| volume.is_ebs && !volume.read_only)
    {
        let Source::Own(path) = &volume.source else {
            continue;
        };
        let metadata = fs::metadata(path).map_err(failed("inspect", path))?;
        if user.uid == 0 || user.uid == metadata.uid() {
            continue;
        }

        let mode = fs::Permissions::from_mode(metadata.mode() | 0o070);
        fs::set_permissions(path, mode).map_err(failed("set the mode of", path))?;
        if user.gid != metadata.gid() && !user.additional_gids.contains(&metadata.gid()) {
            user.additional_gids.push(metadata.gid());
        }
    }
    Ok(user)
}

/// Returns whether the image has a directory at `path`. The image is briefly mounted under `scratch`.
pub(super) async fn is_in_image(
    path: &str,
    scratch: &Path,
    rootfs: &[Mount],
) -> Result<bool, FileError> {
    let point = scratch.join(format!("{:08x}.root", rand::random::<u32>()));
    let (path, rootfs) = (path.to_owned(), rootfs.to_vec());
    apart(scratch, move || {
        let inside = Path::new(&path);
        let root = mount_root(&point, &rootfs).map_err(failed("mount the image for", inside))?;
        match open_directory(&root, &path) {
            Ok(_) => Ok(true),
            Err(Errno::ENOENT | Errno::ENOTDIR) => Ok(false),
            Err(other) => Err(failed("look into the image for", inside)(other.into())),
        }
    })
    .await
}

/// Creates a volume by copying from the image. The image is mounted in a thread-private mount namespace, so the mount
/// cannot leak.
async fn make(path: PathBuf, inside: String, rootfs: Vec<Mount>) -> Result<(), FileError> {
    let target = path.clone();
    apart(&path, move || copy(&target, &inside, &rootfs)).await
}

/// Runs `work` on a dedicated thread, because I/O on an unreachable network file system may block forever.
pub(super) async fn apart<T: Send + 'static>(
    path: &Path,
    work: impl FnOnce() -> Result<T, FileError> + Send + 'static,
) -> Result<T, FileError> {
    let result = thread::dedicated("volume", work).await;
    result.map_err(failed("run a thread for", path))?
}

fn copy(path: &Path, inside: &str, rootfs: &[Mount]) -> Result<(), FileError> {
    // Copy under a temporary name and then rename, so that a new volume is never incomplete.
    let draft = path.with_extension(format!("{:08x}.new", rand::random::<u32>()));
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent).map_err(failed("create", parent))?;
    }
    let errno = |operation| move |errno: Errno| failed(operation, path)(errno.into());
    let root = mount_root(&draft.with_extension("root"), rootfs)
        .map_err(failed("mount the image for", path))?;
    match open_directory(&root, inside) {
        Ok(source) => {
            let source = format!("/proc/{}/fd/{}/.", std::process::id(), source.as_raw_fd());
            let copied = Command::new("cp")
                .args(["-a", "-T", "--", &source])
                .arg(&draft)
                .output()
                .map_err(failed("run cp for", path))?;
            if !copied.status.success() {
                let stderr = String::from_utf8_lossy(&copied.stderr).into_owned();
                // Discard the partial copy.
                let removed = fs::remove_dir_all(&draft);
                let cause = match removed {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => error,
                    Ok(()) | Err(_) => io::Error::other(stderr),
                };
                return Err(failed("copy the image's files to", path)(cause));
            }
        }
        Err(Errno::ENOENT | Errno::ENOTDIR) => {
            fs::create_dir(&draft).map_err(failed("create", &draft))?;
            fs::set_permissions(&draft, fs::Permissions::from_mode(DEFAULT_MODE))
                .map_err(failed("set the mode of", &draft))?;
        }
        Err(other) => return Err(errno("look into the image for")(other)),
    }
    match rename_new(&draft, path) {
        Ok(()) => Ok(()),
        Err(Errno::EEXIST) => {
            let filled = fill(path, &draft).map_err(failed("copy the image's files to", path));
            let removed = fs::remove_dir_all(&draft).map_err(failed("remove", &draft));
            filled.and(removed)
        }
        Err(other) => Err(errno("name")(other)),
    }
}

/// Moves the files of `draft` into a volume that is still empty. The directory stays, because another container may have
/// mounted it.
fn fill(volume: &Path, draft: &Path) -> io::Result<()> {
    if !is_empty(volume) {
        return Ok(());
    }
    let (current, wanted) = (fs::metadata(volume)?, fs::metadata(draft)?);
    let is_default =
        (current.uid(), current.gid(), current.mode() & 0o7777) == (0, 0, DEFAULT_MODE);
    // An empty directory in the image must not undo the work of an init container that set the volume's owner.
    if is_default || !is_empty(draft) {
        chown(volume, Some(wanted.uid()), Some(wanted.gid()))?;
        fs::set_permissions(volume, wanted.permissions())?;
    }
    for entry in fs::read_dir(draft)? {
        let entry = entry?;
        match rename_new(&entry.path(), &volume.join(entry.file_name())) {
            Ok(()) | Err(Errno::EEXIST) => {}
            Err(other) => return Err(other.into()),
        }
    }
    Ok(())
}

fn is_empty(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_none())
}

/// Renames a file, or fails with EEXIST if the new name is taken.
fn rename_new(from: &Path, to: &Path) -> Result<(), Errno> {
    renameat2(AT_FDCWD, from, AT_FDCWD, to, RenameFlags::RENAME_NOREPLACE)
}

/// Opens a directory of an image. Symbolic links are resolved inside `root`.
fn open_directory(root: &fs::File, path: &str) -> Result<OwnedFd, Errno> {
    let how = OpenHow::new()
        .flags(OFlag::O_PATH | OFlag::O_DIRECTORY)
        .resolve(ResolveFlag::RESOLVE_IN_ROOT);
    openat2(root.as_fd(), path, how)
}

/// Mounts an image's files read-only where only this thread sees them, and opens their root. The thread moves to a
/// new mount namespace, so call this only through [`apart`].
pub(super) fn mount_root(point: &Path, rootfs: &[Mount]) -> io::Result<fs::File> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    let none: Option<&str> = None;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)?;
    let (directory, layers) = lower_directories(rootfs);
    match layers.as_slice() {
        [] => Err(io::Error::other("it has no layers")),
        [only] => fs::File::open(directory.join(only)),
        layers => {
            fs::create_dir(point)?;
            // Use relative paths: mount options are limited to one page, and an image may have a hundred layers.
            std::env::set_current_dir(&directory)?;
            let options = format!("lowerdir={}", layers.join(":"));
            let kind = Some("overlay");
            mount(
                kind,
                point,
                kind,
                MsFlags::MS_RDONLY,
                Some(options.as_str()),
            )?;
            let root = fs::File::open(point)?;
            // The open file descriptor keeps the mount alive.
            umount2(point, MntFlags::MNT_DETACH)?;
            fs::remove_dir(point)?;
            Ok(root)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declared_paths_are_normalised_and_sorted() {
        let paths = ["/var/lib/db/", "data", "/", "/a/../data", "/../b/./c"].map(str::to_owned);
        assert_eq!(declared(&paths), ["/b/c", "/data", "/var/lib/db"]);
    }

    #[test]
    fn only_an_empty_volume_is_filled() {
        let (volume, draft) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (volume, draft) = (volume.path(), draft.path());
        let set_mode = |path: &Path, mode: u32| {
            fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        };
        let mode = || fs::metadata(volume).unwrap().mode() & 0o7777;
        set_mode(volume, 0o770);
        set_mode(draft, 0o750);
        fill(volume, draft).unwrap();
        assert_eq!(mode(), 0o770);

        fs::write(draft.join("first"), "").unwrap();
        fill(volume, draft).unwrap();
        assert!(volume.join("first").exists());
        assert_eq!(mode(), 0o750);

        fs::write(draft.join("second"), "").unwrap();
        fill(volume, draft).unwrap();
        assert!(!volume.join("second").exists());
    }
}
