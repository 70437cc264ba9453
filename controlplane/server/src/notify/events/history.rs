//! The states that a follower remembers, so that it can repeat the events that a lost leader had not delivered.

use std::collections::VecDeque;
use std::sync::Arc;

use roadstead_core::ClusterState;

/// The leader records a backlog only when it lasts, so the events of this many passes are always repeated.
const RECENT_PASSES: usize = 50;
/// Beyond this, the oldest changes are merged. States share most of their memory.
const MAX_STATES: usize = 5_000;

#[derive(Debug, Default)]
pub(super) struct History {
    /// Distinct states from before `recent`.
    older: VecDeque<Arc<ClusterState>>,
    recent: VecDeque<Arc<ClusterState>>,
}

/// Two successive states.
#[derive(Debug)]
pub(super) struct Interval {
    pub(super) before: Arc<ClusterState>,
    pub(super) after: Arc<ClusterState>,
    pub(super) is_recent: bool,
}

impl History {
    pub(super) fn newest(&self) -> Option<&Arc<ClusterState>> {
        self.recent.back()
    }

    /// Adds the state of one pass. `backlog` is the version after which some rule has undelivered events.
    pub(super) fn push(&mut self, state: Arc<ClusterState>, backlog: Option<u64>) {
        self.recent.push_back(state);
        let surplus = self.recent.len().saturating_sub(RECENT_PASSES);
        for state in self.recent.drain(..surplus) {
            if self
                .older
                .back()
                .is_none_or(|last| last.version != state.version)
            {
                self.older.push_back(state);
            }
        }

        let Some(backlog) = backlog else {
            return self.older.clear();
        };
        while self
            .older
            .get(1)
            .is_some_and(|second| second.version <= backlog)
        {
            self.older.pop_front();
        }
        if self.older.len() > MAX_STATES {
            self.older.remove(1);
        }
    }

    /// Returns the changes up to `state`, oldest first, and then remembers only that state.
    pub(super) fn advance(&mut self, state: Arc<ClusterState>) -> Vec<Interval> {
        let older = self.older.len();
        let mut states = Vec::from_iter(self.older.drain(..).chain(self.recent.drain(..)));
        states.push(Arc::clone(&state));
        self.recent.push_back(state);

        let pairs = states.array_windows().enumerate();
        let changes = pairs.filter(|(_, [before, after])| before.version != after.version);
        let interval = |(index, [before, after]): (usize, &[Arc<ClusterState>; 2])| Interval {
            before: Arc::clone(before),
            after: Arc::clone(after),
            is_recent: index >= older,
        };
        changes.map(interval).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(version: u64) -> Arc<ClusterState> {
        let mut state = ClusterState::default();
        state.version = version;
        Arc::new(state)
    }

    /// Returns the intervals of a follower that becomes the leader after one change in each pass.
    fn take_over(passes: u64, backlog: Option<u64>) -> Vec<Interval> {
        let mut history = History::default();
        for version in 1..=passes {
            history.push(state(version), backlog);
        }
        let intervals = history.advance(state(passes));
        assert!(history.advance(state(passes)).is_empty());
        intervals
    }

    #[test]
    fn a_new_leader_repeats_the_recent_changes_and_the_backlog() {
        for (backlog, first) in [(None, 151), (Some(20), 20)] {
            let intervals = take_over(200, backlog);
            let versions = Vec::from_iter(intervals.iter().map(|change| change.before.version));
            assert_eq!(versions, Vec::from_iter(first..200));
            let recent = intervals.iter().find(|change| change.is_recent);
            assert_eq!(recent.unwrap().before.version, 151);
        }
    }

    #[test]
    fn a_long_backlog_keeps_its_start_within_the_limit() {
        let intervals = take_over(6_000, Some(20));
        assert_eq!(intervals[0].before.version, 20);
        assert!(intervals.len() <= MAX_STATES + RECENT_PASSES);
    }
}
