//! Exponential backoff with jitter, so that the clients of a restarted server do not all retry at once.

use std::time::Duration;

/// Retry delays for one caller.
#[derive(Debug, Clone)]
pub struct Backoff {
    first: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    /// Creates a backoff that starts at `first` and is capped at `max`.
    #[must_use]
    pub fn new(first: Duration, max: Duration) -> Self {
        Self {
            first,
            max,
            next: first,
        }
    }

    /// Returns the next delay, chosen at random between 50% and 100% of the current backoff.
    pub fn pause(&mut self) -> Duration {
        let pause = self.next;
        self.next = (self.next * 2).min(self.max);
        pause.mul_f64(rand::random_range(0.5..=1.0))
    }

    /// Resets the backoff after a success.
    pub fn reset(&mut self) {
        self.next = self.first;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_to_the_most_and_begin_again_after_a_reset() {
        let second = Duration::from_secs(1);
        let mut backoff = Backoff::new(second, second * 4);
        for base in [1, 2, 4, 4] {
            let pause = backoff.pause();
            assert!(
                pause >= second * base / 2 && pause <= second * base,
                "{pause:?} for base {base}"
            );
        }
        backoff.reset();
        assert!(backoff.pause() <= second);
    }
}
