//! Inactivity timeouts: one clock per connection and, with HTTP/2, per request.
//!
//! A clock records the time of the last activity, and the current stage selects the timeout. When the client sets the
//! pace, a minimum transfer rate applies: each byte advances the last activity time by its duration at that rate, but
//! never past the present.

mod timer;

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::task::Poll;
use std::time::{Duration, Instant};

pub(crate) use timer::Timer;

const NANOSECONDS: u64 = 1_000_000_000;
/// The response inactivity timeout after a client half-closes. A client that is still waiting is indistinguishable from
/// one that is gone.
const HALF_CLOSED: Duration = Duration::from_secs(5);
/// How long a closed listener waits for the first request of a connection. Clients do not retry a request that fails on a new connection.
const FIRST_REQUEST: Duration = Duration::from_secs(2);

/// Timeouts and the minimum transfer rate.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// The timeout between requests, and for reading a request head.
    pub(crate) idle: Duration,
    /// The inactivity timeout during a request.
    pub(crate) silence: Duration,
    /// The minimum bytes per second at which a client must send a body or read a pending response. 0 disables the
    /// limit.
    pub(crate) least_rate: u32,
}

/// A connection's state, which determines the applicable timeout.
//
//   Idle ─► Head ─► Exchange ─► Idle      Exchange ◄─► Upload, Untimed, Blocked
//                       └────► Expired ─► Over
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Waiting for the next request.
    Idle,
    /// Reading a request head. Further bytes do not extend the deadline.
    Head,
    /// Waiting for the response, or forwarding it without backpressure.
    Exchange,
    /// The client sends the body of its request, at its own pace.
    Upload,
    /// No timeout applies, because the request is queued or is a gRPC call.
    Untimed,
    /// Writes are blocked because the client is not reading.
    Blocked,
    /// The request timed out and must abort, but an error response can still be sent.
    Expired,
    /// The request timed out and ends without a response.
    Over,
}

impl Stage {
    const ALL: [Self; 8] = [
        Self::Idle,
        Self::Head,
        Self::Exchange,
        Self::Upload,
        Self::Untimed,
        Self::Blocked,
        Self::Expired,
        Self::Over,
    ];
}

/// The action to take when the timer fires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Due {
    /// Check again at this time.
    At(Instant),
    /// Poll the request so that it aborts, and check again at this time.
    Expired(Instant),
    /// Close the connection, which timed out in this stage.
    Over(Stage),
}

/// Shared by a connection and its request. Only one thread writes it. The fields are atomic because the compiler cannot know that.
#[derive(Debug)]
pub(crate) struct Clock {
    born: Instant,
    limits: Limits,
    /// Replaces both time limits, unless it is 0.
    timeout_seconds: AtomicU32,
    /// The time credited to a slow client for each byte.
    nanoseconds_per_byte: u64,
    /// The time of the last activity, in nanoseconds since `born`.
    quiet_since: AtomicU64,
    stage: AtomicU8,
    /// The client has closed its side.
    half_closed: AtomicBool,
}

impl Clock {
    pub(crate) fn new(limits: Limits) -> Self {
        let rate = u64::from(limits.least_rate);
        Self {
            born: Instant::now(),
            limits,
            timeout_seconds: AtomicU32::new(0),
            nanoseconds_per_byte: NANOSECONDS.checked_div(rate).unwrap_or(u64::MAX),
            quiet_since: AtomicU64::new(0),
            stage: AtomicU8::new(Stage::Idle as u8),
            half_closed: AtomicBool::new(false),
        }
    }

    /// Replaces both time limits, or restores them if `seconds` is 0. A timer that is already set does not move.
    pub(crate) fn set_timeout(&self, seconds: u32) {
        self.timeout_seconds.store(seconds, Relaxed);
    }

    fn limits(&self) -> Limits {
        let timeout = Duration::from_secs(self.timeout_seconds.load(Relaxed).into());
        if timeout.is_zero() {
            self.limits
        } else {
            Limits {
                idle: timeout,
                silence: timeout,
                ..self.limits
            }
        }
    }

    pub(crate) fn stage(&self) -> Stage {
        Stage::ALL[usize::from(self.stage.load(Relaxed))]
    }

    fn enter(&self, stage: Stage) {
        self.stage.store(stage as u8, Relaxed);
    }

    /// Returns the connection's age at its last activity.
    pub(crate) fn age(&self) -> Duration {
        Duration::from_nanos(self.quiet_since.load(Relaxed))
    }

    /// Returns `None` unless the connection is new, and its first request is probably on its way.
    pub(crate) fn expects_first_request_until(&self, now: Instant) -> Option<Instant> {
        Some(self.born + FIRST_REQUEST).filter(|until| self.age().is_zero() && now < *until)
    }

    /// Starts a request whose head is complete. Returns the current time.
    pub(crate) fn begin(&self) -> Instant {
        self.enter(Stage::Exchange);
        self.touch()
    }

