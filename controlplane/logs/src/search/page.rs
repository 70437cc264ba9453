//! Returns the matches of all logs in time order, one page at a time.

use std::cell::LazyCell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::{Batch, Search, SearchError};
use crate::store::Span;
use crate::{Block, Event, LogStream};

/// Each line of context is cut to this length.
const MAX_CONTEXT_BYTES: usize = 16 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    OldestFirst,
    NewestFirst,
}

impl Direction {
    pub(super) fn compare<T: Ord>(self, left: &T, right: &T) -> Ordering {
        match self {
            Self::OldestFirst => left.cmp(right),
            Self::NewestFirst => right.cmp(left),
        }
    }

    pub(crate) fn precedes<T: Ord>(self, left: &T, right: &T) -> bool {
        self.compare(left, right).is_lt()
    }

    pub(super) fn reversed(self) -> Self {
        match self {
            Self::OldestFirst => Self::NewestFirst,
            Self::NewestFirst => Self::OldestFirst,
        }
    }

    pub(super) fn first_time(self, span: &Span) -> i64 {
        match self {
            Self::OldestFirst => span.oldest,
            Self::NewestFirst => span.newest,
        }
    }
}

/// The place just before an event. It is the same on every server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub timestamp: i64,
    log: Arc<str>,
    offset: u64,
}

impl Position {
    pub(crate) fn new(log: &Arc<str>, event: &Event) -> Self {
        Self {
            timestamp: event.timestamp,
            log: Arc::clone(log),
            offset: event.offset,
        }
    }

    /// Returns the place before all events with this timestamp.
    #[must_use]
    pub fn at(timestamp: i64) -> Self {
        Self {
            timestamp,
            log: "".into(),
            offset: 0,
        }
    }

    /// Returns the place just after the event.
    #[must_use]
    pub fn after(&self) -> Self {
        Self {
            offset: self.offset + 1,
            ..self.clone()
        }
    }

    /// Reads the form that `Display` writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, '/');
        Some(Self {
            timestamp: parts.next()?.parse().ok()?,
            offset: parts.next()?.parse().ok()?,
            log: parts.next().unwrap_or_default().into(),
        })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}/{}", self.timestamp, self.offset, self.log)
    }
}

#[derive(Debug, Clone)]
pub struct PageRequest {
    pub direction: Direction,
    pub from: Option<Position>,
    pub max_matches: usize,
    pub max_bytes: usize,
    /// The number of events before and after each match.
    pub context: usize,
    /// After this time, the page ends at the next opportunity. It can then be empty.
    pub time: Duration,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    pub timestamp: i64,
    pub offset: u64,
    pub is_stderr: bool,
    pub message: String,
}

impl Line {
    fn new(block: &Block, event: &Event, max_bytes: usize) -> Self {
        let bytes = block.message(event);
        let message = String::from_utf8_lossy(&bytes[..bytes.len().min(max_bytes)]).into_owned();
        Self {
            timestamp: event.timestamp,
            offset: event.offset,
            is_stderr: event.is_stderr,
            message,
        }
    }
}

#[derive(Debug, Clone)]
pub struct Match {
    pub position: Position,
    pub stream: Arc<LogStream>,
    pub line: Line,
    pub before: Vec<Line>,
    pub after: Vec<Line>,
    /// Counts the log's events with this timestamp, from 1. It is `None` if an earlier block may have such events too.
    number: Option<usize>,
}

impl Match {
    /// Returns CloudWatch's `eventId`. Clients store it, so it has the form of version 0.2.0 wherever that is unique.
    #[must_use]
    pub fn id(&self) -> String {
        let Position {
            timestamp,
            log,
            offset,
        } = &self.position;
        self.number.map_or_else(
            || format!("{log}/{timestamp}/@{offset}"),
            |number| format!("{log}/{timestamp}/{number}"),
        )
    }

    #[must_use]
    pub fn bytes(&self) -> usize {
        self.line.message.len()
            + self
                .before
                .iter()
                .chain(&self.after)
                .map(|line| line.message.len() + size_of::<Line>())
                .sum::<usize>()
    }
}

#[derive(Debug)]
pub struct Page {
    /// Oldest first, in both directions.
    pub matches: Vec<Match>,
    /// Where the next page starts, if there may be one.
    pub next: Option<Position>,
}

/// The first matches so far.
struct Collector<'a> {
    request: &'a PageRequest,
    matches: BTreeMap<Position, Match>,
    bytes: usize,
    /// No match beyond this place may join the page, or the next page would skip the one that did not fit.
    end: Option<Position>,
}

impl Collector<'_> {
    fn wants(&self, position: &Position) -> bool {
        let is_beyond =
            |place| (position >= place) == (self.request.direction == Direction::OldestFirst);
        self.request.from.as_ref().is_none_or(is_beyond)
            && !self.end.as_ref().is_some_and(is_beyond)
    }

    fn add(&mut self, found: Match) {
        if !self.wants(&found.position) {
            return;
        }
        self.bytes += found.bytes();
        self.matches.insert(found.position.clone(), found);
        while self.matches.len() > 1
            && (self.matches.len() > self.request.max_matches
                || self.bytes > self.request.max_bytes)
        {
            let removed = match self.request.direction {
                Direction::OldestFirst => self.matches.pop_last(),
                Direction::NewestFirst => self
                    .matches
                    .pop_first()
                    .map(|(position, removed)| (position.after(), removed)),
            };
            self.bytes -= removed.as_ref().map_or(0, |(_, removed)| removed.bytes());
            self.end = removed.map(|(position, _)| position);
        }
    }
}

