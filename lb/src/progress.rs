//! State that a client connection shares with its current request. With HTTP/2 each request has its own.

mod interim;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use crate::clock::{Clock, Limits};
use interim::Interim;

#[derive(Debug)]
pub(crate) struct Progress {
    pub(crate) clock: Clock,
    pub(crate) interim: Interim,
    /// Request body bytes that have been forwarded.
    received: AtomicU64,
    is_uploading: AtomicBool,
}

impl Progress {
    pub(crate) fn new(limits: Limits) -> Self {
        Self {
            clock: Clock::new(limits),
            interim: Interim::default(),
            received: AtomicU64::new(0),
            is_uploading: AtomicBool::new(false),
        }
    }

    /// Starts a request whose head is complete. Returns the current time.
    pub(crate) fn begin(&self) -> Instant {
        self.received.store(0, Relaxed);
        self.clock.begin()
    }

    pub(crate) fn add_received(&self, bytes: usize) {
        let all = self.received() + bytes as u64;
        self.received.store(all, Relaxed);
    }

    pub(crate) fn received(&self) -> u64 {
        self.received.load(Relaxed)
    }

    pub(crate) fn begin_upload(&self) {
        self.is_uploading.store(true, Relaxed);
    }

    pub(crate) fn end_upload(&self) {
        self.is_uploading.store(false, Relaxed);
        self.clock.uploaded();
    }

    /// Returns whether part of an HTTP/1.1 request's body is still unread.
    pub(crate) fn is_uploading(&self) -> bool {
        self.is_uploading.load(Relaxed)
    }
}
