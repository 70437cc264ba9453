//! `PutMetricData`: stores custom metric samples. A request is accepted or rejected as a whole.

use roadstead_core::alarm::builtin;
use roadstead_store::metrics::{Point, Tier};
use serde::Deserialize;

use super::{Dimension, at_most, invalid, named, text, time};
use crate::api::Api;
use crate::api::aws::Nothing;
use crate::error::ApiError;
use crate::metrics;
use crate::metrics::cloudwatch::custom;

/// CloudWatch's limits.
const MAX_DATA: usize = 1000;
const MAX_VALUES: usize = 150;
const MAX_VALUE: f64 = 2.3e108;
const MAX_SECONDS_AHEAD: u64 = 2 * 3600;
const MAX_UNIT_LENGTH: usize = 32;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutMetricDataRequest {
    namespace: String,
    metric_data: Vec<MetricDatum>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct MetricDatum {
    metric_name: String,
    dimensions: Vec<Dimension>,
    timestamp: Option<String>,
    value: Option<f64>,
    statistic_values: Option<StatisticSet>,
    values: Vec<f64>,
    counts: Vec<f64>,
    unit: Option<String>,
    /// Ignored: every metric is stored at 10-second resolution.
    _storage_resolution: Option<i32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct StatisticSet {
    sample_count: f64,
    sum: f64,
    minimum: f64,
    maximum: f64,
}

pub(super) async fn put(api: &Api, request: PutMetricDataRequest) -> Result<Nothing, ApiError> {
    if builtin::is_reserved(&request.namespace) {
        return Err(invalid(
            "The control plane writes the namespaces AWS/*, ECS/ContainerInsights and Roadstead/Service; choose another Namespace.",
        ));
    }
    if request.metric_data.is_empty() {
        return Err(invalid("MetricData is required."));
    }
    at_most(request.metric_data.len(), MAX_DATA, "MetricData")?;
    let (now, mut samples) = (metrics::now(), Vec::new());
    for datum in &request.metric_data {
        let metric = named(&request.namespace, &datum.metric_name, &datum.dimensions)?;
        let unit = text(
            datum.unit.as_deref().unwrap_or("None"),
            MAX_UNIT_LENGTH,
            "Unit",
        )?;
        samples.push((
            custom::series(&metric, &unit, api.node.id()),
            datum.point(now)?,
        ));
    }
    api.services.metrics.add(samples).await?;
    Ok(Nothing {})
}

impl MetricDatum {
    fn point(&self, now: u64) -> Result<Point, ApiError> {
        let refuse = |what: &str| Err(invalid(format!("Metric {} {what}.", self.metric_name)));
        let at = self
            .timestamp
            .as_ref()
            .map_or(Ok(now), |text| time(text, "Timestamp"))?;
        if at + Tier::SECONDS.retention < now || at > now + MAX_SECONDS_AHEAD {
            return refuse("needs a Timestamp from a day ago to two hours ahead");
        }
        at_most(self.values.len(), MAX_VALUES, "Values")?;
        if !self.counts.is_empty() && self.counts.len() != self.values.len() {
            return refuse("needs as many Counts as Values");
        }
        let parts = match (self.value, &self.statistic_values, self.values.as_slice()) {
            (Some(value), None, []) => vec![Point::from_value(at, value)],
            (None, Some(set), []) => vec![Point {
                count: set.sample_count,
                minimum: set.minimum,
                maximum: set.maximum,
                ..Point::from_value(at, set.sum)
            }],
            (None, None, values @ [_, ..]) => {
                let counts = self.counts.iter().copied().chain(std::iter::repeat(1.0));
                values
                    .iter()
                    .zip(counts)
                    .map(|(value, count)| Point {
                        count,
                        sum: value * count,
                        ..Point::from_value(at, *value)
                    })
                    .collect()
            }
            _ => return refuse("needs exactly one of Value, Values and StatisticValues"),
        };
        let mut point = Point::default();
        for part in parts {
            if [part.count, part.sum, part.minimum, part.maximum]
                .iter()
                .any(|number| number.abs() > MAX_VALUE)
            {
                return refuse("needs numbers between -2.3e108 and 2.3e108");
            }
            if part.count < 0.0 || part.minimum > part.maximum {
                return refuse("has a negative count, or a Minimum above its Maximum");
            }
            point.add(&part);
        }
        Ok(Point {
            value: point.mean(),
            ..point
        })
    }
}
