//! The `stats` command: aggregates for each group of events, within a memory limit.

use std::collections::{BTreeMap, HashSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use parking_lot::Mutex;

use super::expression::Expression;
use super::row::{Row, Value};
use crate::scanner::{Parsed, invalid};
use crate::search::SearchError;

const MAX_MIB: usize = 32;
/// Percentiles ignore these bits of a double, which leaves an error of 0.1%.
const IGNORED_BITS: u32 = 42;
/// The approximate size of an entry in a set or a map.
const ENTRY_BYTES: usize = 32;

#[derive(Debug)]
pub(super) struct Stats {
    pub(super) aggregates: Vec<Aggregate>,
    pub(super) keys: Vec<(Arc<str>, Expression)>,
}

#[derive(Debug)]
pub(super) struct Aggregate {
    pub(super) name: Arc<str>,
    argument: Expression,
    empty: Accumulator,
}

#[derive(Debug, Clone)]
enum Accumulator {
    Count(f64),
    Distinct(HashSet<u64>),
    Moments(Moments, fn(Moments) -> f64),
    /// Keeps the value, with its event's time, that the function prefers to all others.
    Best(
        Option<(Value, i64)>,
        fn(&(Value, i64), &(Value, i64)) -> bool,
    ),
    /// The largest value and the count of each bucket.
    Percentile(f64, BTreeMap<u64, (f64, f64)>),
}

#[derive(Debug, Clone, Copy, Default)]
struct Moments {
    count: f64,
    sum: f64,
    squared_deviations: f64,
}

impl Aggregate {
    /// Returns `None` if `function` is not an aggregate.
    pub(super) fn new(
        text: &Arc<str>,
        function: &str,
        arguments: &[Expression],
    ) -> Parsed<Option<Self>> {
        let moments = |result| Accumulator::Moments(Moments::default(), result);
        let mut expected = 1;
        let empty = match function {
            "count" => Accumulator::Count(0.0),
            "count_distinct" => Accumulator::Distinct(HashSet::new()),
            "sum" => moments(|moments| moments.sum),
            "avg" => moments(|moments| moments.sum / moments.count),
            "stddev" => moments(|moments| (moments.squared_deviations / moments.count).sqrt()),
            "min" | "sortsfirst" => {
                Accumulator::Best(None, |new, old| new.0.sort_order(&old.0).is_lt())
            }
            "max" | "sortslast" => {
                Accumulator::Best(None, |new, old| new.0.sort_order(&old.0).is_gt())
            }
            "earliest" => Accumulator::Best(None, |new, old| new.1 < old.1),
            "latest" => Accumulator::Best(None, |new, old| new.1 >= old.1),
            "median" => Accumulator::Percentile(50.0, BTreeMap::new()),
            "pct" | "percentile" => {
                let [
                    _,
                    Expression::Constant(Value::Number(percent @ 0.0..=100.0)),
                ] = arguments
                else {
                    return invalid(format!(
                        "{text} needs a field and a percentage from 0 to 100"
                    ));
                };
                expected = 2;
                Accumulator::Percentile(*percent, BTreeMap::new())
            }
            _ => return Ok(None),
        };
        let argument = match arguments {
            [] if function == "count" => Expression::Constant(true.into()),
            [first, ..] if arguments.len() == expected => first.clone(),
            _ => return invalid(format!("{text} needs one argument")),
        };
        Ok(Some(Self {
            name: Arc::clone(text),
            argument,
            empty,
        }))
    }
}

impl Accumulator {
    fn add(&mut self, value: Value, timestamp: i64) -> Option<()> {
        match self {
            _ if value == Value::Missing => {}
            Self::Count(count) => *count += 1.0,
            Self::Distinct(hashes) => {
                let mut hasher = DefaultHasher::new();
                value.into_text().hash(&mut hasher);
                hashes.insert(hasher.finish());
            }
            Self::Moments(moments, _) => {
                // Welford's method.
                let (number, old_mean) = (value.number()?, moments.sum / moments.count.max(1.0));
                moments.count += 1.0;
                moments.sum += number;
                moments.squared_deviations +=
                    (number - old_mean) * (number - moments.sum / moments.count);
            }
            Self::Best(best, is_better) => {
                let new = (value, timestamp);
                if best.as_ref().is_none_or(|old| is_better(&new, old)) {
                    *best = Some(new);
                }
            }
            Self::Percentile(_, buckets) => {
                let number = value.number()?;
                let bucket = buckets
                    .entry(number.to_bits() >> IGNORED_BITS)
                    .or_insert((number, 0.0));
                *bucket = (bucket.0.max(number), bucket.1 + 1.0);
            }
        }
        Some(())
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Self::Count(_) | Self::Moments(..) | Self::Best(None, _) => 0,
            Self::Best(Some((value, _)), _) => value.bytes(),
            Self::Distinct(hashes) => hashes.len() * ENTRY_BYTES,
            Self::Percentile(_, buckets) => buckets.len().next_multiple_of(8) * ENTRY_BYTES,
        }
    }

    fn finish(self) -> Value {
        match self {
            Self::Count(count) => count.into(),
            Self::Distinct(hashes) => (hashes.len() as f64).into(),
            Self::Moments(moments, result) => (moments.count > 0.0).then(|| result(moments)).into(),
            Self::Best(best, _) => best.map(|(value, _)| value).into(),
            Self::Percentile(percent, buckets) => {
                let mut buckets = Vec::from_iter(buckets.into_values());
                buckets.sort_by(|left, right| left.0.total_cmp(&right.0));
                let mut rank =
                    buckets.iter().map(|(_, count)| count).sum::<f64>() * percent / 100.0;
                let found = buckets.into_iter().find(|(_, count)| {
                    rank -= count;
                    rank <= 0.0
                });
                found.map(|(value, _)| value).into()
            }
        }
    }
}

