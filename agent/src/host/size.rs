//! Measures a directory tree.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Instant;

/// stat(2) counts blocks of this size on every file system.
const BLOCK_BYTES: u64 = 512;

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Size {
    /// On disk, so the holes of a sparse file do not count.
    pub(crate) bytes: u64,
    /// Of the newest entry, in seconds since the epoch.
    pub(crate) modified_at: u32,
    /// Whether the deadline passed before every entry was counted.
    pub(crate) partial: bool,
}

/// Does not follow symbolic links. Entries that disappear meanwhile are skipped.
pub(crate) fn directory_size(root: &Path, deadline: Instant) -> Size {
    let mut size = Size::default();
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            if Instant::now() > deadline {
                return Size {
                    partial: true,
                    ..size
                };
            }
            let Ok(metadata) = entry.metadata() else {
                continue;
            };
            if metadata.is_dir() {
                directories.push(entry.path());
            }
            // Each hard link counts for its share of the file.
            let links = if metadata.is_dir() {
                1
            } else {
                metadata.nlink().max(1)
            };
            size.bytes += metadata.blocks() * BLOCK_BYTES / links;
            size.modified_at = size
                .modified_at
                .max(u32::try_from(metadata.mtime()).unwrap_or(0));
        }
    }
    size
}
