//! Sends a persistent volume's files to a client, or replaces them with files from a client.

use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use nix::sys::stat::Mode;
use nix::unistd::{mkfifo, syncfs};
use roadstead_archive::xattr::Xattrs;
use roadstead_archive::{Limits, Warning, Warnings, check_room, extracted_path, set_mtime};
use roadstead_client::proto::stream::{End, ReadVolume, WriteVolume};
use roadstead_client::with_causes;
use tar::{Entry, EntryType};
use tokio_util::sync::CancellationToken;
use tracing::info;

use super::files::{self, carry_out};
use crate::runtime::stream::{Incoming, Outgoing, failed};
use crate::volume_jobs::Host;
use crate::volume_jobs::temporary::TemporarySnapshot;
use crate::volumes::{Volumes, is_name};

/// Sends all files of a volume.
pub(super) async fn read(
    host: &Arc<Host>,
    volume: ReadVolume,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let directory = host.volumes.shared(&volume.name, volume.generation);
    if !is_name(&volume.name) || !directory.exists() {
        let name = &volume.name;
        return failed(format!("this host has no files of volume {name} yet"));
    }

    let host = Arc::clone(host);
    let take_snapshot = move || TemporarySnapshot::take(&host, &volume);
    files::read_directory(directory, take_snapshot, client, stop).await
}

/// Receives a volume's files into a temporary directory, which is renamed only once all of them are on disk.
pub(super) async fn write(
    volumes: &Volumes,
    volume: &WriteVolume,
    from_client: Incoming,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    if !is_name(&volume.name) {
        return failed(format!("{:?} is not a valid volume name", volume.name));
    }
    let draft = volumes.draft(&volume.name, volume.generation);
    let directory = volumes.shared(&volume.name, volume.generation);
    let send = client.clone();
    let work = move || {
        begin(&draft)?;
        let written = send
            .opened_blocking(true)
            .map_err(|_| io::ErrorKind::BrokenPipe.into())
            .and_then(|()| unpack(files::Archive::new(from_client), &draft))
            .and_then(|warnings| match send.has_gone() {
                // Without the client, this generation would never be activated.
                true => Err(io::ErrorKind::BrokenPipe.into()),
                false => keep(&draft, &directory).map(|()| warnings),
            });
        if written.is_err() {
            fs::remove_dir_all(&draft)?;
        }
        written
    };
    let end = carry_out(work, client, stop).await;
    if end.exit_code == Some(0) {
        info!(volume = volume.name, "volume files received");
    }
    end
}

/// Creates the temporary directory. Its owner and mode default to those of the directory that it replaces, unless the
/// archive sets them.
fn begin(draft: &Path) -> io::Result<()> {
    let volume = draft.parent().unwrap_or(Path::new("/"));
    fs::create_dir_all(volume)?;
    let replaced = fs::read_dir(volume)?.next().transpose()?;
    fs::create_dir(draft)?;
    if let Some(replaced) = replaced {
        let metadata = replaced.metadata()?;
        chown(draft, Some(metadata.uid()), Some(metadata.gid()))?;
        fs::set_permissions(draft, metadata.permissions())?;
    }
    Ok(())
}

/// Renames the directory durably, because the control plane then deletes the old generation and persists that decision
/// on its own disk.
fn keep(draft: &Path, directory: &Path) -> io::Result<()> {
    fs::rename(draft, directory)?;
    let volume = directory.parent().unwrap_or(Path::new("/"));
    fs::File::open(volume)?.sync_all()
}

/// Unpacks an archive with its file attributes, and waits until it is on the disk.
fn unpack(archive: impl Read, directory: &Path) -> io::Result<Warnings> {
    let (mut archive, mut limits) = Limits::open(archive);
    archive.set_preserve_permissions(true);
    archive.set_preserve_ownerships(true);
    let unfit = |error: io::Error| {
        let text = format!("it is not a valid tar archive: {}", with_causes(&error));
        io::Error::new(error.kind(), text)
    };
    let mut found = false;
    let mut warnings = Warnings::default();
    // New files would change a directory's modification time and inherit its default ACL, so directories are finished last.
    let mut directories = Vec::new();
    for entry in archive.entries().map_err(unfit)? {
        found = true;
        let mut entry = entry.map_err(unfit)?;
        check_room(directory, limits.admit(&mut entry)?)?;
        match add(entry, directory, &mut warnings)? {
            Some(attributes) if attributes.is_directory => directories.push(attributes),
            Some(attributes) => attributes.apply(&mut warnings)?,
            None => {}
        }
    }
    for attributes in directories {
        attributes.apply(&mut warnings)?;
    }
    if !found {
        return Err(io::Error::other("the archive is empty"));
    }
    // An archive without the trailing zero blocks is truncated. The client's EOF follows them.
    if io::copy(&mut archive.into_inner(), &mut io::sink())? == 0 {
        return Err(io::Error::other(
            "the archive is truncated: a part is missing",
        ));
    }
    syncfs(fs::File::open(directory)?)?;
    Ok(warnings)
}

