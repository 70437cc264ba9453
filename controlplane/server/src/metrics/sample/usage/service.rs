//! A task's contribution to the metrics of its service.

use std::time::Duration;

use roadstead_core::scaling::warm_up::is_warm;
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_store::metrics::Point;

use super::{MEBIBYTE, Services, UNITS_PER_CORE, Used, owners};

type Values = Vec<(&'static str, Option<f64>)>;

pub(super) fn add_to_service<'a>(
    services: &mut Services<'a>,
    at: u64,
    task: &'a Task,
    values: Values,
) {
    // A draining task gets no requests, so it would understate its service's load.
    if task.last_status != LastStatus::Running {
        return;
    }

    let of_service = services.entry(owners(task)).or_default();
    for (name, value) in values {
        if let Some(value) = value {
            of_service
                .entry(name)
                .or_default()
                .add(&Point::from_value(at, value));
        }
    }
}

pub(super) fn amounts(task: &Task, used: &Used) -> Values {
    let reserved_bytes = f64::from(task.reserved.memory_mib) * MEBIBYTE;
    let mut values = vec![
        ("cpu_reserved_units", Some(task.reserved.cpu_units.into())),
        ("cpu_units", used.cpu_units()),
        ("cpu_throttled_percent", used.throttled_percent),
        ("memory_reserved_bytes", Some(reserved_bytes)),
        ("memory_bytes", Some(used.memory_bytes)),
        (
            "memory_excess_bytes",
            Some((used.unreclaimable_bytes - reserved_bytes).max(0.0)),
        ),
    ];
    values.extend(
        used.growth
            .flows()
            .map(|(name, bytes)| (name, Some((bytes / used.growth.seconds).round()))),
    );
    values
}

/// ECS measures against the reservation. A Compose service is measured against its limits, which it could otherwise never approach.
pub(super) fn utilization(state: &ClusterState, at: u64, task: &Task, used: &Used) -> Values {
    let definition = state.task_definitions.get(&task.task_definition);
    let compose = definition.filter(|definition| definition.content.compose_project().is_some());
    let cpu = definition
        .and_then(|definition| definition.cpu_limit())
        .unwrap_or(task.reserved.cpu_units);
    let memory = compose
        .and_then(|definition| definition.memory_limit())
        .unwrap_or(task.reserved.memory_mib);

    let cpu = if cpu > 0 { cpu.into() } else { UNITS_PER_CORE };
    let cpu_percent = used.cpu_units().map(|units| units / cpu * 100.0);
    let now = Timestamp(0).after(Duration::from_secs(at));
    vec![
        ("cpu_utilization_percent", cpu_percent),
        (
            "warm_cpu_utilization_percent",
            cpu_percent.filter(|_| is_warm(state, task, now)),
        ),
        (
            "memory_utilization_percent",
            (memory > 0).then(|| used.memory_bytes / MEBIBYTE / f64::from(memory) * 100.0),
        ),
    ]
}
