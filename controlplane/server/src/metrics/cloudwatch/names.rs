//! Maps AWS metric and dimension names to series and labels.

use roadstead_core::alarm::builtin::{self, ECS, ELB, INSIGHTS};
use roadstead_core::arn::name_id;
use roadstead_store::metrics::Series;

use super::{Metric, MetricQuery, Source};
use crate::metrics::INTERVAL;

/// The type of a metric's samples.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A gauge, sampled every ten seconds.
    Level,
    Events,
    Histogram,
}

/// A CloudWatch unit and the factor that converts to it.
type Unit = (&'static str, f64);
const PERCENT: Unit = ("Percent", 1.0);
const COUNT: Unit = ("Count", 1.0);
const CPU: Unit = ("None", 1.0);
const MEMORY: Unit = ("Megabytes", 1.0 / 1_048_576.0);
const RATE: Unit = ("Bytes/Second", 1.0);
const PER_MINUTE: Unit = ("Bytes", 60.0);

/// Adapts a unit's factor to a counter's increase per sampling round.
const fn counted((unit, factor): Unit) -> Unit {
    (unit, factor / INTERVAL as f64)
}

pub(super) struct Name {
    pub(super) aws: &'static str,
    own: &'static str,
    unit: Unit,
    kind: Kind,
    /// The labels `by` and `code`. An empty one matches any value.
    answers: [&'static str; 2],
}

const fn level(aws: &'static str, own: &'static str, unit: Unit) -> Name {
    Name {
        aws,
        own,
        unit,
        kind: Kind::Level,
        answers: ["", ""],
    }
}

const fn events(aws: &'static str, own: &'static str) -> Name {
    Name {
        kind: Kind::Events,
        ..level(aws, own, COUNT)
    }
}

const fn answers(aws: &'static str, by: &'static str, code: &'static str) -> Name {
    Name {
        answers: [by, code],
        ..events(aws, "answers_total")
    }
}

const UTILIZATION: &[Name] = &[
    level("CPUUtilization", "cpu_utilization_percent", PERCENT),
    level("MemoryUtilization", "memory_utilization_percent", PERCENT),
];
const WARM_UTILIZATION: &[Name] = &[level(
    builtin::WARM_CPU,
    "warm_cpu_utilization_percent",
    PERCENT,
)];
const RESERVATION: &[Name] = &[
    level("CPUReservation", "cpu_reservation_percent", PERCENT),
    level("MemoryReservation", "memory_reservation_percent", PERCENT),
];
const SERVICE_USE: &[Name] = &[
    level("CpuUtilized", "cpu_units", CPU),
    level("CpuReserved", "cpu_reserved_units", CPU),
    level("MemoryUtilized", "memory_bytes", MEMORY),
    level("MemoryReserved", "memory_reserved_bytes", MEMORY),
    level("NetworkRxBytes", "network_received_bytes_per_second", RATE),
    level("NetworkTxBytes", "network_sent_bytes_per_second", RATE),
    level("StorageReadBytes", "disk_read_bytes_per_second", PER_MINUTE),
    level(
        "StorageWriteBytes",
        "disk_written_bytes_per_second",
        PER_MINUTE,
    ),
];
const TASK_USE: &[Name] = &[
    level(
        "CpuUtilized",
        "cpu_seconds_total",
        counted(("None", 1024.0)),
    ),
    level("MemoryUtilized", "memory_bytes", MEMORY),
    level(
        "NetworkRxBytes",
        "network_received_bytes_total",
        counted(RATE),
    ),
    level("NetworkTxBytes", "network_sent_bytes_total", counted(RATE)),
    level(
        "StorageReadBytes",
        "disk_read_bytes_total",
        counted(PER_MINUTE),
    ),
    level(
        "StorageWriteBytes",
        "disk_written_bytes_total",
        counted(PER_MINUTE),
    ),
];
const SERVICE_COUNTS: &[Name] = &[
    level("DesiredTaskCount", "desired_tasks", COUNT),
    level("RunningTaskCount", "running_tasks", COUNT),
    level("PendingTaskCount", "pending_tasks", COUNT),
];
const CLUSTER_COUNTS: &[Name] = &[
    level("ContainerInstanceCount", "instances", COUNT),
    level("ServiceCount", "services", COUNT),
    level("TaskCount", "tasks", COUNT),
];
const REQUESTS: &[Name] = &[
    events("RequestCount", "requests_total"),
    answers("HTTPCode_Target_2XX_Count", "target", "2xx"),
    answers("HTTPCode_Target_3XX_Count", "target", "3xx"),
    answers("HTTPCode_Target_4XX_Count", "target", "4xx"),
    answers("HTTPCode_Target_5XX_Count", "target", "5xx"),
    answers("HTTPCode_ELB_3XX_Count", "load_balancer", "3xx"),
    answers("HTTPCode_ELB_4XX_Count", "load_balancer", "4xx"),
    answers("HTTPCode_ELB_5XX_Count", "load_balancer", "5xx"),
    Name {
        kind: Kind::Histogram,
        ..level(
            "TargetResponseTime",
            "answer_seconds_bucket",
            ("Seconds", 1.0),
        )
    },
];
const TARGETS: &[Name] = &[
    events("RequestCountPerTarget", "requests_per_target_total"),
    level("HealthyHostCount", "healthy_targets", COUNT),
    level("UnHealthyHostCount", "unhealthy_targets", COUNT),
];
/// The 5xx responses of a service's tasks and of the load balancer, in all of the service's target groups.
const ERRORS: &[Name] = &[answers("ErrorCount", "", "5xx")];

/// An AWS dimension name and its series label.
type Dimension = (&'static str, &'static str);
const CLUSTER: Dimension = ("ClusterName", "cluster");
const SERVICE: Dimension = ("ServiceName", "service");
const FAMILY: Dimension = ("TaskDefinitionFamily", "family");
const TASK: Dimension = ("TaskId", "task");
const GROUP: Dimension = ("TargetGroup", "target_group");
const BALANCER: Dimension = ("LoadBalancer", "load_balancer");

/// Metrics that have the same dimensions.
pub(super) struct Scope {
    pub(super) namespace: &'static str,
    /// In the order of the labels, up to `FAMILY`.
    dimensions: &'static [Dimension],
    of: &'static str,
    names: &'static [Name],
}

const fn scope(
    namespace: &'static str,
    dimensions: &'static [Dimension],
    of: &'static str,
    names: &'static [Name],
) -> Scope {
    Scope {
        namespace,
        dimensions,
        of,
        names,
    }
}

const SCOPES: &[Scope] = &[
    scope(ECS, &[CLUSTER, SERVICE], "service", UTILIZATION),
    scope(ECS, &[CLUSTER], "cluster", UTILIZATION),
    scope(ECS, &[CLUSTER], "cluster", RESERVATION),
    scope(INSIGHTS, &[CLUSTER, SERVICE], "service", SERVICE_USE),
    scope(INSIGHTS, &[CLUSTER, SERVICE], "service", SERVICE_COUNTS),
    scope(INSIGHTS, &[CLUSTER], "service", SERVICE_USE),
    scope(INSIGHTS, &[CLUSTER], "cluster", CLUSTER_COUNTS),
    scope(INSIGHTS, &[CLUSTER, SERVICE, TASK], "task", TASK_USE),
    scope(INSIGHTS, &[CLUSTER, FAMILY], "task", TASK_USE),
    scope(INSIGHTS, &[CLUSTER, FAMILY, TASK], "task", TASK_USE),
    scope(ELB, &[GROUP], "target_group", REQUESTS),
    scope(ELB, &[GROUP], "target_group", TARGETS),
    scope(ELB, &[BALANCER], "listener", REQUESTS),
    scope(builtin::SERVICE, &[CLUSTER, SERVICE], "deployment", ERRORS),
    scope(
        builtin::SERVICE,
        &[CLUSTER, SERVICE],
        "service",
        WARM_UTILIZATION,
    ),
];

pub(super) fn all() -> impl Iterator<Item = (&'static Scope, &'static Name)> {
    SCOPES
        .iter()
        .flat_map(|scope| scope.names.iter().map(move |name| (scope, name)))
}

pub(super) fn source(query: &MetricQuery) -> Option<Source> {
    let mut given = query.dimensions.clone();
    // A target group is counted as a whole, whichever load balancer leads to it.
    if given.contains_key(GROUP.0) {
        given.remove(BALANCER.0);
    }
    let (scope, name) = all().find(|(scope, name)| {
        scope.namespace == query.namespace
            && name.aws == query.name
            && scope.dimensions.len() == given.len()
            && scope
                .dimensions
                .iter()
                .all(|(aws, _)| given.contains_key(*aws))
    })?;
    let labels = scope.dimensions.iter().map(|(aws, label)| {
        // `targetgroup/NAME/ID` and `app/NAME/ID`; no other name has a slash.
        let value = given[*aws].as_str();
        (*label, value.split('/').nth(1).unwrap_or(value))
    });
    let first: Vec<_> = labels
        .clone()
        .take_while(|(label, _)| *label != FAMILY.1)
        .collect();
    let labels = labels.chain(name.labels());
    Some(Source {
        prefix: Series::new(&scope.series(name), &first),
        labels: labels
            .map(|(label, value)| (label, value.to_owned()))
            .collect(),
        kind: name.kind,
        factor: name.unit.1,
        unit: Some(name.unit.0),
    })
}

impl Name {
    /// Returns the labels that select this metric's series among those with the same name.
    fn labels(&self) -> Vec<(&'static str, &'static str)> {
        let labels = ["by", "code"].into_iter().zip(self.answers);
        labels.filter(|(_, value)| !value.is_empty()).collect()
    }
}

impl Scope {
    pub(super) fn series(&self, name: &Name) -> String {
        format!("roadstead_{}_{}", self.of, name.own)
    }

    /// Returns the metric of this name that a series belongs to.
    pub(super) fn metric(&self, name: &Name, series: &Series) -> Option<Metric> {
        if name
            .labels()
            .into_iter()
            .any(|(label, value)| series.label(label) != value)
        {
            return None;
        }
        let dimensions = self.dimensions.iter().map(|dimension| {
            let value = match (*dimension, series.label(dimension.1)) {
                (_, "") => return None,
                (GROUP, name) => format!("targetgroup/{name}/{}", name_id(name)),
                (BALANCER, name) => format!("app/{name}/{}", name_id(name)),
                (_, name) => name.to_owned(),
            };
            Some((dimension.0.to_owned(), value))
        });
        Some(Metric {
            namespace: self.namespace.to_owned(),
            name: name.aws.to_owned(),
            dimensions: dimensions.collect::<Option<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ctl_knows_exactly_the_metrics_that_have_series() {
        let mut served = BTreeSet::new();
        for (scope, name) in all() {
            let dimensions: Vec<&str> = scope.dimensions.iter().map(|(aws, _)| *aws).collect();
            served.insert((scope.namespace, name.aws, dimensions));
        }
        let mut listed = BTreeSet::new();
        for scope in builtin::SCOPES {
            for name in scope.names {
                listed.insert((scope.namespace, *name, scope.dimensions.to_vec()));
            }
        }
        assert_eq!(served, listed);
    }
}
