//! Clones files with reflinks.
//!
//! The time depends on the number of extents, and every write to a cloned file adds some. XFS skips the extents that both files already
//! share, so there most of the work can be done before the pause.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{IFlags, copy_file_range, ioctl_ficlone, ioctl_getflags, ioctl_setflags};

use crate::source::next_data;
use crate::work::Progress;

/// Writers wait while one range is cloned.
pub(crate) const RANGE: usize = 1 << 20;
const XFS: rustix::fs::FsWord = 0x5846_5342;

/// Tries a clone in a new directory.
pub(crate) fn is_supported(scratch: &Path) -> io::Result<bool> {
    let original = File::create_new(scratch.join("original"))?;
    Ok(ioctl_ficlone(File::create_new(scratch.join("clone"))?, original).is_ok())
}

/// Makes a later [`clone`] to the same path quick, while the file is in use. The copy is not consistent.
pub(crate) fn prepare(original: &File, path: &Path, progress: &Progress) -> io::Result<()> {
    if rustix::fs::fstatfs(original)?.f_type != XFS {
        return Ok(());
    }
    let (copy, size, mut offset) = (open(path)?, original.metadata()?.len(), 0);
    loop {
        offset = next_data(original, offset)? / RANGE as u64 * RANGE as u64;
        if size.saturating_sub(offset) < RANGE as u64 {
            return Ok(());
        }
        let (mut from, mut to) = (offset, offset);
        copy_file_range(original, Some(&mut from), &copy, Some(&mut to), RANGE)?;
        offset += RANGE as u64;
        progress.advance(RANGE)?;
    }
}

/// Makes the file at `path` an exact copy.
pub(crate) fn clone(original: &File, path: &Path) -> io::Result<()> {
    let (copy, size) = (open(path)?, original.metadata()?.len());
    // Databases on btrfs often disable copy-on-write, and such a file can be cloned only to another such file.
    if ioctl_getflags(original).is_ok_and(|flags| flags.contains(IFlags::NOCOW)) {
        ioctl_setflags(&copy, IFlags::NOCOW)?;
    }
    if copy.metadata()?.len() > size {
        copy.set_len(size)?;
    }
    Ok(ioctl_ficlone(copy, original)?)
}

fn open(path: &Path) -> io::Result<File> {
    File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
}
