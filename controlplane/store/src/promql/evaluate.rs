//! Computes an expression for all steps at once: each selector reads the store one time.

use std::collections::BTreeMap;

use super::function::{Operator, OverTime, quantile};
use super::parse::{Expression, Grouping, Source};
use super::{Kind, Labels, NAME, QueryError, QueryOutput, Steps, invalid, labels};
use crate::metrics::{MetricStore, MetricsError, Point, PointsBySeries, Selection, Tier};

/// A series is stale after this many tier steps without a point. Prometheus uses staleness markers instead.
const STEPS_UNTIL_STALE: u64 = 2;
/// Queries over more milliseconds than this read a coarser tier, where their step and range allow it.
const LONG: u64 = 2 * 3_600_000;
/// Limit on series × steps, summed over a query's selectors.
const MAX_VALUES: usize = 1_000_000;
/// Limit on the points that functions visit. Ranges longer than the step overlap, so points can be visited repeatedly.
const MAX_VISITS: usize = 200_000_000;

/// One value or none for each step.
type Values = Vec<Option<f64>>;
type Vector = BTreeMap<Labels, Values>;

enum Operand {
    Scalar(f64),
    Vector(Vector),
}

struct Evaluation<'a> {
    store: &'a MetricStore,
    steps: Steps,
    times: Vec<u64>,
    values: usize,
    visits: usize,
}

pub(super) fn answer(
    store: &MetricStore,
    expression: &Expression,
    steps: Steps,
    times: Vec<u64>,
) -> Result<QueryOutput, QueryError> {
    let mut evaluation = Evaluation {
        store,
        steps,
        times,
        values: 0,
        visits: 0,
    };
    if let Expression::Select(source @ Source { range: Some(_), .. }) = expression
        && steps.start == steps.end
    {
        let sample = |point: &Point| (point.at * 1000, point.value);
        let (found, _) = evaluation.read(source)?;
        let series: BTreeMap<_, _> = found
            .iter()
            .map(|(series, points)| (labels(series), points.iter().map(sample).collect()))
            .collect();
        return Ok(QueryOutput {
            kind: Kind::Matrix,
            series: series.into_iter().collect(),
        });
    }
    let (kind, vector) = match evaluation.operand(expression)? {
        Operand::Scalar(value) => (
            Kind::Scalar,
            Vector::from([(Labels::new(), vec![Some(value); evaluation.times.len()])]),
        ),
        Operand::Vector(vector) => (Kind::Vector, vector),
    };
    let series = vector.into_iter().filter_map(|(labels, values)| {
        let samples = evaluation.times.iter().zip(values);
        let samples: Vec<_> = samples
            .filter_map(|(at, value)| Some((*at, value?)))
            .collect();
        (!samples.is_empty()).then_some((labels, samples))
    });
    Ok(QueryOutput {
        kind,
        series: series.collect(),
    })
}

