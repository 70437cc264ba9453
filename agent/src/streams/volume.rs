//! Copies the files of a volume that outlives its tasks to a client, and takes in others in their place.

use std::fs::{self, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::{Component, Path};

use nix::sys::statvfs::statvfs;
use nix::unistd::syncfs;
use roadstead_client::proto::stream::{End, ReadVolume, WriteVolume};
use roadstead_client::with_causes;
use tar::{Archive, Entry, EntryType};
use tokio_util::sync::CancellationToken;
use tracing::info;

use super::files::{self, carry_out};
use super::{Incoming, Outgoing, failed};
use crate::volumes::{Volumes, is_name};

/// This part of the disk stays free: databases run there too.
const RESERVE: u64 = 20;
/// Of a large disk no more stays free than this, or one with gigabytes left would take no file.
const LARGEST_RESERVE: u64 = 1 << 30;

/// Sends all files of a volume.
pub(super) async fn read(
    volumes: &Volumes,
    volume: &ReadVolume,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let directory = volumes.shared(&volume.name, volume.generation);
    if !is_name(&volume.name) || !directory.exists() {
        let name = &volume.name;
        return failed(format!("this host has no files of volume {name} yet"));
    }
    files::read_directory(directory, client, stop).await
}

/// Takes in all files of a volume. They have its name only when every one is on the disk.
pub(super) async fn write(
    volumes: &Volumes,
    volume: &WriteVolume,
    from_client: Incoming,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    if !is_name(&volume.name) {
        return failed(format!("{:?} is no name of a volume", volume.name));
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
            .and_then(|()| match send.has_gone() {
                // Nobody would make it the volume.
                true => Err(io::ErrorKind::BrokenPipe.into()),
                false => keep(&draft, &directory),
            });
        if written.is_err() {
            fs::remove_dir_all(&draft)?;
        }
        written
    };
    let end = carry_out(work, client, stop).await;
    if end.exit_code == Some(0) {
        info!(volume = volume.name, "files of a volume are there");
    }
    end
}

/// Makes a directory for the files, with the owner and mode of those that they replace, should the archive not say.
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

/// Gives the files their name for good: the control plane removes those that they replace, from a disk of its own.
fn keep(draft: &Path, directory: &Path) -> io::Result<()> {
    fs::rename(draft, directory)?;
    let volume = directory.parent().unwrap_or(Path::new("/"));
    fs::File::open(volume)?.sync_all()
}

/// Fails when a file would leave the host's other tasks too little room.
fn check_room(directory: &Path, size: u64) -> io::Result<()> {
    let disk = statvfs(directory)?;
    let bytes = |blocks| blocks * disk.fragment_size();
    fits(size, bytes(disk.blocks_available()), bytes(disk.blocks()))
}

fn fits(size: u64, free: u64, whole: u64) -> io::Result<()> {
    let reserve = (whole / RESERVE).min(LARGEST_RESERVE);
    if free >= size.saturating_add(reserve) {
        return Ok(());
    }
    let (size, free, reserve) = (size.div_ceil(1 << 20), free >> 20, reserve >> 20);
    Err(io::Error::other(format!(
        "the disk of its host has {free} MiB free, the next file takes {size} MiB, and {reserve} MiB must stay; make room there"
    )))
}

/// Unpacks an archive with owners and permissions, and waits until it is on the disk.
fn unpack(archive: impl Read, directory: &Path) -> io::Result<()> {
    let mut archive = Archive::new(archive);
    archive.set_preserve_permissions(true);
    archive.set_preserve_ownerships(true);
    let unfit = |error: io::Error| {
        let text = format!("it is no sound tar archive: {}", with_causes(&error));
        io::Error::new(error.kind(), text)
    };
    let mut found = false;
    for entry in archive.entries().map_err(unfit)? {
        add(entry.map_err(unfit)?, directory)?;
        found = true;
    }
    if !found {
        return Err(io::Error::other("the archive is empty"));
    }
    // Empty blocks are its end: without them it was cut off. Behind them the client says that it sends no more.
    if io::copy(&mut archive.into_inner(), &mut io::sink())? == 0 {
        return Err(io::Error::other(
            "the archive has no end: a part is missing",
        ));
    }
    syncfs(fs::File::open(directory)?)?;
    Ok(())
}

fn add(mut entry: Entry<'_, impl Read>, directory: &Path) -> io::Result<()> {
    let path = entry.path()?.into_owned();
    check_room(directory, entry.size())?;
    match entry.header().entry_type() {
        EntryType::Directory if is_top(&path) => {
            let header = entry.header();
            let owner = |id: u64| u32::try_from(id).map_err(io::Error::other);
            chown(
                directory,
                Some(owner(header.uid()?)?),
                Some(owner(header.gid()?)?),
            )?;
            fs::set_permissions(directory, Permissions::from_mode(header.mode()? & 0o7777))
        }
        EntryType::Directory
        | EntryType::Regular
        | EntryType::Continuous
        | EntryType::GNUSparse
        | EntryType::Symlink
        | EntryType::Link => {
            let inside = entry.unpack_in(directory)?;
            let outside = || io::Error::other(format!("{path:?} leads out of the archive"));
            inside.then_some(()).ok_or_else(outside)
        }
        // Sockets, pipes and devices are made by who uses them.
        _ => Ok(()),
    }
}

fn is_top(path: &Path) -> bool {
    path.components()
        .all(|part| matches!(part, Component::CurDir | Component::RootDir))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    const GIB: u64 = 1 << 30;

    #[test]
    fn a_twentieth_of_a_small_disk_stays_free_and_a_gibibyte_of_a_large_one() {
        fits(50 * MIB, 150 * MIB, 2000 * MIB).unwrap();
        let refused = fits(51 * MIB, 150 * MIB, 2000 * MIB).unwrap_err();
        let expected = "has 150 MiB free, the next file takes 51 MiB, and 100 MiB must stay";
        assert!(refused.to_string().contains(expected), "{refused}");
        fits(GIB, 2 * GIB, 1000 * GIB).unwrap();
        fits(GIB + 1, 2 * GIB, 1000 * GIB).unwrap_err();
        fits(u64::MAX, 2 * GIB, 1000 * GIB).unwrap_err();
    }
}
