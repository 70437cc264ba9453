//! An HTTP/1.1 server and client for the proxy.
//!
//! `server` reads requests from a client connection and passes them to a `Service`. `client` sends a request to a
//! target and reads the response. Both use `buffer` for reading, `body` for framing, and `hop` to drop hop-by-hop
//! headers. `clock` implements timeouts, and is also used for other protocols.

pub mod body;
mod buffer;
pub mod client;
mod clock;
mod encode;
pub mod hop;
mod interim;
#[cfg(test)]
mod mutation;
mod response;
pub mod server;
mod timer;

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

pub use clock::{Clock, Due, Limits, Stage};
pub use interim::Interim;
pub use response::{Headers, ResponseHead};
pub use timer::Timer;

/// State that a connection shares with its current request. With HTTP/2 each request has its own.
#[derive(Debug)]
pub struct Progress {
    pub clock: Clock,
    pub interim: Interim,
    /// Request body bytes consumed by the service.
    received: AtomicU64,
}

impl Progress {
    #[must_use]
    pub fn new(limits: Limits) -> Self {
        Self {
            clock: Clock::new(limits),
            interim: Interim::default(),
            received: AtomicU64::new(0),
        }
    }

    /// Starts a request whose head is complete. Returns the current time.
    pub fn begin(&self) -> Instant {
        self.interim.begin();
        self.received.store(0, Relaxed);
        self.clock.begin()
    }

    /// Records request body bytes consumed by the service.
    pub fn has_received(&self, bytes: usize) {
        let all = self.received() + bytes as u64;
        self.received.store(all, Relaxed);
    }

    /// Returns the number of request body bytes consumed.
    pub fn received(&self) -> u64 {
        self.received.load(Relaxed)
    }
}
