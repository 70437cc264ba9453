//! Resolves the metric of a threshold, and rejects one that can never have data.

use std::collections::BTreeSet;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::spelling::closest;
use roadstead_client::proto::console::{QueryMetricsRequest, metrics_rpc};
use roadstead_client::proto::ecs::Service;
use roadstead_core::alarm::builtin::{self, ECS, ELB, SCOPES};

use super::threshold::{resource, target_group};
use crate::views::arn::{last_part, target_group_name};

/// The metrics of a service that have a short name: namespace, name and statistic.
const SHORT: [(&str, [&str; 3]); 5] = [
    ("cpu", [ECS, "CPUUtilization", "Average"]),
    ("memory", [ECS, "MemoryUtilization", "Average"]),
    ("requests", [ELB, "RequestCountPerTarget", "Sum"]),
    ("errors", [builtin::SERVICE, "ErrorCount", "Sum"]),
    ("latency", [ELB, "TargetResponseTime", "p95"]),
];
const CUSTOM_METRICS: &str = "count by (namespace, metric) (count_over_time(roadstead_custom[1h]))";

/// Names and values.
type Dimensions = Vec<(String, String)>;

/// A metric by its CloudWatch names.
#[derive(Debug)]
pub(super) struct Metric<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) default_statistic: &'a str,
    pub(super) dimensions: Dimensions,
}

/// Resolves a short name or NAMESPACE/NAME. A built-in metric without `--dimension` flags is about `service`.
pub(super) fn resolve<'a>(
    typed: &'a str,
    flags: &[String],
    service: Option<&Service>,
) -> Result<Metric<'a>, Error> {
    let Some((namespace, name)) = typed.rsplit_once('/') else {
        return resolve_short(typed, service);
    };
    let mut dimensions = parse_dimensions(flags)?;
    let supported = supported_dimensions(namespace, name);
    if supported.is_empty() {
        check_custom(typed, namespace, name)?;
    } else {
        if let Some(service) = service
            && dimensions.is_empty()
        {
            dimensions = service_dimensions(namespace, name, service)?;
        }
        check_dimensions(typed, &dimensions, &supported)?;
    }
    Ok(Metric {
        namespace,
        name,
        default_statistic: "Average",
        dimensions,
    })
}

fn resolve_short(typed: &str, service: Option<&Service>) -> Result<Metric<'static>, Error> {
    let found = SHORT.into_iter().find(|(short, _)| *short == typed);
    let Some((_, [namespace, name, default_statistic])) = found else {
        let known = SHORT.map(|(short, _)| short);
        let message = format!(
            "unknown metric {typed}; expected one of {}, or NAMESPACE/NAME",
            known.join(", ")
        );
        let meant = closest(typed, known).map(str::to_owned);
        return Err(unknown(message, meant.or_else(|| closest_builtin(typed))));
    };
    let service = service.ok_or_else(|| {
        Error::InvalidInput(format!(
            "{typed} is a service metric; specify the service with --service"
        ))
    })?;
    let dimensions = service_dimensions(namespace, name, service)?;
    Ok(Metric {
        namespace,
        name,
        default_statistic,
        dimensions,
    })
}

fn parse_dimensions(flags: &[String]) -> Result<Dimensions, Error> {
    let mut dimensions = Dimensions::new();
    for flag in flags {
        let pair = flag.split_once('=');
        let (name, value) = pair
            .filter(|(name, value)| !name.is_empty() && !value.is_empty())
            .ok_or_else(|| Error::InvalidInput("--dimension must be NAME=VALUE".to_owned()))?;
        dimensions.push((name.to_owned(), value.to_owned()));
    }
    Ok(dimensions)
}

/// Returns each set of dimensions that a built-in metric has, and nothing for another metric.
fn supported_dimensions(namespace: &str, name: &str) -> Vec<&'static [&'static str]> {
    SCOPES
        .iter()
        .filter(|scope| scope.namespace == namespace && scope.names.contains(&name))
        .map(|scope| scope.dimensions)
        .collect()
}

/// Rejects a metric that is not built in, if nothing can publish it or it is a built-in metric with a misspelt namespace.
fn check_custom(typed: &str, namespace: &str, name: &str) -> Result<(), Error> {
    if namespace.is_empty() || name.is_empty() {
        return Err(Error::InvalidInput(format!(
            "metric {typed} must be NAMESPACE/NAME"
        )));
    }
    let meant = closest_builtin(typed);
    if meant.is_none() && !builtin::is_reserved(namespace) {
        return Ok(());
    }
    let message = format!(
        "unknown metric {typed}; docs/guides/metrics.md#cloudwatch lists the built-in metrics"
    );
    Err(unknown(message, meant.or_else(|| closest_builtin(name))))
}

