//! Bounds the memory and the disk space that extracting an archive can use.

use std::cell::Cell;
use std::io::{self, Read};
use std::path::{Component, Path};
use std::rc::Rc;

use rustix::fs::statvfs;
use tar::{Archive, Entry, EntryType};

const MAX_ENTRIES: u64 = 20_000_000;
/// Includes the holes of sparse files.
const MAX_BYTES: u64 = 64 << 40;
/// A backup has at most as many levels of directories.
const MAX_DEPTH: usize = 256;
/// The `tar` crate reads an entry's long name, extended attributes and map of holes into memory.
const MAX_HEADER_BYTES: u64 = 16 << 20;
/// The attributes of directories stay in memory, because they are set last.
const MAX_DIRECTORY_BYTES: u64 = 1 << 30;
const DIRECTORY_OVERHEAD: usize = 256;
/// One part in this many of a disk stays free, because other tasks use it too.
const RESERVE: u64 = 20;
const MAX_RESERVE_BYTES: u64 = 1 << 30;
const MAX_RESERVE_INODES: u64 = 10_000;

/// The totals of the entries that were read from one archive.
#[derive(Debug, Default)]
pub struct Limits {
    /// The bytes that may be read before the next entry is admitted.
    allowance: Rc<Cell<u64>>,
    entries: u64,
    bytes: u64,
    directory_bytes: u64,
}

/// A reader that fails within an oversized header.
#[derive(Debug)]
pub struct Limited<R> {
    source: R,
    allowance: Rc<Cell<u64>>,
}

impl Limits {
    /// Opens an archive. Pass each of its entries to [`Self::admit`] before you extract it.
    pub fn open<R: Read>(source: R) -> (Archive<Limited<R>>, Self) {
        let limits = Self::default();
        limits.allowance.set(MAX_HEADER_BYTES);
        let allowance = Rc::clone(&limits.allowance);
        (Archive::new(Limited { source, allowance }), limits)
    }

    /// Counts an entry, and returns the size of its content without holes.
    ///
    /// # Errors
    /// Names the limit that the entry exceeds.
    pub fn admit(&mut self, entry: &mut Entry<'_, impl Read>) -> io::Result<u64> {
        let entry_type = entry.header().entry_type();
        let stored = match entry_type {
            EntryType::GNUSparse => entry.header().entry_size()?,
            _ => entry.size(),
        };
        self.allowance.set(stored.saturating_add(MAX_HEADER_BYTES));
        self.entries += 1;
        self.bytes = self.bytes.saturating_add(entry.size());
        if entry_type.is_dir() {
            let records = entry.pax_extensions()?.into_iter().flatten().flatten();
            let attributes: usize = records
                .map(|record| record.key_bytes().len() + record.value_bytes().len())
                .sum();
            self.directory_bytes +=
                (DIRECTORY_OVERHEAD + entry.path_bytes().len() + attributes) as u64;
        }
        let path = entry.path()?;
        let parts = path
            .components()
            .filter(|part| matches!(part, Component::Normal(_)));
        let limit = if parts.count() > MAX_DEPTH + usize::from(!entry_type.is_dir()) {
            format!("{MAX_DEPTH} levels of directories")
        } else if self.entries > MAX_ENTRIES {
            format!("{MAX_ENTRIES} entries")
        } else if self.bytes > MAX_BYTES {
            format!("{} TiB of files", MAX_BYTES >> 40)
        } else if self.directory_bytes > MAX_DIRECTORY_BYTES {
            format!(
                "{} GiB for the names and attributes of directories",
                MAX_DIRECTORY_BYTES >> 30
            )
        } else {
            return Ok(stored);
        };
        Err(exceeds(&limit))
    }
}

impl<R: Read> Read for Limited<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(buffer)?;
        let Some(rest) = self.allowance.get().checked_sub(read as u64) else {
            return Err(exceeds(&format!(
                "{} MiB of headers or padding between two files",
                MAX_HEADER_BYTES >> 20
            )));
        };
        self.allowance.set(rest);
        Ok(read)
    }
}

fn exceeds(limit: &str) -> io::Error {
    io::Error::other(format!("the archive exceeds the limit of {limit}"))
}

