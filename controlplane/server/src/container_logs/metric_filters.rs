//! Turns new log events into metric samples.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_core::ClusterState;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::logs::{MetricFilter, MetricTransformation};
use roadstead_logs::{Block, LogStream, Pattern};
use roadstead_store::metrics::{Point, Tier};
use tonic::Status;

use super::{ContainerLogs, unusable};
use crate::metrics::cloudwatch::{Dimensions, Metric, custom};

/// For one filter, between two publications.
const MAX_SERIES: usize = 1000;
const MAX_CACHED: usize = 1000;

/// By the text of the filter's document.
#[derive(Debug, Default)]
pub(super) struct Filters(Mutex<BTreeMap<String, Arc<Filter>>>);

#[derive(Debug)]
struct Filter {
    name: String,
    pattern: Pattern,
    transformation: MetricTransformation,
    /// By dimensions and time step.
    points: Mutex<BTreeMap<Dimensions, BTreeMap<u64, Point>>>,
}

impl Filter {
    fn compile(text: &str) -> Option<Self> {
        let MetricFilter {
            name,
            pattern,
            transformation,
            ..
        } = serde_json::from_str(text).ok()?;
        Some(Self {
            name,
            pattern: Pattern::parse(&pattern).ok()?,
            transformation,
            points: Mutex::default(),
        })
    }

    /// An event that lacks the value or a dimension gives no sample.
    fn sample(&self, message: &[u8]) -> Option<(Dimensions, f64)> {
        let MetricTransformation {
            metric_value,
            default_value,
            dimensions,
            ..
        } = &self.transformation;
        if !self.pattern.matcher.matches(message) {
            return Some((Dimensions::new(), (*default_value)?));
        }
        let select = |selector| {
            self.pattern
                .value(&String::from_utf8_lossy(message), selector)
        };
        let value: f64 = metric_value
            .parse()
            .ok()
            .or_else(|| select(metric_value)?.parse().ok())?;
        let dimensions = dimensions
            .iter()
            .map(|(name, selector)| Some((name.clone(), format!("{:.255}", select(selector)?))))
            .collect::<Option<_>>()?;
        value.is_finite().then_some((dimensions, value))
    }
}

impl Filters {
    pub(super) fn count(&self, state: &ClusterState, stream: &LogStream, lines: &[u8]) {
        let filters = Vec::from_iter(
            state
                .documents_in(DocumentKind::MetricFilter, &stream.group)
                .filter_map(|(_, text)| self.compiled(text)),
        );
        if filters.is_empty() {
            return;
        }
        let block = Block::from_lines(0, lines, stream.multiline.as_deref());
        let now = crate::metrics::now();
        for event in block.events(&block.offsets) {
            let at = (event.timestamp.unsigned_abs() / 1000).min(now);
            for filter in filters
                .iter()
                .filter(|_| now - at < Tier::SECONDS.retention)
            {
                let Some((dimensions, value)) = filter.sample(block.message(&event)) else {
                    continue;
                };
                let mut points = filter.points.lock();
                if points.len() <= MAX_SERIES {
                    let series = points.entry(dimensions).or_default();
                    series
                        .entry(at / Tier::SECONDS.step)
                        .or_default()
                        .add(&Point::from_value(at, value));
                }
            }
        }
    }

    fn compiled(&self, text: &str) -> Option<Arc<Filter>> {
        let mut filters = self.0.lock();
        if !filters.contains_key(text) {
            filters.insert(text.to_owned(), Filter::compile(text)?.into());
        }
        filters.get(text).cloned()
    }

    fn all(&self) -> Vec<Arc<Filter>> {
        let mut filters = self.0.lock();
        if filters.len() > MAX_CACHED {
            filters.retain(|_, filter| {
                Arc::get_mut(filter).is_none_or(|filter| !filter.points.get_mut().is_empty())
            });
        }
        filters.values().cloned().collect()
    }
}

impl ContainerLogs {
    pub(super) async fn publish_metrics(&self) -> Result<(), Status> {
        let (mut samples, mut result) = (Vec::new(), Ok(()));
        for filter in self.filters.all() {
            let points = std::mem::take(&mut *filter.points.lock());
            let MetricTransformation {
                metric_namespace,
                metric_name,
                unit,
                ..
            } = &filter.transformation;
            if points.len() > MAX_SERIES {
                result = Err(unusable(format!(
                    "the dimensions of {} have more than {MAX_SERIES} values",
                    filter.name
                )));
                continue;
            }
            for (dimensions, points) in points {
                let metric = Metric {
                    namespace: metric_namespace.clone(),
                    name: metric_name.clone(),
                    dimensions,
                };
                let series =
                    custom::series(&metric, unit.as_deref().unwrap_or("None"), self.node.id());
                samples.extend(points.into_values().map(|point| {
                    (
                        series.clone(),
                        Point {
                            value: point.mean(),
                            ..point
                        },
                    )
                }));
            }
        }
        if !samples.is_empty() {
            self.metrics.add(samples).await.map_err(unusable)?;
        }
        result
    }
}