#[derive(Debug)]
struct Group {
    keys: Vec<Value>,
    accumulators: Vec<Accumulator>,
}

#[derive(Debug, Default)]
pub(super) struct Groups {
    by_key: BTreeMap<Vec<Option<String>>, Group>,
    bytes: usize,
}

impl Stats {
    pub(super) fn add(
        &self,
        row: &Row<'_>,
        timestamp: i64,
        groups: &Mutex<Groups>,
    ) -> Result<(), SearchError> {
        let keys = Vec::from_iter(self.keys.iter().map(|(_, key)| key.evaluate(row)));
        let texts = keys.iter().cloned().map(Value::into_text).collect();
        let values = Vec::from_iter(
            self.aggregates
                .iter()
                .map(|aggregate| aggregate.argument.evaluate(row)),
        );
        let Groups { by_key, bytes } = &mut *groups.lock();
        let group = by_key.entry(texts).or_insert_with(|| {
            *bytes += 2 * (size_of::<Group>() + keys.iter().map(Value::bytes).sum::<usize>())
                + values.len() * size_of::<Accumulator>();
            Group {
                keys,
                accumulators: self
                    .aggregates
                    .iter()
                    .map(|aggregate| aggregate.empty.clone())
                    .collect(),
            }
        });
        for (accumulator, value) in group.accumulators.iter_mut().zip(values) {
            *bytes -= accumulator.heap_bytes();
            accumulator.add(value, timestamp);
            *bytes += accumulator.heap_bytes();
        }
        if *bytes > MAX_MIB << 20 {
            Err(SearchError::OutOfMemory(MAX_MIB))
        } else {
            Ok(())
        }
    }

    pub(super) fn rows(&self, groups: Groups) -> impl Iterator<Item = Row<'static>> {
        groups.by_key.into_values().map(|group| {
            let names = self
                .keys
                .iter()
                .map(|(name, _)| name)
                .chain(self.aggregates.iter().map(|aggregate| &aggregate.name));
            let mut row = Row::default();
            for (name, value) in names.zip(
                group
                    .keys
                    .into_iter()
                    .chain(group.accumulators.into_iter().map(Accumulator::finish)),
            ) {
                row.set(name, value);
            }
            row
        })
    }
}