/// Fails when a new file would leave the host's other tasks too little space or too few inodes.
pub fn check_room(directory: &Path, size: u64) -> io::Result<()> {
    let disk = statvfs(directory)?;
    fits(
        size,
        disk.f_bavail * disk.f_frsize,
        disk.f_blocks * disk.f_frsize,
    )?;
    has_inodes(disk.f_favail, disk.f_files)
}

fn fits(size: u64, free: u64, whole: u64) -> io::Result<()> {
    let reserve = (whole / RESERVE).min(MAX_RESERVE_BYTES);
    if free >= size.saturating_add(reserve) {
        return Ok(());
    }
    let (size, free, reserve) = (size.div_ceil(1 << 20), free >> 20, reserve >> 20);
    Err(io::Error::other(format!(
        "the host's disk has {free} MiB free, the next file needs {size} MiB, and {reserve} MiB must stay free; make room there"
    )))
}

/// A file system without a fixed number of inodes reports a total of zero.
fn has_inodes(free: u64, total: u64) -> io::Result<()> {
    let reserve = (total / RESERVE).min(MAX_RESERVE_INODES);
    if free >= reserve {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "the disk of its host has {free} free inodes, and {reserve} must stay free; delete files there"
    )))
}

#[cfg(test)]
mod tests {
    use tar::{Builder, Header};

    use super::*;

    const MIB: u64 = 1 << 20;
    const GIB: u64 = 1 << 30;

    /// Reads an archive with one entry of `size` zeros, after `prepare` has set the totals.
    fn read(
        name: &str,
        entry_type: EntryType,
        size: u64,
        prepare: fn(&mut Limits),
    ) -> io::Result<()> {
        let (mut builder, mut header) = (Builder::new(Vec::new()), Header::new_gnu());
        header.set_entry_type(entry_type);
        header.set_size(size);
        builder.append_data(&mut header, name, io::repeat(0).take(size))?;
        let bytes = builder.into_inner()?;
        let (mut archive, mut limits) = Limits::open(bytes.as_slice());
        prepare(&mut limits);
        for entry in archive.entries()? {
            limits.admit(&mut entry?)?;
        }
        Ok(())
    }

    #[test]
    fn an_archive_above_a_limit_is_rejected_with_that_limit() {
        let (file, directory) = (EntryType::Regular, EntryType::Directory);
        let deepest = format!("{}a", "d/".repeat(MAX_DEPTH));
        read(&deepest, file, MAX_HEADER_BYTES + MIB, |_| {}).unwrap();
        for (outcome, limit) in [
            (read(&deepest, directory, 0, |_| {}), "256 levels"),
            (
                read("a", EntryType::XHeader, MAX_HEADER_BYTES, |_| {}),
                "16 MiB of headers",
            ),
            (
                read("a", file, 0, |limits| limits.entries = MAX_ENTRIES),
                "20000000 entries",
            ),
            (
                read("a", file, 1, |limits| limits.bytes = MAX_BYTES),
                "64 TiB",
            ),
            (
                read("a", directory, 0, |limits| {
                    limits.directory_bytes = MAX_DIRECTORY_BYTES;
                }),
                "1 GiB",
            ),
        ] {
            let error = outcome.unwrap_err();
            assert!(error.to_string().contains(limit), "{error}");
        }
    }

    #[test]
    fn some_inodes_stay_free() {
        has_inodes(0, 0).unwrap();
        has_inodes(10_000, 1_000_000).unwrap();
        has_inodes(9_999, 1_000_000).unwrap_err();
    }

    #[test]
    fn a_twentieth_of_a_small_disk_stays_free_and_a_gibibyte_of_a_large_one() {
        fits(50 * MIB, 150 * MIB, 2000 * MIB).unwrap();
        let refused = fits(51 * MIB, 150 * MIB, 2000 * MIB).unwrap_err();
        let expected = "has 150 MiB free, the next file needs 51 MiB, and 100 MiB must stay";
        assert!(refused.to_string().contains(expected), "{refused}");
        fits(GIB, 2 * GIB, 1000 * GIB).unwrap();
        fits(GIB + 1, 2 * GIB, 1000 * GIB).unwrap_err();
        fits(u64::MAX, 2 * GIB, 1000 * GIB).unwrap_err();
    }
}
