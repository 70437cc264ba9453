//! Per-worker connection pools for one target, so that connections never move between cores.
//!
//! Only a drain locks another worker's pool, so the locks are rarely contended.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Http1Connection;

/// A bounded list of connections for each worker.
#[derive(Debug)]
pub(super) struct PerWorkerPool<T> {
    max: usize,
    workers: Box<[Mutex<Vec<T>>]>,
}

impl<T> PerWorkerPool<T> {
    /// Creates a pool that holds up to `max` connections per worker.
    pub(super) fn new(workers: usize, max: usize) -> Self {
        Self {
            max,
            workers: (0..workers).map(|_| Mutex::default()).collect(),
        }
    }

    /// Calls `act` with a worker's connections.
    pub(super) fn with<R>(&self, worker: usize, act: impl FnOnce(&mut Vec<T>) -> R) -> R {
        act(&mut self.workers[worker].lock())
    }

    /// Adds a connection, unless the pool is full or `closed`, checked under the lock, returns true.
    pub(super) fn put(&self, worker: usize, one: T, closed: impl Fn() -> bool) {
        self.with(worker, |kept| {
            if kept.len() < self.max && !closed() {
                kept.push(one);
            }
        });
    }

    /// Drops all connections. Make `closed` return true first, so that none is added afterward.
    pub(super) fn clear(&self) {
        for kept in &self.workers {
            let kept = std::mem::take(&mut *kept.lock());
            // Dropped outside the lock, because closing takes time.
            drop(kept);
        }
    }
}

/// The unused connections to one target that speaks HTTP/1.1. Boxed, because each request takes one out and puts it back.
#[derive(Debug)]
pub(crate) struct Pool(PerWorkerPool<Box<Http1Connection>>);

impl Pool {
    /// Returns a pool that keeps at most `max` connections for each worker.
    pub(crate) fn new(workers: usize, max: usize) -> Self {
        Self(PerWorkerPool::new(workers, max))
    }

    /// Returns the most recently used connection that has been idle for less than `age`.
    ///
    /// The target may be closing it concurrently, which the exchange will detect.
    pub(crate) fn take(
        &self,
        worker: usize,
        now: Instant,
        age: Duration,
    ) -> Option<Box<Http1Connection>> {
        let is_fresh = |connection: &mut Box<Http1Connection>| {
            now.saturating_duration_since(connection.idle_since) < age
        };
        self.0.with(worker, |connections| {
            std::iter::from_fn(|| connections.pop_if(is_fresh))
                .find_map(|mut connection| connection.is_idle().then_some(connection))
        })
    }

    /// Returns a connection to the pool, unless the pool is full or `closed`, checked under the lock, returns true. A
    /// connection is not reused if the target asked to close it or did not read the whole request.
    pub(crate) fn put(
        &self,
        worker: usize,
        mut connection: Box<Http1Connection>,
        closed: impl Fn() -> bool,
    ) {
        if connection.release() {
            self.0.put(worker, connection, closed);
        }
    }

    /// Closes the connections of a worker that are older than `age` or that the target has closed.
    pub(crate) fn trim(&self, worker: usize, age: Duration) {
        self.0.with(worker, |connections| {
            connections.retain_mut(|connection| {
                connection.idle_since.elapsed() < age && connection.is_idle()
            });
        });
    }

    /// Closes every connection.
    pub(crate) fn clear(&self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_kept_for_a_target_that_drains_or_beyond_the_bound() {
        let kept = PerWorkerPool::new(2, 1);
        kept.put(0, 'a', || false);
        kept.put(0, 'b', || false);
        kept.put(1, 'c', || true);
        assert_eq!(kept.with(0, |kept| kept.clone()), ['a']);
        assert!(kept.with(1, |kept| kept.is_empty()));
        kept.clear();
        assert!(kept.with(0, |kept| kept.is_empty()));
    }
}