impl Search {
    /// # Errors
    /// Fails if the search exceeds its time, or is cancelled.
    pub fn page(&self, request: &PageRequest) -> Result<Page, SearchError> {
        // The blocks that the last page has begun do not count, or many parallel logs would leave no time for a new one.
        let (direction, advanced_at) = (request.direction, OnceLock::new());
        let collector = Mutex::new(Collector {
            request,
            matches: BTreeMap::new(),
            bytes: 0,
            end: None,
        });
        let start_of = |time: i64| {
            Position::at(time.saturating_add((direction == Direction::NewestFirst).into()))
        };
        let goes_on = |time| {
            let is_full = collector
                .lock()
                .end
                .as_ref()
                .is_some_and(|end| direction.precedes(&end.timestamp, &time));
            let has_advanced = request
                .from
                .as_ref()
                .is_none_or(|from| direction.precedes(from, &start_of(time)));
            !(is_full
                || has_advanced && advanced_at.get_or_init(Instant::now).elapsed() >= request.time)
        };
        let visit = |batch: &Batch<'_>| {
            self.collect(batch, request, &collector);
            Ok(())
        };
        let stopped_at = self.scan(
            direction,
            request.from.as_ref().map(|from| from.timestamp),
            &goes_on,
            &visit,
        )?;
        let mut collector = collector.into_inner();
        collector.end = collector
            .end
            .into_iter()
            .chain(stopped_at.map(start_of))
            .min_by(|left, right| direction.compare(left, right));
        let matches = std::mem::take(&mut collector.matches)
            .into_values()
            .filter(|found| collector.wants(&found.position))
            .collect();
        Ok(Page {
            matches,
            next: collector.end,
        })
    }

    fn collect(&self, batch: &Batch<'_>, request: &PageRequest, collector: &Mutex<Collector<'_>>) {
        let log = batch.stream.key().into();
        let context = |block: &Block, event: &Event| Line::new(block, event, MAX_CONTEXT_BYTES);
        let neighbour = |offset: Option<u64>, offsets| {
            let block = offset.and_then(|offset| self.block_at(batch.unit, offset).ok());
            block.map_or_else(Vec::new, |block| {
                block
                    .events(&offsets)
                    .iter()
                    .map(|event| context(&block, event))
                    .collect()
            })
        };
        let earlier =
            LazyCell::new(|| neighbour(batch.offsets.start.checked_sub(1), 0..batch.offsets.start));
        let later =
            LazyCell::new(|| neighbour(Some(batch.offsets.end), batch.offsets.end..u64::MAX));
        let numbers = LazyCell::new(|| number_events(batch));
        let mut indexes = batch.matches.clone();
        // Most lines of a block can lie outside the page, and need no lock.
        let end = collector.lock().end.as_ref().map(|end| end.timestamp);
        indexes.retain(|index| {
            let time = &batch.events[*index].timestamp;
            request
                .from
                .as_ref()
                .is_none_or(|from| !request.direction.precedes(time, &from.timestamp))
                && end.is_none_or(|end| !request.direction.precedes(&end, time))
        });
        indexes.sort_by(|left, right| request.direction.compare(left, right));
        for index in indexes {
            let position = Position::new(&log, &batch.events[index]);
            if !collector.lock().wants(&position) {
                continue;
            }
            let own = |event| context(batch.block, event);
            let before = batch.events[..index]
                .iter()
                .rev()
                .map(own)
                .chain(std::iter::once_with(|| earlier.iter().rev().cloned()).flatten());
            let after = batch.events[index + 1..]
                .iter()
                .map(own)
                .chain(std::iter::once_with(|| later.iter().cloned()).flatten());
            let mut before = Vec::from_iter(
                before
                    .take(request.context)
                    .filter(|line| line.timestamp >= batch.unit.since),
            );
            before.reverse();
            let found = Match {
                position,
                stream: Arc::clone(batch.stream),
                line: Line::new(batch.block, &batch.events[index], usize::MAX),
                before,
                after: after.take(request.context).collect(),
                number: numbers[index],
            };
            collector.lock().add(found);
        }
    }
}

fn number_events(batch: &Batch<'_>) -> Vec<Option<usize>> {
    let mut counts = BTreeMap::new();
    // Clients of `PutLogEvents` can repeat any timestamp.
    let is_only_here = |event: &Event| {
        batch.offsets.start == 0
            || !batch.stream.cluster.is_empty() && event.timestamp > batch.events[0].timestamp
    };
    let number = |event: &Event| {
        is_only_here(event).then(|| {
            *counts
                .entry(event.timestamp)
                .and_modify(|count| *count += 1)
                .or_insert(1)
        })
    };
    batch.events.iter().map(number).collect()
}
