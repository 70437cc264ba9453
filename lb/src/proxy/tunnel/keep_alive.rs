//! Detects TCP keep-alive probes, which the kernel answers without waking the load balancer.

use std::time::{Duration, Instant};

use tokio::net::TcpStream;

use crate::socket::received_segments;

/// The time between two checks, as a fraction of the idle timeout.
pub(super) const CHECKS_PER_TIMEOUT: u32 = 8;
/// The kernel's timestamps are this coarse.
const CLOCK_TICK: Duration = Duration::from_millis(20);

/// The time and the segment count of the last check of one socket.
#[derive(Debug, Default)]
pub(super) struct Probes(Option<(Instant, u32)>);

impl Probes {
    /// Returns whether the peer has sent probes, and nothing else, since the last call.
    pub(super) fn have_arrived(&mut self, stream: &TcpStream, now: Instant) -> bool {
        let Some((quiet_for, segments)) = received_segments(stream) else {
            return false;
        };
        let previous = self.0.replace((now, segments));
        previous.is_some_and(|(at, known)| segments != known && quiet_for > now - at + CLOCK_TICK)
    }
}