/// Returns the built-in NAMESPACE/NAME that is closest to a text, which may lack the namespace.
fn closest_builtin(typed: &str) -> Option<String> {
    let mut all = Vec::new();
    for scope in SCOPES {
        for name in scope.names {
            all.push(format!("{}/{name}", scope.namespace));
        }
    }
    if typed.contains('/') {
        return closest(typed, all.iter().map(String::as_str)).map(str::to_owned);
    }
    let name = closest(typed, all.iter().map(String::as_str).map(last_part));
    let find = |name: &str| all.iter().find(|full| last_part(full) == name).cloned();
    find(typed).or_else(|| name.and_then(find))
}

fn unknown(message: String, meant: Option<String>) -> Error {
    let error = Error::InvalidInput(message);
    match meant {
        Some(meant) => Error::Misspelt {
            error: Box::new(error),
            meant,
        },
        None => error,
    }
}

fn check_dimensions(
    typed: &str,
    dimensions: &[(String, String)],
    supported: &[&[&str]],
) -> Result<(), Error> {
    let mut given: BTreeSet<&str> = dimensions.iter().map(|(name, _)| name.as_str()).collect();
    // A target group is counted as a whole, whichever load balancer is named with it.
    if given.contains("TargetGroup") {
        given.remove("LoadBalancer");
    }
    let mut choices = Vec::new();
    for names in supported {
        if names.len() == given.len() && names.iter().all(|name| given.contains(*name)) {
            return Ok(());
        }
        choices.push(names.join(" and "));
    }
    Err(Error::InvalidInput(format!(
        "{typed} needs --dimension NAME=VALUE for {}",
        choices.join(", or for ")
    )))
}

/// Returns the dimensions that narrow a built-in metric to a service.
fn service_dimensions(namespace: &str, name: &str, service: &Service) -> Result<Dimensions, Error> {
    if namespace == ELB {
        let group = resource(target_group(service)?);
        // The control plane adds up both groups only for RequestCountPerTarget.
        if name != "RequestCountPerTarget" && has_two_groups(service) {
            return Err(Error::InvalidInput(format!(
                "service {} switches between two target groups; set an alarm on each, using {ELB}/{name} with --dimension TargetGroup=NAME",
                service.service_name()
            )));
        }
        return Ok(vec![("TargetGroup".to_owned(), group.to_owned())]);
    }
    if name == "ErrorCount" {
        // Only load balancers count errors.
        target_group(service)?;
    }
    let supported = supported_dimensions(namespace, name);
    if !supported.iter().any(|names| names.contains(&"ServiceName")) {
        return Err(Error::InvalidInput(format!(
            "{namespace}/{name} is a metric of a cluster, not of a service; use --dimension ClusterName=NAME"
        )));
    }
    let cluster = last_part(service.cluster_arn());
    Ok(vec![
        ("ClusterName".to_owned(), cluster.to_owned()),
        ("ServiceName".to_owned(), service.service_name().to_owned()),
    ])
}

fn has_two_groups(service: &Service) -> bool {
    let first = service.load_balancers.first();
    first.is_some_and(|balancer| balancer.advanced_configuration.is_some())
}

impl Metric<'_> {
    /// Returns whether a dimension names the service or one of its target groups.
    pub(super) fn is_about(&self, service: &Service) -> bool {
        let mut groups = Vec::new();
        for balancer in &service.load_balancers {
            groups.push(target_group_name(balancer.target_group_arn()));
            if let Some(advanced) = &balancer.advanced_configuration {
                groups.push(target_group_name(advanced.alternate_target_group_arn()));
            }
        }
        self.dimensions.iter().any(|(name, value)| {
            if name == "TargetGroup" {
                groups.contains(&target_group_name(value))
            } else {
                name != "ClusterName" && value == service.service_name()
            }
        })
    }

    pub(super) fn has_percentiles(&self) -> bool {
        self.namespace == ELB && self.name == "TargetResponseTime"
    }
}

/// Warns about a custom metric without recent data: it may be misspelt, or its publisher may not have started yet.
pub(crate) async fn warn_if_unpublished(connection: &Connection, typed: &str) {
    let parts = typed.rsplit_once('/');
    if parts.is_none_or(|(namespace, _)| builtin::is_reserved(namespace)) {
        return;
    }
    let request = QueryMetricsRequest {
        query: Some(CUSTOM_METRICS.to_owned()),
        ..Default::default()
    };
    let response = connection.call(metrics_rpc::QueryMetrics, &request).await;
    // The alarm is set, and the caller may lack permission to read metrics.
    let Ok(response) = response else { return };
    let mut published = Vec::new();
    for series in &response.series {
        if let Some(namespace) = series.labels.get("namespace")
            && let Some(name) = series.labels.get("metric")
        {
            published.push(format!("{namespace}/{name}"));
        }
    }
    if let Some(warning) = unpublished_warning(typed, &published) {
        eprintln!("warning: {warning}");
    }
}

