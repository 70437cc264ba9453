//! Series for the custom metrics that clients publish.
//!
//! Each server writes its own series, and queries aggregate them, so any server can accept samples without the leader.

use roadstead_store::metrics::Series;

use super::{Dimensions, Kind, Metric, MetricQuery, Source};

pub(crate) const NAME: &str = "roadstead_custom";

/// Returns the series to which a server adds the samples of a metric.
pub(crate) fn series(metric: &Metric, unit: &str, server: u64) -> Series {
    named(
        &metric.namespace,
        &metric.name,
        &metric.dimensions,
        &[("unit", unit), ("server", &server.to_string())],
    )
}

pub(super) fn source(query: &MetricQuery) -> Source {
    Source {
        prefix: named(&query.namespace, &query.name, &query.dimensions, &[]),
        labels: Vec::new(),
        kind: Kind::Events,
        factor: 1.0,
        unit: None,
    }
}

pub(super) fn metric(series: &Series) -> Option<Metric> {
    Some(Metric {
        namespace: series.label("namespace").to_owned(),
        name: series.label("metric").to_owned(),
        dimensions: serde_json::from_str(series.label("dimensions")).ok()?,
    })
}

fn named(namespace: &str, name: &str, dimensions: &Dimensions, more: &[(&str, &str)]) -> Series {
    let dimensions = serde_json::json!(dimensions).to_string();
    let first = [
        ("namespace", namespace),
        ("metric", name),
        ("dimensions", &dimensions),
    ];
    Series::new(NAME, &[&first, more].concat())
}
