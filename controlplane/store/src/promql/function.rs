//! The functions and operators of queries, by their names.

use std::ops::RangeInclusive;

use crate::metrics::Point;

/// Reduces a non-empty slice to one value.
pub(super) type Aggregation = fn(&[f64]) -> f64;

pub(super) const AGGREGATIONS: [(&str, Aggregation); 5] = [
    ("sum", sum),
    ("avg", mean),
    ("min", minimum),
    ("max", maximum),
    ("count", count),
];

/// Reduces the points in a range of milliseconds to one value. The slice is never empty.
pub(super) type OverTime = fn(&[Point], &RangeInclusive<u64>) -> Option<f64>;

pub(super) const OVER_TIME: [(&str, OverTime); 8] = [
    ("rate", |points, range| {
        Some(increase(points, range)? / seconds(range.end() - range.start()))
    }),
    ("irate", |points, _| {
        let [before, last] = points.last_chunk()?;
        Some(growth(before, last) / (last.at - before.at) as f64)
    }),
    ("increase", increase),
    ("sum_over_time", |points, _| Some(sum(&values(points)))),
    ("avg_over_time", |points, _| Some(mean(&values(points)))),
    ("min_over_time", |points, _| Some(minimum(&values(points)))),
    ("max_over_time", |points, _| Some(maximum(&values(points)))),
    ("count_over_time", |points, _| Some(points.len() as f64)),
];

#[derive(Debug, Clone, Copy)]
pub(super) enum Operator {
    Arithmetic(fn(f64, f64) -> f64),
    /// Keeps the samples for which it holds.
    Comparison(fn(&f64, &f64) -> bool),
}

/// Operators by precedence, lowest first.
pub(super) const LEVELS: [&[(&str, Operator)]; 3] = [
    &[
        ("==", Operator::Comparison(f64::eq)),
        ("!=", Operator::Comparison(f64::ne)),
        (">=", Operator::Comparison(f64::ge)),
        ("<=", Operator::Comparison(f64::le)),
        (">", Operator::Comparison(f64::gt)),
        ("<", Operator::Comparison(f64::lt)),
    ],
    &[
        ("+", Operator::Arithmetic(|left, right| left + right)),
        ("-", Operator::Arithmetic(|left, right| left - right)),
    ],
    &[
        ("*", Operator::Arithmetic(|left, right| left * right)),
        ("/", Operator::Arithmetic(|left, right| left / right)),
        ("%", Operator::Arithmetic(|left, right| left % right)),
    ],
];

fn sum(values: &[f64]) -> f64 {
    values.iter().sum()
}

fn count(values: &[f64]) -> f64 {
    values.len() as f64
}

fn mean(values: &[f64]) -> f64 {
    sum(values) / count(values)
}

fn minimum(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::NAN, f64::min)
}

fn maximum(values: &[f64]) -> f64 {
    values.iter().copied().fold(f64::NAN, f64::max)
}

fn values(points: &[Point]) -> Vec<f64> {
    points.iter().map(|point| point.value).collect()
}

fn seconds(milliseconds: u64) -> f64 {
    milliseconds as f64 / 1e3
}

/// A decrease means that the counter was reset to zero.
fn growth(before: &Point, after: &Point) -> f64 {
    if after.value < before.value {
        after.value
    } else {
        after.value - before.value
    }
}

/// Extrapolates the increase between the first and last points to the ends of the range. If the series starts or ends
/// inside the range, it extrapolates by half a step, and never below zero.
fn increase(points: &[Point], range: &RangeInclusive<u64>) -> Option<f64> {
    let [first, .., last] = points else {
        return None;
    };
    let grown: f64 = points.windows(2).map(|two| growth(&two[0], &two[1])).sum();
    let sampled = (last.at - first.at) as f64;
    let step = sampled / (points.len() - 1) as f64;
    let mut before = seconds(first.at * 1000 - range.start());
    if grown > 0.0 && first.value >= 0.0 {
        before = before.min(sampled * (first.value / grown));
    }
    let after = seconds(range.end() - last.at * 1000);
    let extension = |gap: f64| if gap < step * 1.1 { gap } else { step / 2.0 };
    Some(grown * (sampled + extension(before) + extension(after)) / sampled)
}

/// Returns a histogram quantile, interpolating linearly within buckets. Each bucket is an upper bound and a cumulative
/// count. Returns NaN if there are no observations or no `+Inf` bucket.
#[must_use]
pub fn quantile(share: f64, mut buckets: Vec<(f64, f64)>) -> f64 {
    if !(0.0..=1.0).contains(&share) {
        return share * f64::INFINITY;
    }
    buckets.sort_by(|one, other| one.0.total_cmp(&other.0));
    let total = buckets.iter().map(|(_, count)| *count).fold(0.0, f64::max);
    let last = buckets.pop();
    if total == 0.0 || buckets.is_empty() || last.is_some_and(|(bound, _)| bound.is_finite()) {
        return f64::NAN;
    }
    let (rank, mut lower, mut below) = (share * total, 0.0, 0.0);
    for (upper, count) in buckets {
        if count >= rank {
            return lower + (upper - lower) * ((rank - below) / (count - below));
        }
        (lower, below) = (upper, count.max(below));
    }
    lower
}
