//! Threads, progress, cancellation and errors.

use std::fmt::Display;
use std::io;
use std::num::NonZero;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

use parking_lot::Mutex;

/// Each thread needs about 25 MiB.
const MAX_THREADS: usize = 4;
/// A fifth of a disk stays free, but at most this much. It is above the level at which a host reports disk pressure.
pub(crate) const DRAFT_RESERVE: u64 = 2 << 30;
/// Snapshots stay for days, so they leave room for the host's own volumes to grow.
pub(crate) const REPOSITORY_RESERVE: u64 = 10 << 30;

/// Shared between a job and its observer.
#[derive(Debug, Default)]
pub struct Progress {
    done: AtomicU64,
    total: AtomicU64,
    cancelled: AtomicBool,
}

impl Progress {
    /// Makes the job fail at its next block.
    pub fn cancel(&self) {
        self.cancelled.store(true, Relaxed);
    }

    /// Returns the finished and the total bytes of the current step.
    pub fn bytes(&self) -> (u64, u64) {
        (self.done.load(Relaxed), self.total.load(Relaxed))
    }

    /// Fails if the job is cancelled.
    pub fn check(&self) -> io::Result<()> {
        if self.cancelled.load(Relaxed) {
            return Err(io::Error::other("cancelled"));
        }
        Ok(())
    }

    /// Begins a step.
    pub fn start(&self, total: u64) {
        self.done.store(0, Relaxed);
        self.total.store(total, Relaxed);
    }

    pub(crate) fn advance(&self, bytes: usize) -> io::Result<()> {
        self.done.fetch_add(bytes as u64, Relaxed);
        self.check()
    }
}

/// Runs `worker` on several threads that share one queue. The first error empties the queue.
pub(crate) fn parallel<T: Send>(
    items: Vec<T>,
    worker: impl Fn(&mut dyn Iterator<Item = T>) -> io::Result<()> + Sync,
) -> io::Result<()> {
    let threads = std::thread::available_parallelism()
        .map_or(1, NonZero::get)
        .min(MAX_THREADS)
        .min(items.len());
    let (queue, failure) = (Mutex::new(items.into_iter()), Mutex::new(None));
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                if let Err(error) = worker(&mut std::iter::from_fn(|| queue.lock().next())) {
                    *queue.lock() = Vec::new().into_iter();
                    failure.lock().get_or_insert(error);
                }
            });
        }
    });
    failure.into_inner().map_or(Ok(()), Err)
}

/// Fails if a write would take the space that running tasks need.
pub(crate) fn check_space(directory: &Path, bytes: u64, max_reserve: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(directory)?;
    let (free, reserve) = (
        disk.f_bavail * disk.f_frsize,
        (disk.f_blocks * disk.f_frsize / 5).min(max_reserve),
    );
    if free >= bytes.saturating_add(reserve) {
        return Ok(());
    }
    Err(io::Error::new(
        io::ErrorKind::StorageFull,
        format!(
            "the disk is full: {} MiB are free, the next write needs {} MiB, and {} MiB must stay free for tasks",
            free >> 20,
            bytes.div_ceil(1 << 20),
            reserve >> 20
        ),
    ))
}

/// Returns whether an error means that stored data is damaged or missing, so that a retry cannot help.
pub fn is_damage(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::InvalidData
}

pub(crate) fn damage(message: impl Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.to_string())
}

/// Converts damage to `None`.
pub(crate) fn unless_damaged<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_damage(&error) => Ok(None),
        other => other.map(Some),
    }
}

/// Adds the operation and the path to an error.
pub(crate) fn cannot(operation: &str, path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| {
        io::Error::new(
            error.kind(),
            format!("cannot {operation} {path:?}: {error}"),
        )
    }
}
