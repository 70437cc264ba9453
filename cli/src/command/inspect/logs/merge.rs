//! Merges individually sorted logs into timestamp order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roadstead_client::proto::console::LogChunk;
use tokio::time::Instant;

/// How long to hold lines back for a silent log that may have older ones.
const WINDOW: Duration = Duration::from_secs(1);

/// A k-way merge that tracks each log's next line and stream, and the pending reads.
#[derive(Debug)]
pub(super) struct Merge<L> {
    /// Keyed by timestamp (microseconds since the epoch) and source.
    heads: BTreeMap<(i64, usize), Head<L>>,
    requests: BTreeMap<usize, Instant>,
    /// Logs that have produced at least one line.
    began: BTreeSet<usize>,
    /// Logs that have since been idle for `WINDOW`, so their lines are now live rather than backlog.
    up_to_date: BTreeSet<usize>,
    /// A followed log may be idle for hours, so waits must be bounded.
    follow: bool,
}

/// The next line of a log.
#[derive(Debug)]
struct Head<L> {
    chunk: LogChunk,
    log: L,
    came: Instant,
}

impl<L> Merge<L> {
    pub(super) fn new(follow: bool) -> Self {
        Self {
            heads: BTreeMap::new(),
            requests: BTreeMap::new(),
            began: BTreeSet::new(),
            up_to_date: BTreeSet::new(),
            follow,
        }
    }

    /// Records a pending read of a log's next line.
    pub(super) fn ask(&mut self, source: usize, now: Instant) {
        self.requests.insert(source, now);
    }

    /// Adds a log's next line.
    pub(super) fn add(&mut self, source: usize, chunk: LogChunk, log: L, now: Instant) {
        let requested_at = self.requests.remove(&source);
        let was_silent =
            requested_at.is_some_and(|requested_at| now.duration_since(requested_at) >= WINDOW);
        if !self.began.insert(source) && was_silent {
            self.up_to_date.insert(source);
        }
        let key = (time(&chunk), source);
        let came = now;
        self.heads.insert(key, Head { chunk, log, came });
    }

    /// Records the end of a log.
    pub(super) fn end(&mut self, source: usize) {
        self.requests.remove(&source);
        self.began.remove(&source);
        self.up_to_date.remove(&source);
    }

    /// Returns the oldest line, once no older line can arrive or the wait has expired.
    pub(super) fn next(&mut self, now: Instant) -> Option<(usize, LogChunk, L)> {
        if self.due(now)? > Duration::ZERO {
            return None;
        }
        let ((_, source), head) = self.heads.pop_first()?;
        Some((source, head.chunk, head.log))
    }

    /// Returns how much longer to hold the oldest line, or `None` if no line is buffered.
    ///
    /// The wait for a log that is replaying its backlog starts with the read. The wait for a live log starts no later
    /// than the line's arrival, so lines written together are printed together.
    pub(super) fn due(&self, now: Instant) -> Option<Duration> {
        let (_, head) = self.heads.first_key_value()?;
        let waited = self.requests.iter().map(|(source, requested_at)| {
            let since = match self.up_to_date.contains(source) {
                true => head.came.min(*requested_at),
                false => *requested_at,
            };
            now.duration_since(since)
        });
        match waited.min() {
            None => Some(Duration::ZERO),
            Some(waited) if self.follow => Some(WINDOW.saturating_sub(waited)),
            Some(_) => Some(Duration::MAX),
        }
    }

    /// Returns whether no lines are buffered and no reads are pending.
    pub(super) fn is_done(&self) -> bool {
        self.heads.is_empty() && self.requests.is_empty()
    }
}

/// Returns when a line was written, in microseconds since the epoch.
pub(super) fn time(chunk: &LogChunk) -> i64 {
    let seconds = chunk.timestamp.unwrap_or_default();
    #[expect(
        clippy::cast_possible_truncation,
        reason = "a conversion that saturates, far from any time that a log holds"
    )]
    let microseconds = (seconds * 1e6).round() as i64;
    microseconds
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(seconds: f64) -> LogChunk {
        LogChunk {
            timestamp: Some(seconds),
            ..LogChunk::default()
        }
    }

    #[test]
    fn the_oldest_line_of_all_logs_comes_first() {
        let mut merge = Merge::new(false);
        let now = Instant::now();
        merge.add(0, line(3.0), "a", now);
        merge.add(1, line(2.5), "b", now);
        let order = std::iter::from_fn(|| merge.next(now).map(|(source, ..)| source));
        assert_eq!(order.collect::<Vec<_>>(), [1, 0]);
        assert!(merge.is_done());
    }

    #[test]
    fn a_line_waits_for_every_requested_log() {
        let mut merge = Merge::new(false);
        let now = Instant::now();
        merge.ask(1, now);
        merge.add(0, line(10.0), (), now);
        assert!(merge.next(now + 10 * WINDOW).is_none());
        merge.end(1);
        assert!(merge.next(now).is_some());
    }

    #[test]
    fn a_followed_line_waits_only_briefly_for_a_silent_log() {
        let mut merge = Merge::new(true);
        let now = Instant::now();
        merge.ask(1, now);
        merge.add(0, line(10.0), (), now);
        assert!(merge.next(now).is_none());
        assert_eq!(merge.due(now + WINDOW / 4), Some(WINDOW * 3 / 4));
        assert!(merge.next(now + WINDOW).is_some());
        merge.add(0, line(11.0), (), now + WINDOW);
        assert!(merge.next(now + WINDOW).is_some());
    }

    #[test]
    fn lines_that_are_written_at_once_wait_once() {
        let mut merge = Merge::new(true);
        let mut now = Instant::now();
        for source in 0..20 {
            merge.add(source, line(1.0), (), now);
        }
        for _ in 0..20 {
            now += WINDOW;
            let (source, ..) = merge.next(now).unwrap();
            merge.ask(source, now);
        }
        now += WINDOW;
        for source in 0..20 {
            merge.add(source, line(10.0), (), now);
        }
        now += WINDOW;
        let mut printed = 0;
        while let Some((source, ..)) = merge.next(now) {
            merge.ask(source, now);
            printed += 1;
        }
        assert_eq!(printed, 20);
    }
}
