//! The clock for heartbeat timeouts. It pauses while the server is overloaded, because heartbeats are then delayed too.
//! Otherwise the leader would replace healthy tasks and fall further behind.

use std::time::Duration;

use tokio::time::Instant;

/// A 2 s timeout spans at least eight rounds of the thread's run queue, however long each takes.
const TICK: Duration = Duration::from_millis(250);

/// Measures the time during which the server was responsive.
#[derive(Debug)]
pub(super) struct Clock {
    began: Instant,
    /// The total delay of all ticks.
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

    /// Records a tick and returns when the next one is due.
    pub(super) fn tick(&mut self) -> Instant {
        let now = Instant::now();
        self.missed += self.next_tick.map_or(Duration::ZERO, |tick| now - tick);
        *self.next_tick.insert(roadstead_client::tick::next(TICK))
    }
}