/// The attributes of an extracted entry that the `tar` crate does not restore.
struct Attributes {
    name: PathBuf,
    /// For a directory, the canonical path: a later entry could replace a symbolic link on the way to it.
    path: PathBuf,
    is_directory: bool,
    mtime: u64,
    xattrs: Xattrs,
}

impl Attributes {
    fn apply(&self, warnings: &mut Warnings) -> io::Result<()> {
        let name = &self.name;
        let failed = |error: io::Error| {
            let text = format!("cannot set the attributes of {name:?}: {error}");
            io::Error::new(error.kind(), text)
        };
        if !self.xattrs.apply(&self.path).map_err(failed)? {
            warnings.add(Warning::Xattr, name);
        }
        set_mtime(&self.path, self.mtime).map_err(failed)
    }
}

/// Extracts an entry, and returns the attributes that remain to be set.
fn add(
    mut entry: Entry<'_, impl Read>,
    directory: &Path,
    warnings: &mut Warnings,
) -> io::Result<Option<Attributes>> {
    let name = entry.path()?.into_owned();
    let entry_type = entry.header().entry_type();
    match entry_type {
        EntryType::Directory if is_top(&name) => set_owner_and_mode(directory, entry.header())?,
        EntryType::Directory
        | EntryType::Regular
        | EntryType::Continuous
        | EntryType::GNUSparse
        | EntryType::Symlink
        | EntryType::Link
        | EntryType::Fifo => {
            reject_pax_sparse(&mut entry, &name)?;
            if !entry.unpack_in(directory)? {
                return Err(io::Error::other(format!(
                    "{name:?} leads out of the archive"
                )));
            }
        }
        // A device file would give access to the host's hardware.
        EntryType::Char | EntryType::Block => {
            warnings.add(Warning::Device, &name);
            return Ok(None);
        }
        EntryType::XGlobalHeader => return Ok(None),
        _ => {
            warnings.add(Warning::UnknownType, &name);
            return Ok(None);
        }
    }
    // A hard link shares the attributes of its file.
    if entry_type == EntryType::Link {
        return Ok(None);
    }
    let path = extracted_path(directory, &name);
    if entry_type == EntryType::Fifo {
        // `unpack_in` has validated the path, and has created a regular file there.
        fs::remove_file(&path)?;
        mkfifo(&path, Mode::empty())?;
        set_owner_and_mode(&path, entry.header())?;
    }
    let is_directory = path.symlink_metadata()?.is_dir();
    Ok(Some(Attributes {
        name,
        path: if is_directory {
            path.canonicalize()?
        } else {
            path
        },
        is_directory,
        mtime: entry.header().mtime()?,
        xattrs: Xattrs::from_entry(&mut entry)?,
    }))
}

fn set_owner_and_mode(path: &Path, header: &tar::Header) -> io::Result<()> {
    let id = |id: u64| u32::try_from(id).map_err(io::Error::other);
    chown(path, Some(id(header.uid()?)?), Some(id(header.gid()?)?))?;
    fs::set_permissions(path, Permissions::from_mode(header.mode()? & 0o7777))
}

/// The `tar` crate would extract such a file's map of holes as its content.
fn reject_pax_sparse(entry: &mut Entry<'_, impl Read>, name: &Path) -> io::Result<()> {
    let mut records = entry.pax_extensions()?.into_iter().flatten().flatten();
    if records.any(|record| record.key_bytes().starts_with(b"GNU.sparse.")) {
        return Err(io::Error::other(format!(
            "{name:?} is a sparse file in pax format, which is not supported; create the archive with `tar --format=gnu`"
        )));
    }
    Ok(())
}

fn is_top(path: &Path) -> bool {
    path.components()
        .all(|part| matches!(part, Component::CurDir | Component::RootDir))
}

#[cfg(test)]
mod tests;
