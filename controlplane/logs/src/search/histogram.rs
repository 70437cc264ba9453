//! Counts matches over time.

use parking_lot::Mutex;

use super::{Batch, Direction, Search, SearchError};
use crate::store::Span;

const STEP_SECONDS: [i64; 14] = [
    1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 43_200,
];
const DAY_SECONDS: i64 = 86_400;

/// Times are in milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Histogram {
    pub start: i64,
    pub step: i64,
    pub counts: Vec<u64>,
}

impl Search {
    /// Divides the searched time, up to `now`, into about `intervals` round steps.
    ///
    /// # Errors
    /// Fails if the search exceeds its time, or is cancelled.
    pub fn histogram(&self, intervals: u16, now: i64) -> Result<Histogram, SearchError> {
        let Some(extent) = self.plan.spans().reduce(Span::join) else {
            return Ok(Histogram::default());
        };
        let start = Some(*self.times.start())
            .filter(|start| *start > 0)
            .unwrap_or(extent.oldest);
        let end = extent.newest.max(now).min(*self.times.end()).max(start);
        let needed = (end - start) / 1000 / i64::from(intervals.max(1)) + 1;
        let step = 1000
            * STEP_SECONDS
                .into_iter()
                .find(|step| *step >= needed)
                .unwrap_or((needed / DAY_SECONDS + 1) * DAY_SECONDS);
        let start = start / step * step;
        let index = |time: i64| usize::try_from((time.min(end) - start) / step).unwrap_or(0);
        let counts = Mutex::new(vec![0; index(end) + 1]);
        self.scan(Direction::OldestFirst, None, &|_| true, &|batch: &Batch<
            '_,
        >| {
            let mut counts = counts.lock();
            batch
                .matches()
                .for_each(|event| counts[index(event.timestamp)] += 1);
            Ok(())
        })?;
        Ok(Histogram {
            start,
            step,
            counts: counts.into_inner(),
        })
    }
}
