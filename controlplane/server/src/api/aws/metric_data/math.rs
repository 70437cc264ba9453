//! Evaluates the metric math of `GetMetricData`.

use std::collections::BTreeMap;
use std::ops::Range;

use roadstead_core::Timestamp;
use roadstead_core::alarm::{Expression, Metric, Window};

use super::get::MAX_DATAPOINTS;
use super::invalid;
use crate::api::Api;
use crate::error::ApiError;
use crate::metrics::MetricQuery;
use crate::metrics::cloudwatch::{self, Datapoint};

/// A metric with the unit that it must have.
pub(super) type Source = (MetricQuery, Option<String>);

/// The queries of one request, by their IDs.
#[derive(Debug, Default)]
pub(super) struct Scope<'a> {
    pub(super) metrics: BTreeMap<&'a str, Source>,
    pub(super) expressions: BTreeMap<&'a str, &'a str>,
}

#[derive(Debug)]
pub(super) struct Math {
    /// Its metrics are named by their IDs.
    expression: Expression,
    sources: BTreeMap<String, Source>,
    window: Window,
}

impl Math {
    /// Without its own period, an expression has the longest period of its metrics.
    pub(super) fn new(
        scope: &Scope<'_>,
        id: &str,
        period: Option<i32>,
        range: &Range<u64>,
    ) -> Result<Self, ApiError> {
        let by_id = scope
            .metrics
            .keys()
            .map(|id| {
                (
                    *id,
                    Metric {
                        name: (*id).to_owned(),
                        ..Metric::default()
                    },
                )
            })
            .collect();
        let expression = Expression::parse(scope.expressions[id], &by_id, &scope.expressions)
            .map_err(|reason| invalid(format!("Error in expression {id}: {reason}.")))?;
        let sources = BTreeMap::from_iter(expression.metrics().into_iter().map(|metric| {
            (
                metric.name.clone(),
                scope.metrics[metric.name.as_str()].clone(),
            )
        }));
        let longest = sources
            .values()
            .map(|(query, _)| query)
            .max_by_key(|query| query.period);
        let period = period.map_or(longest.map_or(60, |query| query.period), |period| {
            period.try_into().unwrap_or(0)
        });
        if period == 0 || longest.is_some_and(|query| !period.is_multiple_of(query.period)) {
            return Err(invalid(format!(
                "The Period of {id} must be a multiple of the periods of its metrics."
            )));
        }
        let Range { start, end } = longest.map_or(range, |query| &query.range).clone();
        let periods = u32::try_from((end - start).div_ceil(period.into()))
            .ok()
            .filter(|periods| *periods as usize * sources.len().max(1) <= 10 * MAX_DATAPOINTS);
        let periods = periods.ok_or_else(|| {
            invalid(format!(
                "Expression {id} needs more than {} datapoints. Choose a longer Period.",
                10 * MAX_DATAPOINTS
            ))
        })?;
        let end = Timestamp(
            (start + u64::from(periods) * u64::from(period))
                .cast_signed()
                .saturating_mul(1000),
        );
        Ok(Self {
            expression,
            sources,
            window: Window {
                period_seconds: period,
                periods,
                end,
            },
        })
    }

    pub(super) async fn evaluate(self, api: &Api) -> Result<Vec<Datapoint>, ApiError> {
        let window = self.window;
        let series = api.services.metrics.read(move |store| {
            self.expression.series(window, &|metric, window| {
                let (query, unit) = &self.sources[&metric.name];
                let query = MetricQuery {
                    period: window.period_seconds,
                    range: start(window)..query.range.end,
                    ..query.clone()
                };
                let (points, _) = cloudwatch::read(store, &query, unit.as_deref())
                    .map_err(|error| error.to_string())?;
                let values =
                    BTreeMap::from_iter(points.iter().map(|point| (point.at, point.value)));
                Ok(times(window).map(|at| values.get(&at).copied()).collect())
            })
        });
        let series = series.await.map_err(invalid)?;
        Ok(times(window)
            .zip(series)
            .filter_map(|(at, value)| Some(Datapoint { at, value: value? }))
            .collect())
    }
}

fn start(window: Window) -> u64 {
    (window.end.0.unsigned_abs() / 1000)
        .saturating_sub(u64::from(window.periods) * u64::from(window.period_seconds))
}

fn times(window: Window) -> impl Iterator<Item = u64> {
    (start(window)..)
        .step_by(window.period_seconds as usize)
        .take(window.periods as usize)
}
