//! Parses thresholds such as `cpu>70 for 2m` and converts them to alarms.

use std::str::FromStr;
use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::Service;
use serde_json::{Value, json};

use super::metric;
use crate::command::deploy::service;
use crate::views::alarm::COMPARISONS;

const MAX_METRIC_LENGTH: usize = 128;
/// The control plane's limits, checked here too so that a command of several calls does not fail halfway.
const MAX_PERIODS: u64 = 1440;
const MAX_DURATION: u64 = 7 * 24 * 60 * 60;

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Threshold {
    pub(crate) metric: String,
    comparison: &'static str,
    value: f64,
    duration: Option<Duration>,
}

/// How the metric of a threshold is read.
#[derive(Debug, clap::Args)]
pub(crate) struct Reading {
    /// Length of each evaluation period, as a multiple of 10s.
    #[arg(long, default_value = "1m", value_parser = humantime::parse_duration, value_name = "DURATION")]
    period: Duration,
    /// Statistic to compute for each period.
    ///
    /// Defaults to Sum for requests and errors, p95 for latency, and Average for other metrics.
    #[arg(long, value_parser = ["Average", "Sum", "Minimum", "Maximum", "SampleCount", "p50", "p90", "p95", "p99"])]
    statistic: Option<String>,
    /// Dimension of a NAMESPACE/NAME metric.
    ///
    /// Can be repeated.
    #[arg(long = "dimension", value_name = "NAME=VALUE")]
    dimensions: Vec<String>,
}

impl FromStr for Threshold {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let expected = "expected METRIC>NUMBER or METRIC<NUMBER in quotes, as in 'cpu>70 for 2m'";
        let found = COMPARISONS
            .iter()
            .find_map(|(sign, name)| Some((*name, text.split_once(sign)?)));
        let (comparison, (metric, rest)) = found.ok_or(expected)?;
        if metric.len() > MAX_METRIC_LENGTH {
            return Err(format!(
                "the metric may have at most {MAX_METRIC_LENGTH} characters"
            ));
        }
        let (value, duration) = match rest.split_once(" for ") {
            Some((value, duration)) => (
                value,
                Some(humantime::parse_duration(duration).map_err(|error| error.to_string())?),
            ),
            None => (rest, None),
        };
        Ok(Self {
            metric: metric.trim().to_owned(),
            comparison,
            value: number(value).ok_or(expected)?,
            duration,
        })
    }
}

/// Parses `70` or `70%`.
pub(crate) fn number(text: &str) -> Option<f64> {
    let number: f64 = text.trim_matches([' ', '%']).parse().ok()?;
    number.is_finite().then_some(number)
}

impl Threshold {
    /// Returns the request of PutMetricAlarm, without actions.
    pub(crate) fn alarm(
        &self,
        name: &str,
        reading: &Reading,
        service: Option<&Service>,
    ) -> Result<Value, Error> {
        let period = reading.period.as_secs();
        let duration = self.duration.unwrap_or(reading.period).as_secs();
        if period == 0 || !period.is_multiple_of(10) {
            return Err(Error::InvalidInput(
                "--period must be a multiple of 10s".to_owned(),
            ));
        }
        if !duration.is_multiple_of(period)
            || !(1..=MAX_PERIODS).contains(&(duration / period))
            || duration > MAX_DURATION
        {
            return Err(Error::InvalidInput(format!(
                "`for {duration}s` must be 1 to {MAX_PERIODS} whole periods of {period}s, and at most 7 days; use --period to change the period"
            )));
        }
        let metric = metric::resolve(&self.metric, &reading.dimensions, service)?;
        let statistic = reading
            .statistic
            .as_deref()
            .unwrap_or(metric.default_statistic);
        if statistic.starts_with('p') && !metric.has_percentiles() {
            return Err(Error::InvalidInput(format!(
                "{} has no percentiles; use --statistic Average or Maximum",
                self.metric
            )));
        }
        let dimensions: Vec<Value> = metric
            .dimensions
            .iter()
            .map(|(name, value)| json!({"Name": name, "Value": value}))
            .collect();
        let member = if statistic.starts_with('p') {
            "ExtendedStatistic"
        } else {
            "Statistic"
        };
        Ok(json!({
            "AlarmName": name,
            "Namespace": metric.namespace,
            "MetricName": metric.name,
            "Dimensions": dimensions,
            member: statistic,
            "Period": period,
            "EvaluationPeriods": duration / period,
            "ComparisonOperator": self.comparison,
            "Threshold": self.value,
        }))
    }

