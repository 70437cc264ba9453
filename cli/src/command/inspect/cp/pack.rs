//! Archives a local file or directory.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use roadstead_archive::{ArchiveKind, Packer, Warnings};
use roadstead_base::error::Error;

use crate::stream::CHUNK;

/// The file or directory to copy.
#[derive(Debug)]
pub(super) struct Source {
    path: PathBuf,
    pub(super) directory: bool,
    /// The copy's name inside an existing destination directory. Empty if only the contents are copied.
    pub(super) name: String,
}

impl Source {
    pub(super) fn find(path: &Path) -> Result<Self, Error> {
        let metadata = fs::metadata(path).map_err(|error| about(path, &error))?;
        if !metadata.is_dir() && !metadata.is_file() {
            let error = io::Error::other("it is neither a file nor a directory");
            return Err(about(path, &error));
        }
        let content = path.as_os_str().as_encoded_bytes().ends_with(b"/.");
        let name = if content {
            None
        } else {
            // Resolve `.` and `..` to get a name.
            let real = path.file_name().is_none().then(|| fs::canonicalize(path));
            let real = real.transpose().map_err(|error| about(path, &error))?;
            let named = real.as_deref().unwrap_or(path);
            named
                .file_name()
                .map(|name| name.to_string_lossy().into_owned())
        };
        Ok(Self {
            path: path.to_owned(),
            directory: metadata.is_dir(),
            name: name.unwrap_or_default(),
        })
    }
}

fn about(path: &Path, error: &io::Error) -> Error {
    let path = path.display();
    Error::InvalidInput(format!("cannot copy {path}: {error}"))
}

/// Writes the archive of a source.
pub(super) fn run(source: &Source, to: impl Write) -> Result<Warnings, Error> {
    let mut archive = Packer::new(io::BufWriter::with_capacity(CHUNK, to), ArchiveKind::Copy);
    if source.directory {
        add_directory(&mut archive, &source.path)?;
    } else {
        // The agent ignores this name, but warnings show it.
        let name = source.path.file_name().map_or(Path::new("file"), Path::new);
        let added = archive.add(&source.path, name);
        added.map_err(|error| about(&source.path, &error))?;
    }
    Ok(archive.finish()?)
}

/// Adds a directory tree. Uses an explicit stack instead of recursion, so depth is unlimited.
fn add_directory(archive: &mut Packer<impl Write>, top: &Path) -> Result<(), Error> {
    let mut directories = vec![PathBuf::new()];
    while let Some(name) = directories.pop() {
        let path = top.join(&name);
        let error = |error: io::Error| about(&path, &error);
        let shown = if name.as_os_str().is_empty() {
            Path::new(".")
        } else {
            &name
        };
        archive.add(&path, shown).map_err(error)?;
        for entry in fs::read_dir(&path).map_err(error)? {
            let entry = entry.map_err(error)?;
            let (path, name) = (entry.path(), name.join(entry.file_name()));
            let error = |error: io::Error| about(&path, &error);
            let kind = entry.file_type().map_err(error)?;
            if kind.is_dir() {
                directories.push(name);
            } else if kind.is_symlink() {
                let target = fs::read_link(&path).map_err(error)?;
                let metadata = fs::symlink_metadata(&path).map_err(error)?;
                archive.add_symlink(&metadata, &name, &target)?;
            } else {
                archive.add(&path, &name).map_err(error)?;
            }
        }
    }
    Ok(())
}
