//! Backoff for tasks that fail to start.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Service;
use crate::Timestamp;

/// A task that exits sooner than this counts as a failed start. ECS applies no backoff to tasks that reached RUNNING,
/// but its restarts are slow enough not to need one.
pub(crate) const FAILED_START_WINDOW: Duration = Duration::from_secs(10);
/// The initial and maximum backoff.
const INITIAL_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(15 * 60);
/// Consecutive failures after which the service reports that it cannot start tasks.
const FAILURE_REPORT_THRESHOLD: u32 = 3;

/// Backoff state for task starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Attempts {
    /// Consecutive failures.
    pub failed: u32,
    /// No task is started before this.
    pub retry_at: Option<Timestamp>,
}

impl Attempts {
    /// Returns whether the next attempt has to wait.
    #[must_use]
    pub fn pause(&self, now: Timestamp) -> bool {
        self.retry_at
            .is_some_and(|retry_at| now.awaits(retry_at, pause_after(self.failed)))
    }

    /// Records a failed start. Returns whether the reporting threshold has just been reached.
    pub(crate) fn note_failed(&mut self, at: Timestamp) -> bool {
        // Tasks that were started together and fail together are one attempt.
        if self.pause(at) {
            return false;
        }
        self.failed = self.failed.saturating_add(1);
        self.retry_at = Some(at.after(pause_after(self.failed)));
        self.failed == FAILURE_REPORT_THRESHOLD
    }
}

impl Service {
    /// Returns the attempts of the newest deployment.
    pub(crate) fn attempts(&self) -> Attempts {
        Attempts {
            failed: self.failed_starts,
            retry_at: self.retry_at,
        }
    }

    /// Records a failed start in the primary deployment. Returns whether the reporting threshold has just been reached.
    pub(crate) fn note_failed_start(&mut self, at: Timestamp) -> bool {
        let mut attempts = self.attempts();
        let worth_telling = attempts.note_failed(at);
        (self.failed_starts, self.retry_at) = (attempts.failed, attempts.retry_at);
        worth_telling
    }

    /// Resets the backoff.
    pub(crate) fn forgive(&mut self) {
        self.failed_starts = 0;
        self.retry_at = None;
    }
}

fn pause_after(failures: u32) -> Duration {
    INITIAL_BACKOFF
        .saturating_mul(
            1_u32
                .checked_shl(failures.saturating_sub(1))
                .unwrap_or(u32::MAX),
        )
        .min(MAX_BACKOFF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_a_quarter_of_an_hour() {
        assert_eq!(pause_after(1), Duration::from_secs(1));
        assert_eq!(pause_after(4), Duration::from_secs(8));
        assert_eq!(pause_after(40), MAX_BACKOFF);
    }
}
