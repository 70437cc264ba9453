//! `cpu>70 for 2m`: a threshold as it is typed, and the alarm that it stands for.

use std::str::FromStr;
use std::time::Duration;

use roadstead_client::proto::ecs::{DescribeServicesRequest, Service};
use serde_json::{Value, json};

use crate::connection::Connection;
use crate::error::Error;
use crate::output::alarm::COMPARISONS;
use crate::output::arn::last_part;

const ECS: &str = "AWS/ECS";
const ELB: &str = "AWS/ApplicationELB";
/// The metrics of a service that have a short name: namespace, name and statistic.
const SHORT: [(&str, [&str; 3]); 5] = [
    ("cpu", [ECS, "CPUUtilization", "Average"]),
    ("memory", [ECS, "MemoryUtilization", "Average"]),
    ("requests", [ELB, "RequestCountPerTarget", "Sum"]),
    ("errors", [ELB, "HTTPCode_Target_5XX_Count", "Sum"]),
    ("latency", [ELB, "TargetResponseTime", "p95"]),
];
const LONGEST_METRIC: usize = 128;
/// The control plane's limits, checked here too so that a command of several calls does not fail halfway.
const MOST_PERIODS: u64 = 1440;
const LONGEST_DURATION: u64 = 7 * 24 * 60 * 60;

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
        if metric.len() > LONGEST_METRIC {
            return Err(format!(
                "the metric may have at most {LONGEST_METRIC} characters"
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

/// Reads `70` or `70%`.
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
            return Err(Error::Unfit(
                "--period must be a multiple of 10s".to_owned(),
            ));
        }
        if !duration.is_multiple_of(period)
            || !(1..=MOST_PERIODS).contains(&(duration / period))
            || duration > LONGEST_DURATION
        {
            return Err(Error::Unfit(format!(
                "`for {duration}s` must be 1 to {MOST_PERIODS} whole periods of {period}s, and at most 7 days; use --period to change the period"
            )));
        }
        let ([namespace, metric, statistic], dimensions) = self.metric(reading, service)?;
        let statistic = reading.statistic.as_deref().unwrap_or(statistic);
        let member = if statistic.starts_with('p') {
            "ExtendedStatistic"
        } else {
            "Statistic"
        };
        Ok(json!({
            "AlarmName": name,
            "Namespace": namespace,
            "MetricName": metric,
            "Dimensions": dimensions,
            member: statistic,
            "Period": period,
            "EvaluationPeriods": duration / period,
            "ComparisonOperator": self.comparison,
            "Threshold": self.value,
        }))
    }

    fn metric(
        &self,
        reading: &Reading,
        service: Option<&Service>,
    ) -> Result<([&str; 3], Vec<Value>), Error> {
        let metric = &self.metric;
        if let Some((namespace, name)) = metric.rsplit_once('/') {
            let dimensions: Option<_> = reading
                .dimensions
                .iter()
                .map(|one| one.split_once('=').map(dimension))
                .collect();
            let dimensions = dimensions
                .ok_or_else(|| Error::Unfit("--dimension must be NAME=VALUE".to_owned()))?;
            return Ok(([namespace, name, "Average"], dimensions));
        }
        let Some((_, names)) = SHORT.into_iter().find(|(short, _)| short == metric) else {
            let known = SHORT.map(|(short, _)| short).join(", ");
            return Err(Error::Unfit(format!(
                "unknown metric {metric}; expected one of {known}, or NAMESPACE/NAME"
            )));
        };
        let service = service.ok_or_else(|| {
            Error::Unfit(format!(
                "{metric} is a service metric; specify the service with --service"
            ))
        })?;
        let dimensions = match names[0] {
            ECS => vec![
                ("ClusterName", last_part(service.cluster_arn())),
                ("ServiceName", service.service_name()),
            ],
            _ if metric != "requests" && has_two_groups(service) => {
                return Err(Error::Unfit(format!(
                    "service {} switches between two target groups; set an alarm on each, using {ELB}/{} with --dimension TargetGroup=NAME",
                    service.service_name(),
                    names[1]
                )));
            }
            _ => vec![("TargetGroup", resource(target_group(service)?))],
        };
        Ok((names, dimensions.into_iter().map(dimension).collect()))
    }
}

fn has_two_groups(service: &Service) -> bool {
    let first = service.load_balancers.first();
    first.is_some_and(|one| one.advanced_configuration.is_some())
}

fn dimension((name, value): (&str, &str)) -> Value {
    json!({"Name": name, "Value": value})
}

/// Returns what follows the account in an ARN.
pub(crate) fn resource(arn: &str) -> &str {
    arn.rsplit_once(':').map_or(arn, |(_, resource)| resource)
}

/// Returns the ARN of a service's first target group.
pub(crate) fn target_group(service: &Service) -> Result<&str, Error> {
    match service.load_balancers.first() {
        Some(balancer) => Ok(balancer.target_group_arn()),
        None => Err(Error::Unfit(format!(
            "service {} has no target group, so no load balancer counts its requests",
            service.service_name()
        ))),
    }
}

/// Returns the service that short names of metrics are about.
pub(crate) async fn service(connection: &Connection, name: &str) -> Result<Service, Error> {
    let request = DescribeServicesRequest {
        cluster: connection.cluster.clone(),
        services: vec![name.to_owned()],
        ..Default::default()
    };
    let mut response = connection
        .ecs(async |mut ecs| ecs.describe_services(request.clone()).await)
        .await?;
    response
        .services
        .pop()
        .ok_or(Error::Failures(response.failures))
}
