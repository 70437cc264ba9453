//! Free disk space thresholds. The raft log must always have room to grow.

use std::path::Path;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use roadstead_client::tick;
use tracing::warn;

/// Below this much free space, a server stops participating cleanly instead of failing in the middle of a write.
const MIN_FREE_BYTES: u64 = 16 << 20;
/// Free space at which the server resumes. It is above the stop threshold to prevent flapping.
const RESUME_FREE_BYTES: u64 = 32 << 20;
/// Free space that container logs must leave.
const ENOUGH_FOR_LOGS: u64 = 256 << 20;
/// Free space that images must leave, which includes room for logs.
pub(crate) const ENOUGH_FOR_IMAGES: u64 = 512 << 20;
/// Free space that backups must leave. They can use space that logs cannot.
const ENOUGH_FOR_BACKUPS: u64 = 64 << 20;
const DISK_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The disk has too little free space.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("the disk is full: {} MiB are left of the {} MiB that a server needs", .free >> 20, RESUME_FREE_BYTES >> 20)]
pub struct DiskFull {
    /// Free bytes.
    pub free: u64,
}

/// Fails if the disk is too full for the server to keep running.
pub(crate) fn check(directory: &Path) -> Result<(), DiskFull> {
    check_for(directory, MIN_FREE_BYTES)
}

/// Returns whether there would be room for logs if `more` additional bytes were free.
pub(crate) fn has_room_for_logs(directory: &Path, more: u64) -> bool {
    check_for(directory, ENOUGH_FOR_LOGS.saturating_sub(more)).is_ok()
}

/// Uses the threshold at which an agent reports disk pressure.
pub(crate) fn is_under_pressure(directory: &Path) -> bool {
    check_for(directory, share(directory, 15).min(1536 << 20)).is_err()
}

/// Returns whether there is room for `bytes` of image data.
pub(crate) fn has_room_for_images(directory: &Path, bytes: u64) -> bool {
    check_for(directory, ENOUGH_FOR_IMAGES.saturating_add(bytes)).is_ok()
}

/// Returns whether a backup has room to grow.
pub(crate) fn has_room_for_backups(directory: &Path) -> bool {
    check_for(directory, ENOUGH_FOR_BACKUPS).is_ok()
}

/// Returns `percent` of the disk size in bytes, or `u64::MAX` if the size cannot be read.
pub(crate) fn share(directory: &Path, percent: u8) -> u64 {
    statvfs(directory).map_or(u64::MAX, |disk| {
        disk.blocks() * disk.fragment_size() / 100 * u64::from(percent)
    })
}

/// Waits until the disk is full.
pub(crate) async fn until_full(directory: &Path) -> DiskFull {
    loop {
        if let Err(full) = check_for(directory, MIN_FREE_BYTES) {
            return full;
        }
        tick::wait(DISK_POLL_INTERVAL).await;
    }
}

/// Waits until there is enough space for the server to resume.
pub(crate) async fn until_enough(directory: &Path) {
    while check_for(directory, RESUME_FREE_BYTES).is_err() {
        tick::wait(DISK_POLL_INTERVAL).await;
    }
}

fn check_for(directory: &Path, needed: u64) -> Result<(), DiskFull> {
    let free = match statvfs(directory) {
        Ok(found) => found.blocks_available() * found.fragment_size(),
        Err(error) => {
            // Assume there is space. A write to the raft log will report any real problem.
            warn!(directory = %directory.display(), error = &error as &dyn std::error::Error, "cannot read disk usage");
            return Ok(());
        }
    };
    if free < needed {
        return Err(DiskFull { free });
    }
    Ok(())
}
