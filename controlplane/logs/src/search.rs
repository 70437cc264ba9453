//! Scans the blocks of a plan on several threads. Memory use depends on the number of threads, not on the size of the logs.

mod histogram;
mod page;
mod plan;

use std::ops::{Range, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use parking_lot::Mutex;

pub use self::histogram::Histogram;
pub use self::page::{Direction, Line, Match, Page, PageRequest, Position};
pub use self::plan::Plan;
use self::plan::Unit;
use crate::store::MAX_LISTED_BLOCKS;
use crate::{Block, Event, LogStream, Matcher};

pub const MAX_SCAN_TIME: Duration = Duration::from_mins(5);
const MAX_THREADS: usize = 4;

/// Returns a server's block of a log at or after an offset. Servers are numbered as in [`Plan::new`].
pub type Fetch = Box<dyn Fn(usize, &LogStream, u64) -> io::Result<Option<Block>> + Send + Sync>;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SearchError {
    #[error(
        "The search would read more than {MAX_LISTED_BLOCKS} blocks of logs. Choose a shorter time range."
    )]
    TooLarge,
    #[error("The search exceeded its limit of {} minutes. Choose a shorter time range.", MAX_SCAN_TIME.as_secs() / 60)]
    Timeout,
    #[error(
        "The query needs more than {0} MiB of memory. Group by fewer values, or set a lower limit."
    )]
    OutOfMemory(usize),
    #[error("The search was cancelled.")]
    Cancelled,
}

/// Shared with the thread that waits for a search.
#[derive(Debug, Default)]
pub struct Progress {
    pub total_bytes: AtomicU64,
    pub scanned_bytes: AtomicU64,
    pub scanned_lines: AtomicU64,
    pub is_cancelled: AtomicBool,
    /// The number of blocks that no server could read, and the last reason.
    pub unreadable: Mutex<Option<(u64, String)>>,
}

pub struct Search {
    plan: Plan,
    matcher: Matcher,
    times: RangeInclusive<i64>,
    fetch: Fetch,
    progress: Arc<Progress>,
    /// Time spent waiting for the client does not count.
    time_left: Mutex<Duration>,
}

impl fmt::Debug for Search {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Search").finish_non_exhaustive()
    }
}

/// The matches in one block.
pub(crate) struct Batch<'a> {
    pub(crate) stream: &'a Arc<LogStream>,
    pub(crate) block: &'a Block,
    unit: &'a Unit,
    offsets: Range<u64>,
    events: Vec<Event>,
    matches: Vec<usize>,
}

impl Batch<'_> {
    pub(crate) fn matches(&self) -> impl DoubleEndedIterator<Item = &Event> {
        self.matches.iter().map(|index| &self.events[*index])
    }
}

type Visit<'a> = &'a (dyn Fn(&Batch<'_>) -> Result<(), SearchError> + Sync);

impl Search {
    #[must_use]
    pub fn new(
        plan: Plan,
        matcher: Matcher,
        times: RangeInclusive<i64>,
        fetch: Fetch,
        progress: Arc<Progress>,
    ) -> Self {
        progress
            .total_bytes
            .store(plan.spans().map(|span| span.bytes()).sum(), Relaxed);
        Self {
            plan,
            matcher,
            times,
            fetch,
            progress,
            time_left: MAX_SCAN_TIME.into(),
        }
    }

    /// Visits the blocks in the order of their first timestamp in `direction`. It stops at the first timestamp for which `goes_on`
    /// returns false, and returns that timestamp. Blocks that end before `from` are skipped.
    pub(crate) fn scan(
        &self,
        direction: Direction,
        from: Option<i64>,
        goes_on: &(dyn Fn(i64) -> bool + Sync),
        visit: Visit<'_>,
    ) -> Result<Option<i64>, SearchError> {
        let is_ahead = |unit: &&Unit| {
            from.is_none_or(|from| {
                !direction.precedes(&direction.reversed().first_time(&unit.span), &from)
            })
        };
        let mut units = Vec::from_iter(
            self.plan
                .units
                .iter()
                .filter(|unit| unit.may_match())
                .filter(is_ahead),
        );
        units.sort_by(|left, right| {
            direction.compare(
                &direction.first_time(&left.span),
                &direction.first_time(&right.span),
            )
        });
        let threads = thread::available_parallelism()
            .map_or(1, usize::from)
            .min(MAX_THREADS)
            .min(units.len());
        let deadline = Instant::now() + *self.time_left.lock();
        let (queue, failure) = (Mutex::new(units.into_iter().peekable()), Mutex::new(None));
        let next = || {
            queue.lock().next_if(|unit| {
                failure.lock().is_none() && goes_on(direction.first_time(&unit.span))
            })
        };
        let work = || {
            while let Some(unit) = next() {
                if let Err(error) = self.scan_unit(unit, deadline, visit) {
                    *failure.lock() = Some(error);
                }
            }
        };
        thread::scope(|scope| {
            for _ in 1..threads {
                // Without another thread, the search is only slower.
                drop(thread::Builder::new().spawn_scoped(scope, work));
            }
            work();
        });
        *self.time_left.lock() = deadline.saturating_duration_since(Instant::now());
        let stopped_at = queue
            .lock()
            .next()
            .map(|unit| direction.first_time(&unit.span));
        failure.into_inner().map_or(Ok(stopped_at), Err)
    }

    fn scan_unit(
        &self,
        unit: &Unit,
        deadline: Instant,
        visit: Visit<'_>,
    ) -> Result<(), SearchError> {
        if self.progress.is_cancelled.load(Relaxed) {
            return Err(SearchError::Cancelled);
        }
        if Instant::now() >= deadline {
            return Err(SearchError::Timeout);
        }
        let (mut offset, mut has_match) = (unit.span.begin, false);
        let times = unit.since.max(*self.times.start())..=*self.times.end();
        // Another server's copy can be divided into different blocks.
        while offset < unit.span.end {
            let block = match self.block_at(unit, offset) {
                Ok(block) => block,
                Err(error) => {
                    let mut unreadable = self.progress.unreadable.lock();
                    *unreadable = Some((
                        unreadable.take().map_or(0, |(count, _)| count) + 1,
                        error.to_string(),
                    ));
                    break;
                }
            };
            let offsets = offset..block.offsets.end.min(unit.span.end);
            offset = offsets.end;
            let (events, mut matches) = self.matcher.find_in(&block, &offsets);
            matches.retain(|index| times.contains(&events[*index].timestamp));
            if !matches.is_empty() {
                has_match = true;
                visit(&Batch {
                    stream: &unit.stream,
                    block: &block,
                    unit,
                    offsets,
                    events,
                    matches,
                })?;
            }
        }
        if unit.has_match.set(has_match).is_ok() {
            self.progress
                .scanned_bytes
                .fetch_add(unit.span.bytes(), Relaxed);
            self.progress
                .scanned_lines
                .fetch_add(unit.span.lines, Relaxed);
        }
        Ok(())
    }

    /// Reads the block that contains an offset from the unit's server, or else from any other.
    fn block_at(&self, unit: &Unit, offset: u64) -> io::Result<Block> {
        let mut failure = None;
        for server in (0..self.plan.servers).map(|step| (unit.server + step) % self.plan.servers) {
            match (self.fetch)(server, &unit.stream, offset) {
                Ok(Some(block)) if block.offsets.contains(&offset) => return Ok(block),
                result => failure = failure.or(result.err()),
            }
        }
        Err(failure.unwrap_or_else(|| io::Error::other("the block was deleted during the search")))
    }
}

#[cfg(test)]
pub(crate) mod tests;