    /// Starts waiting for the request body.
    pub(crate) fn upload(&self) {
        self.enter(Stage::Upload);
    }

    /// Ends the upload stage, because the body is complete or the target has started responding. From now on, a byte in
    /// either direction resets the timeout.
    pub(crate) fn uploaded(&self) {
        if self.stage() == Stage::Upload {
            self.begin();
        }
    }

    /// Disables the timeout for this request.
    pub(crate) fn stop(&self) {
        self.enter(Stage::Untimed);
    }

    /// Records that the client half-closed the connection.
    pub(crate) fn half_close(&self) {
        self.half_closed.store(true, Relaxed);
        self.touch();
    }

    pub(crate) fn is_half_closed(&self) -> bool {
        self.half_closed.load(Relaxed)
    }

    /// Marks the response complete, which starts the idle timeout.
    pub(crate) fn end(&self) {
        self.enter(Stage::Idle);
        self.touch();
    }

    /// Records bytes read from the client.
    pub(crate) fn read(&self, bytes: usize) {
        match self.stage() {
            Stage::Idle => self.enter(Stage::Head),
            Stage::Upload | Stage::Blocked => self.buy(bytes),
            Stage::Exchange => drop(self.touch()),
            Stage::Head | Stage::Untimed | Stage::Expired | Stage::Over => {}
        }
    }

    /// Records a write to the client.
    pub(crate) fn wrote(&self, polled: &Poll<io::Result<usize>>) {
        match (self.stage(), polled) {
            (Stage::Exchange | Stage::Upload, Poll::Pending) => {
                self.enter(Stage::Blocked);
            }
            (Stage::Blocked, Poll::Ready(Ok(bytes))) => {
                self.enter(Stage::Exchange);
                self.buy(*bytes);
            }
            (Stage::Exchange | Stage::Upload, Poll::Ready(Ok(_))) => drop(self.touch()),
            (_, Poll::Ready(_) | Poll::Pending) => {}
        }
    }

    pub(crate) fn is_expired(&self) -> bool {
        self.stage() == Stage::Expired
    }

    /// Returns whether the connection has been idle for at least the given duration.
    pub(crate) fn is_unused(&self, now: Instant, a_while: Duration) -> bool {
        self.stage() == Stage::Idle && now >= self.quiet_since() + a_while
    }

    pub(crate) fn due(&self, now: Instant) -> Due {
        let (stage, half_closed) = (self.stage(), self.is_half_closed());
        let limits = self.limits();
        let limit = match stage {
            Stage::Idle | Stage::Head => limits.idle,
            Stage::Untimed => return Due::At(self.latest(now)),
            Stage::Exchange | Stage::Upload if half_closed => limits.silence.min(HALF_CLOSED),
            Stage::Exchange | Stage::Upload | Stage::Blocked => limits.silence,
            Stage::Expired => limits.idle.min(limits.silence),
            Stage::Over => return Due::Over(stage),
        };
        let (end, latest) = (self.quiet_since() + limit, self.latest(now));
        if now < end {
            return Due::At(end.min(latest));
        }
        match stage {
            Stage::Exchange | Stage::Upload if !half_closed => {
                self.enter(Stage::Expired);
                self.quiet_since.store(self.since_born(now), Relaxed);
                Due::Expired(latest)
            }
            // A client that is not reading cannot receive an error, so end the response.
            Stage::Blocked | Stage::Expired => {
                self.enter(Stage::Over);
                Due::Over(stage)
            }
            Stage::Idle
            | Stage::Head
            | Stage::Exchange
            | Stage::Upload
            | Stage::Untimed
            | Stage::Over => Due::Over(stage),
        }
    }

    /// Returns the latest time for the next check. Uses the shorter timeout, because either can start at any moment.
    pub(crate) fn latest(&self, now: Instant) -> Instant {
        let limits = self.limits();
        now + limits.idle.min(limits.silence)
    }

    fn quiet_since(&self) -> Instant {
        self.born + Duration::from_nanos(self.quiet_since.load(Relaxed))
    }

    /// Records activity and returns the current time.
    pub(crate) fn touch(&self) -> Instant {
        let now = Instant::now();
        self.quiet_since.store(self.since_born(now), Relaxed);
        now
    }

    /// Credits the client with the time that `bytes` would take at the minimum rate.
    fn buy(&self, bytes: usize) {
        let now = self.since_born(Instant::now());
        let bought = u64::try_from(bytes).unwrap_or(u64::MAX);
        let bought = bought.saturating_mul(self.nanoseconds_per_byte);
        let quiet = self.quiet_since.load(Relaxed).saturating_add(bought);
        self.quiet_since.store(quiet.min(now), Relaxed);
    }

    fn since_born(&self, now: Instant) -> u64 {
        let since = now.saturating_duration_since(self.born);
        u64::try_from(since.as_nanos()).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests;
