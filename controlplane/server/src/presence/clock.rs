//! The clock by which silence is measured. It stands still while the server is behind with its work: heartbeats wait then too, and
//! a leader that took that for silence would replace tasks that are well, and fall further behind.

use std::time::Duration;

use tokio::time::Instant;

/// A timeout of 2 s lasts for eight turns of everything that waits for the server's thread, however long those take.
const TICK: Duration = Duration::from_millis(250);

/// Counts the time in which the server has listened.
#[derive(Debug)]
pub(super) struct Clock {
    began: Instant,
    /// By so much all ticks together were late.
    missed: Duration,
    next_tick: Option<Instant>,
}

impl Default for Clock {
    fn default() -> Self {
        Self {
            began: Instant::now(),
            missed: Duration::ZERO,
            next_tick: None,
        }
    }
}

impl Clock {
    pub(super) fn now(&self) -> Duration {
        let now = Instant::now();
        let listened_until = self.next_tick.map_or(now, |tick| tick.min(now));
        (listened_until - self.began).saturating_sub(self.missed)
    }

    pub(super) fn since(&self, earlier: Duration) -> Duration {
        self.now().saturating_sub(earlier)
    }

    /// Notes that the server listens, and returns when to do that again.
    pub(super) fn tick(&mut self) -> Instant {
        let now = Instant::now();
        self.missed += self.next_tick.map_or(Duration::ZERO, |tick| now - tick);
        *self.next_tick.insert(now + TICK)
    }
}
