//! Detects leadership flapping, a sign that the network or a host is too slow for the election timeout.

use std::time::Duration;

use tokio::time::Instant;

/// This many leadership changes within [`FLAP_WINDOW`] count as flapping.
const FLAP_THRESHOLD: usize = 6;
const FLAP_WINDOW: Duration = Duration::from_secs(60);

/// Recent leadership changes.
#[derive(Debug, Default)]
pub(super) struct FlapDetector {
    changes: Vec<Instant>,
}

impl FlapDetector {
    /// Records a change and returns whether leadership is flapping. If so, resets the count to rate-limit the warning.
    pub(super) fn grows(&mut self, now: Instant) -> bool {
        self.changes.retain(|change| now - *change < FLAP_WINDOW);
        self.changes.push(now);
        let many = self.changes.len() >= FLAP_THRESHOLD;
        if many {
            self.changes.clear();
        }
        many
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_changes_within_a_minute_are_reported_once() {
        let mut flapping = FlapDetector::default();
        let begin = Instant::now();
        let mut grows_at = |seconds| flapping.grows(begin + Duration::from_secs(seconds));
        assert!((0..5).all(|second| !grows_at(second)));
        assert!(grows_at(59));
        assert!(!grows_at(60));
        assert!((2..20).all(|times| !grows_at(times * 61)));
    }
}
