//! The metrics that the control plane records, by their CloudWatch names.
//!
//! `ctl` checks thresholds against this list. The server maps the same metrics to their series, and a test there keeps both in step.

use crate::ClusterState;

pub const ECS: &str = "AWS/ECS";
pub const INSIGHTS: &str = "ECS/ContainerInsights";
pub const ELB: &str = "AWS/ApplicationELB";
/// Metrics of a service that AWS does not have.
pub const SERVICE: &str = "Roadstead/Service";
/// The CPU utilization of a service, without the tasks that are warming up.
pub const WARM_CPU: &str = "WarmCPUUtilization";

/// Sampling cost grows with the task count. Above this count, samples are less frequent and there are no per-task
/// series.
pub const MANY_TASKS: usize = 100_000;

/// Returns the time between two samples.
#[must_use]
pub fn sample_seconds(state: &ClusterState) -> u16 {
    if state.tasks.len() > MANY_TASKS {
        60
    } else {
        10
    }
}

/// Metrics that have the same namespace and dimensions.
#[derive(Debug, Clone, Copy)]
pub struct Scope {
    pub namespace: &'static str,
    pub dimensions: &'static [&'static str],
    pub names: &'static [&'static str],
}

const fn scope(
    namespace: &'static str,
    dimensions: &'static [&'static str],
    names: &'static [&'static str],
) -> Scope {
    Scope {
        namespace,
        dimensions,
        names,
    }
}

const BY_CLUSTER: &[&str] = &["ClusterName"];
const BY_SERVICE: &[&str] = &["ClusterName", "ServiceName"];
const UTILIZATION: &[&str] = &["CPUUtilization", "MemoryUtilization"];
const RESERVED: &[&str] = &["CpuReserved", "MemoryReserved"];
const USAGE: &[&str] = &[
    "CpuUtilized",
    "MemoryUtilized",
    "NetworkRxBytes",
    "NetworkTxBytes",
    "StorageReadBytes",
    "StorageWriteBytes",
];
const REQUESTS: &[&str] = &[
    "RequestCount",
    "HTTPCode_Target_2XX_Count",
    "HTTPCode_Target_3XX_Count",
    "HTTPCode_Target_4XX_Count",
    "HTTPCode_Target_5XX_Count",
    "HTTPCode_ELB_3XX_Count",
    "HTTPCode_ELB_4XX_Count",
    "HTTPCode_ELB_5XX_Count",
    "TargetResponseTime",
];

/// Every built-in metric. A name appears once for each set of dimensions that it has.
pub const SCOPES: &[Scope] = &[
    scope(ECS, BY_SERVICE, UTILIZATION),
    scope(ECS, BY_CLUSTER, UTILIZATION),
    scope(ECS, BY_CLUSTER, &["CPUReservation", "MemoryReservation"]),
    scope(INSIGHTS, BY_SERVICE, USAGE),
    scope(INSIGHTS, BY_SERVICE, RESERVED),
    scope(
        INSIGHTS,
        BY_SERVICE,
        &["DesiredTaskCount", "RunningTaskCount", "PendingTaskCount"],
    ),
    scope(INSIGHTS, BY_CLUSTER, USAGE),
    scope(INSIGHTS, BY_CLUSTER, RESERVED),
    scope(
        INSIGHTS,
        BY_CLUSTER,
        &["ContainerInstanceCount", "ServiceCount", "TaskCount"],
    ),
    scope(INSIGHTS, &["ClusterName", "ServiceName", "TaskId"], USAGE),
    scope(INSIGHTS, &["ClusterName", "TaskDefinitionFamily"], USAGE),
    scope(
        INSIGHTS,
        &["ClusterName", "TaskDefinitionFamily", "TaskId"],
        USAGE,
    ),
    scope(ELB, &["TargetGroup"], REQUESTS),
    scope(
        ELB,
        &["TargetGroup"],
        &[
            "RequestCountPerTarget",
            "HealthyHostCount",
            "UnHealthyHostCount",
        ],
    ),
    scope(ELB, &["LoadBalancer"], REQUESTS),
    scope(SERVICE, BY_SERVICE, &["ErrorCount", WARM_CPU]),
];

/// Returns whether only the control plane writes to a namespace.
#[must_use]
pub fn is_reserved(namespace: &str) -> bool {
    namespace.starts_with("AWS/") || [INSIGHTS, SERVICE].contains(&namespace)
}