impl Evaluation<'_> {
    fn operand(&mut self, expression: &Expression) -> Result<Operand, QueryError> {
        Ok(Operand::Vector(match expression {
            Expression::Number(number) => return Ok(Operand::Scalar(*number)),
            Expression::Binary(left, operator, right) => {
                return binary(self.operand(left)?, *operator, self.operand(right)?);
            }
            Expression::Select(Source { range: Some(_), .. }) => {
                return Err(invalid(
                    "a selector with a range needs a function here, as in rate(metric[1m])",
                ));
            }
            Expression::Select(source) => {
                self.over_time(|points, _| Some(points.last()?.value), source)?
            }
            Expression::OverTime(function, source) => unnamed(self.over_time(*function, source)?)?,
            Expression::Aggregate(aggregation, grouping, inner) => {
                self.grouped(inner, grouping, |members| {
                    let values: Vec<f64> = members.iter().map(|(_, value)| *value).collect();
                    (!values.is_empty()).then(|| aggregation(&values))
                })?
            }
            Expression::HistogramQuantile(share, inner) => {
                let grouping = Grouping {
                    without: true,
                    labels: vec!["le".to_owned()],
                };
                self.grouped(inner, &grouping, |members| {
                    let buckets = members.iter().filter_map(|(labels, count)| {
                        Some((labels.get("le")?.parse().ok()?, *count))
                    });
                    let buckets: Vec<_> = buckets.collect();
                    (!buckets.is_empty()).then(|| quantile(*share, buckets))
                })?
            }
        }))
    }

    /// Returns the points for all steps, and how many milliseconds each step looks back.
    fn read(&self, source: &Source) -> Result<(PointsBySeries, u64), MetricsError> {
        let Steps {
            start,
            end,
            step,
            now,
        } = self.steps;
        let is_long = end - start > LONG;
        let start = start.saturating_sub(source.offset);
        let end = end.saturating_sub(source.offset);
        let age = now.saturating_sub(start.saturating_sub(source.range.unwrap_or(0)));
        let resolution = source.range.map_or(step, |range| step.min(range / 4));
        let tier = Tier::choose(age / 1000, |step| is_long && step * 1000 <= resolution);
        let back = source.range.unwrap_or(STEPS_UNTIL_STALE * tier.step * 1000);
        let selection = Selection {
            prefix: &source.selector.prefix(),
            filter: &|series| source.selector.matches(series),
            tier,
            range: start.saturating_sub(back).div_ceil(1000)..end / 1000 + 1,
        };
        Ok((self.store.read(&selection)?, back))
    }

    fn over_time(&mut self, function: OverTime, source: &Source) -> Result<Vector, MetricsError> {
        let (found, back) = self.read(source)?;
        self.values += found.len() * self.times.len();
        if self.values > MAX_VALUES {
            return Err(MetricsError::TooManyPoints(MAX_VALUES));
        }
        let mut vector = Vector::new();
        for (series, points) in found {
            let values = self.times.iter().map(|at| {
                let end = at.saturating_sub(source.offset);
                let start = end.saturating_sub(back);
                let points = &points[points.partition_point(|point| point.at * 1000 < start)..];
                let points = &points[..points.partition_point(|point| point.at * 1000 <= end)];
                self.visits += points.len();
                points
                    .first()
                    .and_then(|_| function(points, &(start..=end)))
            });
            vector.insert(labels(&series), values.collect());
            if self.visits > MAX_VISITS {
                return Err(MetricsError::TooManyPoints(MAX_VISITS));
            }
        }
        Ok(vector)
    }

    /// Aggregates each group into one series, using the series that have a value at each step.
    fn grouped(
        &mut self,
        inner: &Expression,
        grouping: &Grouping,
        combine: impl Fn(&[(&Labels, f64)]) -> Option<f64>,
    ) -> Result<Vector, QueryError> {
        let Operand::Vector(vector) = self.operand(inner)? else {
            return Err(invalid("only series can be aggregated, not a number"));
        };
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (labels, values) in &vector {
            let mut shared = labels.clone();
            shared.retain(|label, _| {
                let is_named = grouping.labels.contains(label);
                if grouping.without {
                    !is_named && label != NAME
                } else {
                    is_named
                }
            });
            groups.entry(shared).or_default().push((labels, values));
        }
        let combined = groups.into_iter().map(|(shared, members)| {
            let values = (0..self.times.len()).map(|step| {
                let present = members
                    .iter()
                    .filter_map(|(labels, values)| Some((*labels, values[step]?)));
                combine(&present.collect::<Vec<_>>())
            });
            (shared, values.collect())
        });
        Ok(combined.collect())
    }
}

/// Two vectors are matched one to one, by all labels but the name.
fn binary(left: Operand, operator: Operator, right: Operand) -> Result<Operand, QueryError> {
    let (mut vector, other, swapped) = match (left, operator, right) {
        (Operand::Vector(vector), _, Operand::Vector(other)) => {
            (vector, Operand::Vector(unnamed(other)?), false)
        }
        (Operand::Vector(vector), _, scalar) => (vector, scalar, false),
        (scalar, _, Operand::Vector(vector)) => (vector, scalar, true),
        (Operand::Scalar(left), Operator::Arithmetic(compute), Operand::Scalar(right)) => {
            return Ok(Operand::Scalar(compute(left, right)));
        }
        (_, Operator::Comparison(_), _) => {
            return Err(invalid("a comparison needs series on one side"));
        }
    };
    for (labels, values) in &mut vector {
        let partners = match &other {
            Operand::Scalar(value) => Some(vec![Some(*value); values.len()]),
            Operand::Vector(other) => other.get(&without_name(labels.clone())).cloned(),
        };
        let mut partners = partners.into_iter().flatten();
        for value in values {
            *value = value
                .zip(partners.next().flatten())
                .and_then(|(own, partner)| {
                    let (left, right) = if swapped {
                        (partner, own)
                    } else {
                        (own, partner)
                    };
                    match operator {
                        Operator::Arithmetic(compute) => Some(compute(left, right)),
                        Operator::Comparison(holds) => holds(&left, &right).then_some(own),
                    }
                });
        }
    }
    match operator {
        Operator::Arithmetic(_) => unnamed(vector).map(Operand::Vector),
        Operator::Comparison(_) => Ok(Operand::Vector(vector)),
    }
}

/// Drops the metric name, which no longer describes a computed value.
fn unnamed(vector: Vector) -> Result<Vector, QueryError> {
    let count = vector.len();
    let vector: Vector = vector
        .into_iter()
        .map(|(labels, values)| (without_name(labels), values))
        .collect();
    if vector.len() < count {
        return Err(invalid(
            "several series differ only in their names; select one metric",
        ));
    }
    Ok(vector)
}

fn without_name(mut labels: Labels) -> Labels {
    labels.remove(NAME);
    labels
}
