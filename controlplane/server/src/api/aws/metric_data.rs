//! Amazon CloudWatch metrics: listed here, read in `get`, written in `put`. The API has no gRPC clients, so its
//! messages are defined here.

mod get;
mod label;
mod math;
mod put;
mod search;

use roadstead_client::with_causes;
use roadstead_store::metrics::MetricsError;
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::{Api, operations};
use crate::error::{ApiError, fault};
use crate::metrics::{self, cloudwatch};

operations! {
    [aws(CloudWatch)] {
        GetMetricData: get::data, read(InAnyCluster(Viewer));
        GetMetricStatistics: get::statistics, read(InAnyCluster(Viewer));
        ListMetrics: list, read(InAnyCluster(Viewer));
        PutMetricData: put::put, read(Global(Operator));
    }
}

const MAX_DIMENSIONS: usize = 30;
const MAX_NAME_LENGTH: usize = 255;
const MAX_VALUE_LENGTH: usize = 1024;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Dimension {
    name: String,
    value: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Metric {
    namespace: String,
    metric_name: String,
    dimensions: Vec<Dimension>,
}

impl Metric {
    fn parse(&self) -> Result<cloudwatch::Metric, ApiError> {
        named(&self.namespace, &self.metric_name, &self.dimensions)
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListMetricsRequest {
    namespace: Option<String>,
    metric_name: Option<String>,
    dimensions: Vec<Dimension>,
    recently_active: Option<String>,
}

async fn list(api: &Api, request: ListMetricsRequest) -> Result<Value, ApiError> {
    let hours = match request.recently_active.as_deref() {
        None => 14 * 24,
        Some("PT3H") => 3,
        Some(_) => return Err(invalid("RecentlyActive must be PT3H.")),
    };
    at_most(request.dimensions.len(), MAX_DIMENSIONS, "Dimensions")?;
    let since = metrics::now().saturating_sub(hours * 3600);
    let listed = api.services.metrics.read(move |store| {
        let fits = |wanted: Option<&str>, text: &str| wanted.is_none_or(|wanted| wanted == text);
        let mut found = cloudwatch::list(store, since, |namespace, name| {
            fits(request.namespace.as_deref(), namespace)
                && fits(request.metric_name.as_deref(), name)
        })?;
        for Dimension { name, value } in &request.dimensions {
            found.retain(|metric| {
                metric
                    .dimensions
                    .get(name)
                    .is_some_and(|own| value.is_empty() || own == value)
            });
        }
        let metrics = found.into_iter().map(|metric| Metric {
            namespace: metric.namespace,
            metric_name: metric.name,
            dimensions: metric
                .dimensions
                .into_iter()
                .map(|(name, value)| Dimension { name, value })
                .collect(),
        });
        Ok(json!({"Metrics": metrics.collect::<Vec<_>>()}))
    });
    listed.await
}

/// Checks the name of a metric against CloudWatch's limits.
fn named(namespace: &str, name: &str, given: &[Dimension]) -> Result<cloudwatch::Metric, ApiError> {
    at_most(given.len(), MAX_DIMENSIONS, "Dimensions")?;
    let mut dimensions = cloudwatch::Dimensions::new();
    for Dimension { name, value } in given {
        let value = text(value, MAX_VALUE_LENGTH, "The Value of a dimension")?;
        if dimensions
            .insert(
                text(name, MAX_NAME_LENGTH, "The Name of a dimension")?,
                value,
            )
            .is_some()
        {
            return Err(invalid(format!("Dimension {name} is given twice.")));
        }
    }
    Ok(cloudwatch::Metric {
        namespace: text(namespace, MAX_NAME_LENGTH, "Namespace")?,
        name: text(name, MAX_NAME_LENGTH, "MetricName")?,
        dimensions,
    })
}

fn text(text: &str, longest: usize, member: &str) -> Result<String, ApiError> {
    if !(1..=longest).contains(&text.len()) || text.contains(char::is_control) {
        return Err(invalid(format!(
            "{member} must have 1 to {longest} characters, on one line."
        )));
    }
    Ok(text.to_owned())
}

fn at_most(length: usize, max: usize, member: &str) -> Result<(), ApiError> {
    if length > max {
        return Err(invalid(format!("{member} may have at most {max} entries.")));
    }
    Ok(())
}

/// Parses a time into epoch seconds. Form-encoded requests send dates; JSON and CBOR send seconds.
fn time(text: &str, member: &str) -> Result<u64, ApiError> {
    let seconds = metrics::parse_time(text).map(|milliseconds| milliseconds / 1000);
    seconds.ok_or_else(|| {
        invalid(format!(
            "{member} must be a time in UTC, such as 2026-01-31T12:00:00Z."
        ))
    })
}

fn invalid(text: impl Into<String>) -> ApiError {
    fault("InvalidParameterValue", text)
}

impl From<MetricsError> for ApiError {
    fn from(error: MetricsError) -> Self {
        let text = with_causes(&error);
        match error {
            MetricsError::TooManyPoints(_)
            | MetricsError::TooManySeries(_)
            | MetricsError::TooManyAdded => invalid(text),
            MetricsError::File(_) | MetricsError::Malformed | MetricsError::NoRoom => {
                Fault::new("InternalServiceError", text)
                    .with_status(http::StatusCode::INTERNAL_SERVER_ERROR)
                    .into()
            }
        }
    }
}
