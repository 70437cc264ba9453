//! Opens the root directory of an EFS volume.
//!
//! Symbolic links are never followed. Containers can create them, and one could lead to the host or to another access point.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, fchown};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::sys::stat::{Mode, mkdirat};
use nix::unistd::{UnlinkatFlags, unlinkat};
use roadstead_client::proto::ecs::FileSystemMount;

use crate::file::{FileError, failed};

/// The mode of a new file system's root, as in EFS.
const ROOT_MODE: u32 = 0o755;

pub(super) fn create_local(path: &Path) -> io::Result<()> {
    if path.exists() {
        return Ok(());
    }
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(ROOT_MODE))
}

/// Blocks for as long as an NFS server is down.
pub(super) fn open(storage: &Path, mount: &FileSystemMount) -> Result<File, FileError> {
    let mut directory = File::open(storage).map_err(failed("open", storage))?;
    if let Some(name) = &mount.subdirectory {
        let path = Path::new(name);
        create(&directory, name, ROOT_MODE, None, None)
            .map_err(with_squash_hint)
            .map_err(failed("create the export's directory", path))?;
        directory = child(&directory, name, OFlag::O_PATH)
            .map_err(failed("open the export's directory", path))?;
    }
    let path = Path::new(mount.root_directory());
    for name in mount
        .root_directory()
        .split('/')
        .filter(|name| !name.is_empty())
    {
        if let Some(mode) = mount.mode {
            create(&directory, name, mode, mount.owner_uid, mount.owner_gid)
                .map_err(with_squash_hint)
                .map_err(failed("create and set the owner of", path))?;
        }
        directory = child(&directory, name, OFlag::O_PATH)
            .map_err(failed("open the root directory", path))?;
    }
    Ok(directory)
}

/// The agent runs as root, which NFS servers map to an unprivileged user by default.
fn with_squash_hint(error: io::Error) -> io::Error {
    if error.kind() == io::ErrorKind::PermissionDenied {
        io::Error::other(format!("{error}; an NFS export needs no_root_squash"))
    } else {
        error
    }
}

fn child(parent: &File, name: &str, access: OFlag) -> io::Result<File> {
    let how = OpenHow::new()
        .flags(access | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC)
        .resolve(ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS);
    match openat2(parent, name, how) {
        Err(Errno::ELOOP) => Err(io::Error::other(format!("{name} is a symbolic link"))),
        result => Ok(File::from(result?)),
    }
}

/// An existing directory keeps its owner and mode.
fn create(
    parent: &File,
    name: &str,
    mode: u32,
    uid: Option<u32>,
    gid: Option<u32>,
) -> io::Result<()> {
    match mkdirat(parent, name, Mode::S_IRWXU) {
        Err(Errno::EEXIST) => return Ok(()),
        result => result?,
    }
    let directory = child(parent, name, OFlag::O_RDONLY)?;
    let result = fchown(&directory, uid, gid)
        .and_then(|()| directory.set_permissions(Permissions::from_mode(mode)));
    if result.is_err() {
        // Otherwise the next task would use it with the wrong owner.
        unlinkat(parent, name, UnlinkatFlags::RemoveDir)?;
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_directory_is_created_on_request_and_stays_in_its_file_system() {
        let export = tempfile::tempdir().unwrap();
        let mode_of = |path: &str, mode| {
            let mount = FileSystemMount {
                subdirectory: Some("fs-1".to_owned()),
                root_directory: Some(path.to_owned()),
                mode,
                ..FileSystemMount::default()
            };
            let root = open(export.path(), &mount).ok()?;
            Some(root.metadata().unwrap().permissions().mode() & 0o777)
        };
        assert_eq!(mode_of("/", None), Some(0o755));
        assert_eq!(mode_of("/a/b", None), None);
        assert_eq!(mode_of("/a/b", Some(0o770)), Some(0o770));
        assert_eq!(mode_of("/a/b", Some(0o700)), Some(0o770));
        std::os::unix::fs::symlink(export.path(), export.path().join("fs-1/link")).unwrap();
        for path in ["/link", "/link/new", "/../new"] {
            assert_eq!(mode_of(path, Some(0o700)), None);
        }
        assert!(!export.path().join("new").exists());
    }
}