    /// Rejects a `--service` that the metric would ignore.
    pub(super) fn check_service(&self, reading: &Reading, service: &Service) -> Result<(), Error> {
        if metric::resolve(&self.metric, &reading.dimensions, Some(service))?.is_about(service) {
            return Ok(());
        }
        Err(Error::InvalidInput(format!(
            "--service {} has no effect on {}; remove it, and select the metric with --dimension NAME=VALUE",
            service.service_name(),
            self.metric
        )))
    }
}

impl Reading {
    /// Rejects a `--dimension` that none of a command's thresholds would use.
    pub(crate) fn check_dimensions<'a>(
        &self,
        thresholds: impl IntoIterator<Item = &'a Threshold>,
    ) -> Result<(), Error> {
        let mut thresholds = thresholds.into_iter();
        if self.dimensions.is_empty() || thresholds.any(|threshold| threshold.metric.contains('/'))
        {
            return Ok(());
        }
        Err(Error::InvalidInput(
            "--dimension applies only to a metric that is written as NAMESPACE/NAME".to_owned(),
        ))
    }
}

/// Returns the resource part of an ARN.
pub(crate) fn resource(arn: &str) -> &str {
    arn.rsplit_once(':').map_or(arn, |(_, resource)| resource)
}

/// Returns the ARN of a service's first target group.
pub(crate) fn target_group(service: &Service) -> Result<&str, Error> {
    match service.load_balancers.first() {
        Some(balancer) => Ok(balancer.target_group_arn()),
        None => Err(Error::InvalidInput(format!(
            "service {} has no target group, so no load balancer counts its requests",
            service.service_name()
        ))),
    }
}

/// Fetches the service that short metric names refer to.
pub(crate) async fn service(connection: &Connection, name: &str) -> Result<Service, Error> {
    let mut response = service::describe(connection, &[name.to_owned()]).await?;
    response
        .services
        .pop()
        .ok_or(Error::Failures(response.failures))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn threshold(text: &str) -> Threshold {
        text.parse().unwrap()
    }

    fn reading(dimension: &str) -> Reading {
        Reading {
            period: Duration::from_secs(60),
            statistic: None,
            dimensions: vec![dimension.to_owned()],
        }
    }

    #[test]
    fn a_service_that_the_metric_would_ignore_is_rejected() {
        let web = Service {
            service_name: Some("web".to_owned()),
            ..Service::default()
        };
        let queue = threshold("shop/Queue>5");
        let error = queue
            .check_service(&reading("Name=orders"), &web)
            .unwrap_err();
        assert!(
            error
                .to_string()
                .starts_with("--service web has no effect on shop/Queue")
        );
        queue
            .check_service(&reading("ServiceName=web"), &web)
            .unwrap();
    }

    #[test]
    fn a_dimension_that_no_threshold_uses_is_rejected() {
        let (cpu, queue) = (threshold("cpu>70"), threshold("shop/Queue>5"));
        let reading = reading("Name=orders");
        assert!(reading.check_dimensions([&cpu]).is_err());
        reading.check_dimensions([&cpu, &queue]).unwrap();
    }

    #[test]
    fn a_percentile_of_a_metric_without_percentiles_is_rejected() {
        let reading = Reading {
            statistic: Some("p95".to_owned()),
            ..reading("Name=orders")
        };
        let error = threshold("shop/Queue>5")
            .alarm("queue", &reading, None)
            .unwrap_err();
        assert!(error.to_string().contains("has no percentiles"));
    }
}