fn unpublished_warning(typed: &str, published: &[String]) -> Option<String> {
    if published.iter().any(|name| name == typed) {
        return None;
    }
    let warning = format!("metric {typed} has no data in the last hour");
    Some(match closest(typed, published.iter().map(String::as_str)) {
        Some(meant) => format!("{warning}; did you mean `{meant}`?"),
        None => warning,
    })
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::{AdvancedConfiguration, LoadBalancer};

    use super::*;

    fn web() -> Service {
        Service {
            service_name: Some("web".to_owned()),
            cluster_arn: Some("arn:aws:ecs:local:0:cluster/prod".to_owned()),
            load_balancers: vec![LoadBalancer {
                target_group_arn: Some("arn:aws:elb:local:0:targetgroup/blue/1".to_owned()),
                ..LoadBalancer::default()
            }],
            ..Service::default()
        }
    }

    /// Returns the resolved metric, or the error as `ctl` prints it.
    fn outcome(typed: &str, flags: &[&str], service: Option<&Service>) -> String {
        let flags: Vec<String> = flags.iter().copied().map(str::to_owned).collect();
        match resolve(typed, &flags, service) {
            Ok(metric) => {
                let mut text = format!("{}/{}", metric.namespace, metric.name);
                for (name, value) in &metric.dimensions {
                    text.extend([" ", name.as_str(), "=", value.as_str()]);
                }
                text
            }
            Err(error) => error.report().unwrap(),
        }
    }

    #[test]
    fn the_service_applies_to_every_built_in_metric_that_a_service_has() {
        for (typed, expected) in [
            (
                "ECS/ContainerInsights/RunningTaskCount",
                "ECS/ContainerInsights/RunningTaskCount ClusterName=prod ServiceName=web",
            ),
            (
                "AWS/ApplicationELB/HealthyHostCount",
                "AWS/ApplicationELB/HealthyHostCount TargetGroup=targetgroup/blue/1",
            ),
            (
                "AWS/ECS/CPUReservation",
                "error: AWS/ECS/CPUReservation is a metric of a cluster, not of a service; use --dimension ClusterName=NAME",
            ),
        ] {
            assert_eq!(outcome(typed, &[], Some(&web())), expected);
        }
    }

    #[test]
    fn errors_cover_the_whole_service_even_with_two_target_groups() {
        let mut service = web();
        service.load_balancers[0].advanced_configuration = Some(AdvancedConfiguration::default());
        assert_eq!(
            outcome("errors", &[], Some(&service)),
            "Roadstead/Service/ErrorCount ClusterName=prod ServiceName=web"
        );
    }

    #[test]
    fn a_misspelt_metric_is_rejected_with_a_suggestion() {
        for (typed, meant) in [
            ("erors", "errors"),
            ("CPUUtilization", "AWS/ECS/CPUUtilization"),
            ("AWS/ECS/CPUUtilisation", "AWS/ECS/CPUUtilization"),
            ("aws/ecs/CPUUtilization", "AWS/ECS/CPUUtilization"),
            (
                "AWS/ECS/RunningTaskCount",
                "ECS/ContainerInsights/RunningTaskCount",
            ),
        ] {
            let report = outcome(typed, &[], Some(&web()));
            assert!(report.starts_with("error: unknown metric"), "{report}");
            assert!(
                report.ends_with(&format!("did you mean `{meant}`?")),
                "{report}"
            );
        }
    }

    #[test]
    fn a_built_in_metric_needs_its_own_dimensions() {
        assert_eq!(
            outcome("AWS/ECS/CPUUtilization", &["Service=web"], None),
            "error: AWS/ECS/CPUUtilization needs --dimension NAME=VALUE for ClusterName and ServiceName, or for ClusterName"
        );
        assert_eq!(
            outcome("AWS/ECS/CPUUtilization", &["ClusterName=prod"], None),
            "AWS/ECS/CPUUtilization ClusterName=prod"
        );
    }

    #[test]
    fn a_custom_metric_without_data_is_accepted_with_a_warning() {
        assert_eq!(outcome("shop/Qeue", &["Name=a"], None), "shop/Qeue Name=a");
        let published = ["shop/Queue".to_owned()];
        assert_eq!(unpublished_warning("shop/Queue", &published), None);
        assert_eq!(
            unpublished_warning("shop/Qeue", &published).unwrap(),
            "metric shop/Qeue has no data in the last hour; did you mean `shop/Queue`?"
        );
    }
}
