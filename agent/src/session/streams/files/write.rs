//! Extracts a client's archive into a container. As with `docker cp`, the files are owned by root.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};

use nix::sys::stat::Mode;
use roadstead_archive::{Limits, Warning, Warnings, extract_content, set_file_mtime, set_mtime};
use roadstead_client::proto::stream::WriteFiles;
use tar::{Entry, EntryType};

use super::Archive;
use super::root::{self, Root};
use crate::file::if_exists;
use crate::runtime::stream::Outgoing;

pub(super) fn run(
    root: &Root,
    files: &WriteFiles,
    archive: Archive,
    client: &Outgoing,
) -> io::Result<Warnings> {
    let copy = copy_path(root, files)?;
    client
        .opened_blocking(files.directory)
        .map_err(|_| io::ErrorKind::BrokenPipe)?;
    let (mut archive, mut limits) = Limits::open(archive);
    let mut warnings = Warnings::default();
    // Creating a file changes its directory's modification time, so those times are set last.
    let mut directories = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry?;
        limits.admit(&mut entry)?;
        let path = if files.directory {
            below(&copy, &entry.path()?)?
        } else {
            copy.clone()
        };
        match add(root, &mut entry, &path).map_err(|error| about(&path, &error))? {
            Outcome::NewDirectory => directories.push((path, entry.header().mtime()?)),
            Outcome::Skipped => warnings.add(Warning::UnknownType, &path),
            Outcome::Done => {}
        }
    }
    for (path, mtime) in directories {
        let set = in_parent(root, &path, |path| set_mtime(path, mtime));
        set.map_err(|error| about(&path, &error))?;
    }
    Ok(warnings)
}

fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(
        error.kind(),
        format!("cannot write {path:?} in the container: {error}"),
    )
}

/// Chooses the destination as `cp` does: inside the given path if it is an existing directory, otherwise at that path.
fn copy_path(root: &Root, files: &WriteFiles) -> io::Result<PathBuf> {
    let path = Path::new(&files.path);
    let is_directory =
        |path: &Path| -> io::Result<bool> { Ok(root.find(path)?.metadata()?.is_dir()) };
    match is_directory(path) {
        Ok(true) => return Ok(path.join(Path::new(&files.name).file_name().unwrap_or_default())),
        Ok(false) if files.directory => {
            let error = io::Error::other("it is a file and cannot be replaced by a directory");
            return Err(about(path, &error));
        }
        Ok(false) => return Ok(path.to_owned()),
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(about(path, &error)),
        Err(_) => {}
    }
    let parent = path.parent().unwrap_or(Path::new("/"));
    let slash = files.path.ends_with('/') && !files.directory;
    if slash || !is_directory(parent).unwrap_or(false) {
        let missing = if slash { path } else { parent };
        return Err(io::Error::other(format!(
            "there is no directory {missing:?} in the container; make it first"
        )));
    }
    Ok(path.to_owned())
}

/// Returns an entry's destination, rejecting paths that would escape `copy`.
fn below(copy: &Path, entry: &Path) -> io::Result<PathBuf> {
    let mut path = copy.to_owned();
    for component in entry.components() {
        match component {
            Component::Normal(name) => path.push(name),
            Component::CurDir => {}
            Component::ParentDir | Component::RootDir | Component::Prefix(_) => {
                return Err(io::Error::other(format!(
                    "{entry:?} leads out of the archive"
                )));
            }
        }
    }
    Ok(path)
}

/// The result of extracting one entry.
enum Outcome {
    Done,
    NewDirectory,
    Skipped,
}

fn add(root: &Root, entry: &mut Entry<'_, impl Read>, path: &Path) -> io::Result<Outcome> {
    let mode = entry.header().mode()? & 0o7777;
    let mtime = entry.header().mtime()?;
    match entry.header().entry_type() {
        EntryType::Directory => {
            let made = in_parent(root, path, |path| fs::create_dir(path));
            match made {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                // An existing directory keeps its permissions.
                Err(_) => return Ok(Outcome::Done),
                Ok(()) => {}
            }
            fs::set_permissions(root::path(&root.find(path)?), Permissions::from_mode(mode))?;
            Ok(Outcome::NewDirectory)
        }
        EntryType::Symlink => {
            let target = entry.link_name()?.unwrap_or_default().into_owned();
            in_parent(root, path, |path| {
                if_exists(fs::remove_file(path))?;
                symlink(&target, path)?;
                set_mtime(path, mtime)
            })?;
            Ok(Outcome::Done)
        }
        EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
            let mut file = root.create(path, Mode::from_bits_truncate(0o600))?;
            if !file.metadata()?.is_file() {
                return Err(io::Error::other("the path exists and is not a file"));
            }
            extract_content(entry, &mut file)?;
            file.set_permissions(Permissions::from_mode(mode))?;
            set_file_mtime(&file, mtime)?;
            Ok(Outcome::Done)
        }
        // `ctl cp` sends no other type.
        _ => Ok(Outcome::Skipped),
    }
}

/// Resolves a path's parent directory inside the container, and calls `work` with the path of the entry in it.
fn in_parent(
    root: &Root,
    path: &Path,
    work: impl FnOnce(&Path) -> io::Result<()>,
) -> io::Result<()> {
    let parent: File = root.find(path.parent().unwrap_or(Path::new("/")))?;
    let name = path.file_name().ok_or(io::ErrorKind::AlreadyExists)?;
    work(&root::path(&parent).join(name))
}
