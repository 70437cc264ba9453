//! How long the other side may take: one clock for each connection, and with HTTP/2 for each request.
//!
//! A clock knows since when nothing has moved; the stage says how long that may last. Where the client sets the pace, bytes buy time: each
//! moves that moment forward by the time it may take at the least rate, but never past now.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::task::Poll;
use std::time::{Duration, Instant};

const NANOSECONDS: u64 = 1_000_000_000;
/// How long a client that has closed its side may go without a byte of the answer. It may wait for the answer or be gone; nobody can tell.
const HALF_CLOSED: Duration = Duration::from_secs(5);
/// How long a closed listener waits for the first request of a connection. Clients do not retry a request that fails on a new connection.
const FIRST_REQUEST: Duration = Duration::from_secs(2);

/// How long the other side may take.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Between two requests, and for the head of one.
    pub idle: Duration,
    /// Without a byte while a request is under way.
    pub silence: Duration,
    /// The least bytes a second that a client must send of a body, or read of an answer that waits for it; 0 allows any rate.
    pub least_rate: u32,
}

/// What is under way on a connection, and so which side is waited for.
//
//   Idle ─► Head ─► Exchange ─► Idle      Exchange ◄─► Upload, Untimed, Blocked
//                       └────► Expired ─► Over
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// Nothing: the next request may come.
    Idle,
    /// Part of a request's head has come; more of it buys no time.
    Head,
    /// A request waits for its answer, or gets it as fast as it comes.
    Exchange,
    /// The client sends the body of its request, at its own pace.
    Upload,
    /// The request may be silent for any time: it waits for its turn, or is a gRPC call.
    Untimed,
    /// The client does not read what is written.
    Blocked,
    /// Nothing has moved for too long: the request must give up, and can still be answered.
    Expired,
    /// The request was not answered in time, and ends without an answer.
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

/// What is to be done when a timer has fired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    /// Nothing yet; check again at this moment.
    At(Instant),
    /// The request must be polled, so that it gives up; check again at this moment.
    Expired(Instant),
    /// The connection ends, at this stage.
    Over(Stage),
}

/// Shared by a connection and its request. Only one thread writes it. The fields are atomic because the compiler cannot know that.
#[derive(Debug)]
pub struct Clock {
    born: Instant,
    limits: Limits,
    /// Replaces both time limits, unless it is 0.
    timeout_seconds: AtomicU32,
    /// How much time a byte buys a slow client.
    nanoseconds_per_byte: u64,
    /// Nanoseconds from `born` until something last moved.
    quiet_since: AtomicU64,
    stage: AtomicU8,
    /// The client has closed its side.
    half_closed: AtomicBool,
}

impl Clock {
    #[must_use]
    pub fn new(limits: Limits) -> Self {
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
    pub fn set_timeout(&self, seconds: u32) {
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

    pub fn stage(&self) -> Stage {
        Stage::ALL[usize::from(self.stage.load(Relaxed))]
    }

    fn enter(&self, stage: Stage) {
        self.stage.store(stage as u8, Relaxed);
    }

    /// Returns the age of the connection when something last moved.
    pub fn age(&self) -> Duration {
        Duration::from_nanos(self.quiet_since.load(Relaxed))
    }

    /// Returns `None` unless the connection is new, and its first request is probably on its way.
    pub(crate) fn expects_first_request_until(&self, now: Instant) -> Option<Instant> {
        Some(self.born + FIRST_REQUEST).filter(|until| self.age().is_zero() && now < *until)
    }

    /// Begins a request, whose head is complete; returns the time.
    pub fn begin(&self) -> Instant {
        self.enter(Stage::Exchange);
        self.touch()
    }

    /// From now on, the client is waited for: it sends the body of its request.
    pub fn upload(&self) {
        self.enter(Stage::Upload);
    }

    /// The client is not waited for any more: its whole body has come, or the target has begun to answer. Then both may go on to talk, and any
    /// byte of either counts.
    pub fn uploaded(&self) {
        if self.stage() == Stage::Upload {
            self.begin();
        }
    }

    /// The request may be silent from now on.
    pub fn stop(&self) {
        self.enter(Stage::Untimed);
    }

    /// The client has closed its side of the connection.
    pub fn half_close(&self) {
        self.half_closed.store(true, Relaxed);
        self.touch();
    }

    pub fn is_half_closed(&self) -> bool {
        self.half_closed.load(Relaxed)
    }

    /// The answer is complete. The client's time runs since something last moved, or since `then` if that is later.
    pub fn end(&self, then: Instant) {
        self.enter(Stage::Idle);
        let moved = self.quiet_since.load(Relaxed);
        let then = moved.max(self.since_born(then));
        self.quiet_since.store(then, Relaxed);
    }

    /// Bytes have come from the client.
    pub fn read(&self, bytes: usize) {
        match self.stage() {
            Stage::Idle => self.enter(Stage::Head),
            Stage::Upload | Stage::Blocked => self.buy(bytes),
            Stage::Exchange => drop(self.touch()),
            Stage::Head | Stage::Untimed | Stage::Expired | Stage::Over => {}
        }
    }

    /// The bytes that have come do not begin a head.
    pub fn read_nothing(&self) {
        self.enter(Stage::Idle);
    }

    /// Something was written to the client, and more will follow.
    pub fn wrote(&self, polled: &Poll<io::Result<usize>>) {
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

    /// The end of an answer was written to the client. [`Clock::end`] follows at once and sets the clock. But if the client was slow to
    /// read, its time for the next request begins only now.
    pub fn wrote_all(&self, polled: &Poll<io::Result<usize>>) {
        if polled.is_pending() {
            self.wrote(polled);
        } else if self.stage() == Stage::Blocked {
            self.begin();
        }
    }

    pub fn is_expired(&self) -> bool {
        self.stage() == Stage::Expired
    }

    /// Returns whether nothing is under way, and has not been for a while.
    pub fn is_unused(&self, now: Instant, a_while: Duration) -> bool {
        self.stage() == Stage::Idle && now >= self.quiet_since() + a_while
    }

    pub fn due(&self, now: Instant) -> Due {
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
            // A client that does not read cannot be told, so its answer just ends.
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

    /// Returns when the timer must fire at the latest. Either limit can begin to run at any time, so the shorter one counts.
    pub fn latest(&self, now: Instant) -> Instant {
        let limits = self.limits();
        now + limits.idle.min(limits.silence)
    }

    fn quiet_since(&self) -> Instant {
        self.born + Duration::from_nanos(self.quiet_since.load(Relaxed))
    }

    /// Something has moved.
    pub fn touch(&self) -> Instant {
        let now = Instant::now();
        self.quiet_since.store(self.since_born(now), Relaxed);
        now
    }

    /// Bytes have moved at the client's pace: each buys the time that it may take at the least rate.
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
