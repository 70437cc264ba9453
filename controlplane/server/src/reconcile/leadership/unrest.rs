//! Notices that servers elect again and again: the network between them, or a host, is slower than they allow for.

use std::time::Duration;

use tokio::time::Instant;

/// So many changes of the leadership within [`WHILE`] are no accident.
const MANY: usize = 6;
const WHILE: Duration = Duration::from_secs(60);

/// The last changes of the leadership.
#[derive(Debug, Default)]
pub(super) struct Unrest {
    changes: Vec<Instant>,
}

impl Unrest {
    /// Takes a change in; returns whether there are many of late. Then it counts anew, so that it is said now and then.
    pub(super) fn grows(&mut self, now: Instant) -> bool {
        self.changes.retain(|change| now - *change < WHILE);
        self.changes.push(now);
        let many = self.changes.len() >= MANY;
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
    fn many_changes_within_a_minute_are_told_once() {
        let mut unrest = Unrest::default();
        let begin = Instant::now();
        let mut told = |seconds| unrest.grows(begin + Duration::from_secs(seconds));
        assert!((0..5).all(|second| !told(second)));
        assert!(told(59));
        assert!(!told(60));
        assert!((2..20).all(|times| !told(times * 61)));
    }
}
