//! Reads series as CloudWatch metrics: selected by namespace, name and dimensions, with one statistic per period.
//!
//! `names` maps AWS's built-in metrics to series. `custom` handles the metrics that clients publish.

pub(crate) mod custom;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use roadstead_core::Timestamp;
pub(crate) use roadstead_core::alarm::Statistic;
use roadstead_store::metrics::{MetricStore, MetricsError, Point, Selection, Series, Tier};
use roadstead_store::promql::quantile;

use super::{INTERVAL, now};
use names::Kind;

pub(crate) type Dimensions = BTreeMap<String, String>;

/// The identity of a metric.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Metric {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) dimensions: Dimensions,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct MetricQuery {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) dimensions: Dimensions,
    pub(crate) statistic: Statistic,
    /// Seconds, a multiple of 10.
    pub(crate) period: u32,
    /// Seconds since the epoch. The first period begins at its start.
    pub(crate) range: Range<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Datapoint {
    /// The start of its period.
    pub(crate) at: u64,
    pub(crate) value: f64,
}

/// Read access to metrics for the leader's control loops. The default reader has no data.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reader {
    store: Option<Arc<MetricStore>>,
    sampled_at: Arc<AtomicU64>,
}

impl Reader {
    pub(crate) fn new(store: &Arc<MetricStore>, sampled_at: &Arc<AtomicU64>) -> Self {
        Self {
            store: Some(Arc::clone(store)),
            sampled_at: Arc::clone(sampled_at),
        }
    }

    /// Returns the time of the newest round of samples that this server has taken.
    pub(crate) fn sampled_at(&self) -> Timestamp {
        Timestamp(0).after(Duration::from_secs(self.sampled_at.load(Ordering::Acquire)))
    }

    /// Runs `work` on a blocking thread. Without a store it runs inline, which keeps simulations deterministic.
    pub(crate) async fn aside<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        if self.store.is_none() {
            return work(self);
        }
        let reader = self.clone();
        let done = roadstead_client::spawn_blocking(move || work(&reader));
        done.await
            .expect("work on the store neither panics nor is aborted")
    }

    /// Returns a point for each period that has samples, oldest first. May block on disk I/O.
    pub(crate) fn datapoints(&self, query: &MetricQuery) -> Result<Vec<Datapoint>, MetricsError> {
        let read = |store| Ok(read(store, query, None)?.0);
        self.store.as_deref().map_or(Ok(Vec::new()), read)
    }
}

/// The series behind a metric.
struct Source {
    prefix: Series,
    /// Labels to match in addition to the prefix.
    labels: Vec<(&'static str, String)>,
    kind: Kind,
    /// Converts the series' unit to the metric's unit.
    factor: f64,
    /// `None` if each series has its own unit.
    unit: Option<&'static str>,
}

/// Returns a metric's points and their unit. If `unit` is set, uses only samples in that unit.
pub(crate) fn read(
    store: &MetricStore,
    query: &MetricQuery,
    unit: Option<&str>,
) -> Result<(Vec<Datapoint>, String), MetricsError> {
    let source = names::source(query).unwrap_or_else(|| custom::source(query));
    let unit_of = |series: &Series| source.unit.unwrap_or(series.label("unit")).to_owned();
    let (period, Range { start, end }, now) = (
        u64::from(query.period).max(INTERVAL),
        query.range.clone(),
        now(),
    );
    let is_aligned =
        |step| period % step == 0 && start % step == 0 && (end % step == 0 || end > now);
    let found = store.read(&Selection {
        prefix: &source.prefix,
        filter: &|series| {
            source
                .labels
                .iter()
                .all(|(label, value)| series.label(label) == value)
                && unit.is_none_or(|unit| unit == unit_of(series))
        },
        tier: Tier::choose(now.saturating_sub(start), is_aligned),
        range: start..end,
    })?;
    // Only histograms have more than one bound.
    let mut periods = BTreeMap::<u64, BTreeMap<&str, Point>>::new();
    for (series, points) in &found {
        let bound = series.label("le");
        for point in points.iter().filter(|point| point.count > 0.0) {
            let bounds = periods
                .entry(point.at - (point.at - start) % period)
                .or_default();
            bounds.entry(bound).or_default().add(point);
        }
    }
    let points = periods.into_iter().filter_map(|(at, bounds)| {
        let value = source.compute(query.statistic, period, &bounds)?;
        value.is_finite().then_some(Datapoint { at, value })
    });
    Ok((
        points.collect(),
        found.keys().next().map(unit_of).unwrap_or_default(),
    ))
}

impl Source {
    fn compute(
        &self,
        statistic: Statistic,
        period: u64,
        bounds: &BTreeMap<&str, Point>,
    ) -> Option<f64> {
        let mut buckets: Vec<(f64, f64)> = bounds
            .iter()
            .filter_map(|(bound, point)| Some((bound.parse().ok()?, point.sum)))
            .collect();
        buckets.sort_by(|one, other| one.0.total_cmp(&other.0));
        let (point, samples_per_report) = match self.kind {
            Kind::Events => (*bounds.get("")?, 1),
            // AWS reports a gauge once a minute, and users treat one minute's sum as the service total.
            Kind::Level => (*bounds.get("")?, period.min(60) / INTERVAL),
            Kind::Histogram => (estimate(&buckets)?, 1),
        };
        Some(match statistic {
            Statistic::Average => point.mean() * self.factor,
            Statistic::Minimum => point.minimum * self.factor,
            Statistic::Maximum => point.maximum * self.factor,
            Statistic::Sum => point.sum * self.factor / samples_per_report as f64,
            Statistic::SampleCount => point.count / samples_per_report as f64,
            Statistic::Percentile(percent) => {
                quantile((percent / 100.0).max(f64::EPSILON), buckets)
            }
        })
    }
}

/// Estimates a histogram's statistics by placing each observation at the midpoint of its bucket.
fn estimate(buckets: &[(f64, f64)]) -> Option<Point> {
    let (mut all, mut minimum) = (Point::default(), 0.0);
    for (bound, up_to_it) in buckets {
        let maximum = if bound.is_finite() { *bound } else { minimum };
        let count = (up_to_it - all.count).max(0.0);
        all.add(&Point {
            count,
            sum: count * f64::midpoint(minimum, maximum),
            minimum,
            maximum,
            ..all
        });
        minimum = maximum;
    }
    (all.count > 0.0).then_some(all)
}

/// Returns whether a metric is stored as a histogram.
pub(crate) fn has_percentiles(query: &MetricQuery) -> bool {
    names::source(query).is_some_and(|source| source.kind == Kind::Histogram)
}

/// Lists the metrics with samples since `since` whose namespace and name satisfy `wanted`.
pub(crate) fn list(
    store: &MetricStore,
    since: u64,
    wanted: impl Fn(&str, &str) -> bool,
) -> Result<BTreeSet<Metric>, MetricsError> {
    let series = |name: &str| {
        store.series(&Selection::new(
            &Series::new(name, &[]),
            Tier::HOURS,
            since..u64::MAX,
        ))
    };
    let mut metrics: BTreeSet<_> = series(custom::NAME)?
        .iter()
        .filter_map(custom::metric)
        .collect();
    metrics.retain(|metric| wanted(&metric.namespace, &metric.name));
    for (scope, name) in names::all().filter(|(scope, name)| wanted(scope.namespace, name.aws)) {
        metrics.extend(
            series(&scope.series(name))?
                .iter()
                .filter_map(|series| scope.metric(name, series)),
        );
    }
    Ok(metrics)
}

#[cfg(test)]
mod tests {
    use roadstead_store::metrics::Batch;

