//! Clones files with reflinks.
//!
//! The time depends on the number of extents, and every write to a cloned file adds some. XFS skips the extents that both files already
//! share, so there most of the work can be done before the pause.

use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::Path;

use rustix::fs::{IFlags, copy_file_range, ioctl_ficlone, ioctl_getflags, ioctl_setflags};

use crate::source::next_data;
use crate::work::Progress;

/// Writers wait while one range is cloned.
pub(crate) const RANGE: usize = 1 << 20;
const XFS: rustix::fs::FsWord = 0x5846_5342;

/// Tries a clone in a new directory. The file has unwritten data like a busy one, because ZFS clones an empty file but not that.
pub(crate) fn is_supported(scratch: &Path) -> io::Result<bool> {
    let mut original = File::create_new(scratch.join("original"))?;
    original.write_all(&[1; 4096])?;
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
    match ioctl_ficlone(&copy, original) {
        // ZFS cannot clone blocks that it has not written yet.
        Err(rustix::io::Errno::AGAIN) => replace_content(original, &copy),
        result => Ok(result?),
    }
}

fn replace_content(mut original: &File, mut copy: &File) -> io::Result<()> {
    copy.set_len(0)?;
    original.rewind()?;
    io::copy(&mut original, &mut copy).map(drop)
}

fn open(path: &Path) -> io::Result<File> {
    File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
}
