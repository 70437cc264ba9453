//! Reads series from memory and from the file, as if every point were in every tier already.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::{ControlFlow, Range};
use std::sync::atomic::Ordering::Relaxed;

use super::{MetricStore, MetricsError, Point, Series, Tier, chunk};

/// 48 MB.
const MAX_POINTS: usize = 1_000_000;
const MAX_SERIES: usize = 250_000;

/// Series with their points, oldest first. Each has at least one.
pub type PointsBySeries = BTreeMap<Series, Vec<Point>>;

/// Selects the points to read.
#[derive(Clone)]
pub struct Selection<'a> {
    /// The metric name and leading labels. Only series with this prefix are scanned.
    pub prefix: &'a Series,
    /// Further filters the scanned series.
    pub filter: &'a dyn Fn(&Series) -> bool,
    pub tier: Tier,
    /// Seconds since the epoch.
    pub range: Range<u64>,
}

impl<'a> Selection<'a> {
    /// Selects every series that begins with `prefix`.
    #[must_use]
    pub fn new(prefix: &'a Series, tier: Tier, range: Range<u64>) -> Self {
        Self {
            prefix,
            filter: &|_| true,
            tier,
            range,
        }
    }

    /// Also returns the last earlier point of the same hour, which decides whether a repetition reaches into the range.
    fn points(&self, chunk: &[u8]) -> Result<Vec<Point>, MetricsError> {
        let (mut points, Range { start, end }) = (chunk::decode(chunk)?, self.range.clone());
        let earlier = points.partition_point(|point| point.time() < start);
        points.drain(..earlier.saturating_sub(1));

        let hour = start - start % Tier::HOURS.step;
        points.retain(|point| (hour..end).contains(&point.time()));
        Ok(points)
    }
}

impl fmt::Debug for Selection<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.prefix, self.tier, &self.range).fmt(formatter)
    }
}

impl MetricStore {
    /// Returns the selected points.
    ///
    /// # Errors
    /// Fails when the file cannot be read, or there are more than a million.
    pub fn read(&self, selection: &Selection<'_>) -> Result<PointsBySeries, MetricsError> {
        let (tier, mut found, mut count) = (selection.tier, PointsBySeries::new(), 0);
        let mut keep = |series: Series, points: Vec<Point>| {
            count += points
                .iter()
                .filter(|point| selection.range.contains(&point.at))
                .count();
            if count > MAX_POINTS {
                return Err(MetricsError::TooManyPoints(MAX_POINTS));
            }
            found.entry(series).or_default().extend(points);
            Ok(())
        };
        // Memory is read first: points that settle meanwhile are seen twice, which does no harm.
        self.each_recent(selection, |series, points| {
            let Some(finer) = tier.finer() else {
                return keep(series, points);
            };
            // The first of these steps may have earlier samples in the file.
            let range = points[0].at - points[0].at % tier.step..selection.range.end;
            let whole = self
                .read(&Selection::new(&series, finer, range))?
                .remove(&series);
            keep(series, tier.roll_up(&whole.unwrap_or(points)))
        })?;
        self.each_filed(selection, keep)?;

        let (Range { start, end }, mut count) = (selection.range.clone(), 0);
        let until = self.newest().map_or(end, |newest| end.min(newest + 1));
        for points in found.values_mut() {
            tier.merge(points, &[]);
            *points = tier.expand(points, start, Some(until));
            points.retain(|point| selection.range.contains(&point.at));

            count += points.len();
            if count > MAX_POINTS {
                return Err(MetricsError::TooManyPoints(MAX_POINTS));
            }
        }
        found.retain(|_, points| !points.is_empty());
        Ok(found)
    }

    /// Returns the series that have selected points.
    ///
    /// # Errors
    /// Fails when the file cannot be read, or there are more than 250,000.
    pub fn series(&self, selection: &Selection<'_>) -> Result<BTreeSet<Series>, MetricsError> {
        let mut found = BTreeSet::new();
        let mut keep = |series, points: Vec<Point>| {
            if points
                .iter()
                .any(|point| point.repeats() || selection.range.contains(&point.at))
            {
                found.insert(series);
            }
            if found.len() > MAX_SERIES {
                return Err(MetricsError::TooManySeries(MAX_SERIES));
            }
            Ok(())
        };
        self.each_recent(selection, &mut keep)?;
        self.each_filed(selection, &mut keep)?;
        Ok(found)
    }

    /// Returns the time of the newest point that was recorded since the store was opened.
    fn newest(&self) -> Option<u64> {
        Some(self.newest.load(Relaxed)).filter(|newest| *newest > 0)
    }

    fn each_recent(
        &self,
        selection: &Selection<'_>,
        mut visit: impl FnMut(Series, Vec<Point>) -> Result<(), MetricsError>,
    ) -> Result<(), MetricsError> {
        // Opening the file brings its journal back into memory.
        let chunks: Vec<(Series, Vec<u8>)> = self.with_file(|_| {
            let recent = self.recent.read();
            let chunks = recent
                .range(selection.prefix..)
                .take_while(|(series, _)| series.begins_with(selection.prefix));
            Ok(chunks
                .map(|(series, chunk)| (series.clone(), chunk.bytes.clone()))
                .collect())
        })?;
        for (series, chunk) in chunks
            .into_iter()
            .filter(|(series, _)| (selection.filter)(series))
        {
            let points = selection.points(&chunk)?;
            if !points.is_empty() {
                visit(series, points)?;
            }
        }
        Ok(())
    }

    fn each_filed(
        &self,
        selection: &Selection<'_>,
        mut visit: impl FnMut(Series, Vec<Point>) -> Result<(), MetricsError>,
    ) -> Result<(), MetricsError> {
        let mut look = |series: Series, chunk: &[u8]| {
            if !series.begins_with(selection.prefix) {
                return Ok(ControlFlow::Break(()));
            }
            if (selection.filter)(&series) {
                let points = selection.points(chunk)?;
                if !points.is_empty() {
                    visit(series, points)?;
                }
            }
            Ok(ControlFlow::Continue(()))
        };
        self.with_file(|file| {
            let mut windows = file
                .windows_in(selection.tier, &selection.range)?
                .into_iter();
            windows.try_for_each(|window| file.scan(window, selection.prefix, &mut look))
        })
    }
}
