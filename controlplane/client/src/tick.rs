//! Timers for periodic work, which expire together.
//!
//! Waking an idle thread costs more than most periodic checks do. Dozens of loops with their own phases would wake a role dozens of
//! times a second, so all short periods count from one instant.

use std::sync::OnceLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep_until};

/// Only multiples of this period are aligned.
const STEP: Duration = Duration::from_millis(250);
/// A longer period causes few wake-ups, and may be a rate limit, which must not be shortened.
const MAX_ALIGNED: Duration = Duration::from_secs(5);

static ORIGIN: OnceLock<Instant> = OnceLock::new();

/// Aligns this process's timers from now on. Simulations do not call it, because each of them has its own clock.
pub fn align() {
    ORIGIN.get_or_init(Instant::now);
}

/// Returns when periodic work is next due, which is at most `period` from now.
#[must_use]
pub fn next(period: Duration) -> Instant {
    let now = Instant::now();
    let elapsed = ORIGIN.get().map_or(Duration::ZERO, |origin| now - *origin);
    now + remaining(period, elapsed)
}

/// Waits until [`next`].
pub fn wait(period: Duration) -> Sleep {
    sleep_until(next(period))
}

fn remaining(period: Duration, elapsed: Duration) -> Duration {
    let nanos = period.as_nanos();
    if period.is_zero() || period > MAX_ALIGNED || !nanos.is_multiple_of(STEP.as_nanos()) {
        return period;
    }
    Duration::from_nanos_u128(nanos - elapsed.as_nanos() % nanos)
}

/// Like [`tokio::time::Interval`], but aligned. The first tick is immediate, and missed ticks are skipped.
#[derive(Debug)]
pub struct Ticks {
    period: Duration,
    due: Instant,
}

impl Ticks {
    #[must_use]
    pub fn new(period: Duration) -> Self {
        Self {
            period,
            due: Instant::now(),
        }
    }

    /// This is cancel safe.
    pub async fn tick(&mut self) {
        sleep_until(self.due).await;
        self.due = next(self.period);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn due(period_ms: u64, elapsed_ms: u64) -> u128 {
        let elapsed = Duration::from_millis(elapsed_ms);
        (elapsed + remaining(Duration::from_millis(period_ms), elapsed)).as_millis()
    }

    #[test]
    fn short_periods_end_together() {
        assert_eq!([due(250, 1751), due(500, 1500), due(1000, 1003)], [2000; 3]);
    }

    #[test]
    fn other_periods_are_not_shortened() {
        assert_eq!([due(0, 7), due(100, 7), due(30_000, 7)], [7, 107, 30_007]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_cancelled_wait_does_not_postpone_the_tick() {
        let (start, mut ticks) = (Instant::now(), Ticks::new(Duration::from_secs(1)));
        ticks.tick().await;
        assert_eq!(start.elapsed(), Duration::ZERO);

        tokio::time::timeout(STEP, ticks.tick()).await.unwrap_err();
        ticks.tick().await;
        assert_eq!(start.elapsed(), Duration::from_secs(1));
    }
}