    use super::*;

    /// Returns statistics of a minute in which each series has the same sample every ten seconds.
    fn minute<const N: usize>(
        samples: &[(Series, f64)],
        [namespace, name]: [&str; 2],
        dimensions: &[(&str, &str)],
        statistics: [&str; N],
    ) -> [Option<f64>; N] {
        let directory = tempfile::tempdir().unwrap();
        let store = MetricStore::new(directory.path().to_owned(), u64::MAX, |_| true);
        let start = now() / 60 * 60 - 120;
        for at in (start - 10..start + 70).step_by(10) {
            let points = samples
                .iter()
                .map(|(series, value)| (series.clone(), Point::from_value(at, *value)));
            store
                .record(&Batch::from_points(&points.collect::<Vec<_>>()))
                .unwrap();
        }
        statistics.map(|statistic| {
            let query = MetricQuery {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
                dimensions: dimensions
                    .iter()
                    .map(|&(name, value)| (name.to_owned(), value.to_owned()))
                    .collect(),
                statistic: statistic.parse().unwrap(),
                period: 60,
                range: start..start + 60,
            };
            read(&store, &query, None)
                .unwrap()
                .0
                .pop()
                .map(|point| point.value)
        })
    }

    #[test]
    fn the_sum_of_a_level_over_a_minute_is_the_total_of_its_tasks() {
        let memory = |cluster, service, mib: f64| {
            (
                Series::new(
                    "roadstead_service_memory_bytes",
                    &[("cluster", cluster), ("service", service)],
                ),
                mib * 1_048_576.0,
            )
        };
        let samples = [
            memory("prod", "web", 30.0),
            memory("prod", "", 10.0),
            memory("test", "web", 99.0),
        ];
        assert_eq!(
            minute(
                &samples,
                ["ECS/ContainerInsights", "MemoryUtilized"],
                &[("ClusterName", "prod")],
                ["Sum", "SampleCount", "Average", "Maximum", "p50"]
            ),
            [Some(40.0), Some(2.0), Some(20.0), Some(30.0), None]
        );
    }

    #[test]
    fn a_services_errors_include_those_of_the_load_balancer() {
        let answers = |(by, code, count): (&str, &str, f64)| {
            let labels = [
                ("cluster", "prod"),
                ("service", "web"),
                ("by", by),
                ("code", code),
            ];
            let series = Series::new("roadstead_deployment_answers_total", &labels);
            (series, count)
        };
        let samples = [
            ("target", "2xx", 100.0),
            ("target", "5xx", 1.0),
            ("load_balancer", "5xx", 10.0),
        ]
        .map(answers);
        let dimensions = [("ClusterName", "prod"), ("ServiceName", "web")];
        assert_eq!(
            minute(
                &samples,
                ["Roadstead/Service", "ErrorCount"],
                &dimensions,
                ["Sum"]
            ),
            [Some(66.0)]
        );
    }

    #[test]
    fn response_times_come_from_the_histogram() {
        let bucket = |(le, count)| {
            (
                Series::new(
                    "roadstead_target_group_answer_seconds_bucket",
                    &[("target_group", "web"), ("le", le)],
                ),
                count,
            )
        };
        let samples = [("1", 0.0), ("2", 2.0), ("10", 4.0), ("+Inf", 4.0)].map(bucket);
        assert_eq!(
            minute(
                &samples,
                ["AWS/ApplicationELB", "TargetResponseTime"],
                &[("TargetGroup", "targetgroup/web/1")],
                ["p75", "Average", "Minimum", "SampleCount"]
            ),
            [6.0, 3.75, 1.0, 24.0].map(Some)
        );
    }
}
