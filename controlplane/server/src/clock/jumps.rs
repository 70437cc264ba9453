//! Detects jumps of the time of day, by comparing it with a monotonic clock.

use std::time::Duration;

use roadstead_core::Timestamp;
use serde::{Deserialize, Serialize};

/// Smaller steps are accepted at once. They include a restart, a suspended machine and a wrong time zone.
const MAX_STEP_MS: i64 = 24 * 3600 * 1000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Jumps {
    last: Option<Timestamp>,
    /// The sum of the jumps, so that a correction cancels the jump before it.
    offset_ms: i64,
    /// The monotonic clock at `last`. It restarts with the process, so the time in which no server ran counts as a step.
    #[serde(skip)]
    uptime: Duration,
}

impl Jumps {
    /// Returns the time without the forward jumps. A jump may have been right, so the result catches up at twice the normal speed.
    pub(crate) fn filter(&mut self, now: Timestamp, uptime: Duration) -> Timestamp {
        let millis = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        let elapsed = (millis(uptime) - millis(self.uptime)).max(0);
        let step = self.last.map_or(0, |last| {
            now.0.saturating_sub(last.0).saturating_sub(elapsed)
        });
        self.offset_ms -= self.offset_ms.clamp(-elapsed, elapsed);
        if step.saturating_abs() > MAX_STEP_MS {
            self.offset_ms = self.offset_ms.saturating_add(step);
            if self.offset_ms.saturating_abs() <= MAX_STEP_MS {
                self.offset_ms = 0;
            }
        }
        (self.last, self.uptime) = (Some(now), uptime);
        Timestamp(now.0.saturating_sub(self.offset_ms.max(0)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;
    const YEAR: i64 = 365 * 24;
    const START: i64 = 500_000;

    /// Both arguments and the result are hours since the start.
    fn read(jumps: &mut Jumps, wall: i64, uptime: u64) -> i64 {
        jumps
            .filter(
                Timestamp((START + wall) * HOUR),
                Duration::from_hours(uptime),
            )
            .0
            / HOUR
            - START
    }

    fn started() -> Jumps {
        let mut jumps = Jumps::default();
        assert_eq!(read(&mut jumps, 0, 0), 0);
        jumps
    }

    fn restarted(jumps: Jumps) -> Jumps {
        serde_json::from_str(&serde_json::to_string(&jumps).unwrap()).unwrap()
    }

    #[test]
    fn a_jump_of_a_year_is_ignored_until_it_is_corrected() {
        let mut jumps = started();
        assert_eq!(read(&mut jumps, YEAR + 1, 1), 1);
        assert_eq!(read(&mut jumps, YEAR + 2, 2), 3);
        assert_eq!(read(&mut jumps, 3, 3), 3);
        assert_eq!(read(&mut jumps, 100, 100), 100);
    }

    #[test]
    fn a_jump_is_ignored_across_restarts() {
        let mut jumps = restarted(started());
        assert_eq!(read(&mut jumps, YEAR, 0), 0);
        assert_eq!(read(&mut restarted(jumps), YEAR + 1, 0), 1);
    }

    #[test]
    fn a_short_downtime_counts_at_once_and_a_long_one_gradually() {
        assert_eq!(read(&mut restarted(started()), 20, 0), 20);
        let mut jumps = restarted(started());
        assert_eq!(
            [0_u8, 24, 48, 72].map(|up| read(&mut jumps, 48 + i64::from(up), up.into())),
            [0, 48, 96, 120]
        );
    }

    #[test]
    fn correcting_a_clock_that_was_behind_is_no_jump() {
        let mut jumps = started();
        assert_eq!(read(&mut jumps, 1 - YEAR, 1), 1 - YEAR);
        assert_eq!(read(&mut jumps, 2, 2), 2);
    }
}
