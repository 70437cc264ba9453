//! Computes rates from two samples of each host's counters, using that host's clock.

use roadstead_client::proto::console::{ContainerUsage, InstanceUsage};
use serde::Serialize;

/// ECS CPU units per core.
const UNITS_PER_CORE: f64 = 1024.0;

/// A container's resource usage. Rates are per second.
#[derive(Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ContainerRow {
    pub(super) task: String,
    pub(super) container: String,
    pub(super) group: String,
    pub(super) host_name: String,
    /// `None` until the container has been sampled twice.
    pub(super) cpu_units: Option<f64>,
    pub(super) memory_bytes: Option<i64>,
    pub(super) memory_limit_bytes: Option<i64>,
    /// Absent for containers that share the network of another one, or of their host.
    pub(super) received_bytes: Option<f64>,
    pub(super) sent_bytes: Option<f64>,
    pub(super) read_bytes: Option<f64>,
    pub(super) written_bytes: Option<f64>,
    pub(super) processes: Option<i64>,
    /// The share of the time in which a CPU limit paused it. Absent without a limit.
    pub(super) throttled_percent: Option<f64>,
}

/// A host's total resource usage.
#[derive(Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct InstanceRow {
    pub(super) container_instance: String,
    pub(super) host_name: String,
    pub(super) containers: usize,
    pub(super) cpu_units: Option<f64>,
    pub(super) cpu_units_total: Option<f64>,
    pub(super) memory_bytes: Option<i64>,
    pub(super) memory_total_bytes: Option<i64>,
    /// Usage of the file system that holds the agent's data directory.
    pub(super) disk_bytes: Option<i64>,
    pub(super) disk_total_bytes: Option<i64>,
    pub(super) received_bytes: Option<f64>,
    pub(super) sent_bytes: Option<f64>,
    pub(super) read_bytes: Option<f64>,
    pub(super) written_bytes: Option<f64>,
    /// The reason that no data is available.
    pub(super) trouble: Option<String>,
}

/// Returns rows for the containers of a task or service, or for all containers, busiest first.
pub(super) fn containers(
    before: &[InstanceUsage],
    after: &[InstanceUsage],
    name: Option<&str>,
) -> Vec<ContainerRow> {
    let mut rows = Vec::new();
    for (then, now) in pairs(before, after) {
        for container in &now.containers {
            let wanted = name.is_none_or(|name| is_named(container, name));
            if !wanted {
                continue;
            }
            let same = |then: &&ContainerUsage| {
                (&then.task, &then.container) == (&container.task, &container.container)
            };
            let known = then.and_then(|then| then.containers.iter().find(same));
            let seconds = then.and_then(|then| seconds(then, now));
            let rate = |of: fn(&ContainerUsage) -> Option<i64>| {
                rate(known.and_then(of), of(container), seconds)
            };
            rows.push(ContainerRow {
                task: container.task.clone().unwrap_or_default(),
                container: container.container.clone().unwrap_or_default(),
                group: container.group.clone().unwrap_or_default(),
                host_name: now.host_name.clone().unwrap_or_default(),
                cpu_units: rate(|usage| usage.cpu_microseconds).map(units),
                memory_bytes: container.memory_bytes,
                memory_limit_bytes: container.memory_limit_bytes,
                received_bytes: rate(|usage| usage.received_bytes),
                sent_bytes: rate(|usage| usage.sent_bytes),
                read_bytes: rate(|usage| usage.read_bytes),
                written_bytes: rate(|usage| usage.written_bytes),
                processes: container.processes,
                throttled_percent: rate(|usage| usage.throttled_microseconds)
                    .map(|microseconds| (microseconds / 1e4).round().min(100.0)),
            });
        }
    }
    rows.sort_by(|one, other| {
        let busy = |row: &ContainerRow| row.cpu_units.unwrap_or_default();
        let busier = busy(other).total_cmp(&busy(one));
        busier.then_with(|| (&one.task, &one.container).cmp(&(&other.task, &other.container)))
    });
    rows
}

/// Returns one row per host.
pub(super) fn instances(before: &[InstanceUsage], after: &[InstanceUsage]) -> Vec<InstanceRow> {
    let rows = pairs(before, after).map(|(then, now)| {
        let seconds = then.and_then(|then| seconds(then, now));
        let rate =
            |of: fn(&InstanceUsage) -> Option<i64>| rate(then.and_then(of), of(now), seconds);
        #[expect(clippy::cast_precision_loss, reason = "no host has so many processors")]
        let cores = now.cpu_cores.map(|cores| cores as f64);
        InstanceRow {
            container_instance: now.container_instance.clone().unwrap_or_default(),
            host_name: now.host_name.clone().unwrap_or_default(),
            containers: now.containers.len(),
            cpu_units: rate(|usage| usage.cpu_microseconds).map(units),
            cpu_units_total: cores.map(|cores| cores * UNITS_PER_CORE),
            memory_bytes: now.memory_bytes,
            memory_total_bytes: now.memory_total_bytes,
            disk_bytes: now.disk_bytes,
            disk_total_bytes: now.disk_total_bytes,
            received_bytes: rate(|usage| usage.received_bytes),
            sent_bytes: rate(|usage| usage.sent_bytes),
            read_bytes: rate(|usage| usage.read_bytes),
            written_bytes: rate(|usage| usage.written_bytes),
            trouble: now.trouble.clone(),
        }
    });
    rows.collect()
}

fn is_named(container: &ContainerUsage, name: &str) -> bool {
    let name = name.rsplit('/').next().unwrap_or(name);
    let service = container.group.as_deref();
    let service = service.and_then(|group| group.strip_prefix("service:"));
    container.task.as_deref() == Some(name) || service == Some(name)
}

fn pairs<'a>(
    before: &'a [InstanceUsage],
    after: &'a [InstanceUsage],
) -> impl Iterator<Item = (Option<&'a InstanceUsage>, &'a InstanceUsage)> {
    after.iter().map(|now| {
        let same = |then: &&InstanceUsage| then.container_instance == now.container_instance;
        (before.iter().find(same), now)
    })
}

#[expect(
    clippy::cast_precision_loss,
    reason = "microseconds between two looks fit a double exactly"
)]
fn seconds(then: &InstanceUsage, now: &InstanceUsage) -> Option<f64> {
    let passed = now.sampled_at_microseconds? - then.sampled_at_microseconds?;
    (passed > 0).then_some(passed as f64 / 1e6)
}

/// Returns `None` if the counter was reset.
#[expect(
    clippy::cast_precision_loss,
    reason = "what is counted between two looks is far less than a double holds exactly"
)]
fn rate(then: Option<i64>, now: Option<i64>, seconds: Option<f64>) -> Option<f64> {
    let counted = now? - then?;
    (counted >= 0).then_some(counted as f64 / seconds?)
}

/// Converts CPU microseconds per second to CPU units.
fn units(microseconds: f64) -> f64 {
    (microseconds / 1e6 * UNITS_PER_CORE * 10.0).round() / 10.0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn look(at: i64, cpu: i64, containers: &[(&str, &str, i64)]) -> Vec<InstanceUsage> {
        let containers = containers.iter().map(|(task, group, cpu)| ContainerUsage {
            task: Some((*task).to_owned()),
            container: Some("main".to_owned()),
            group: Some((*group).to_owned()),
            cpu_microseconds: Some(*cpu),
            received_bytes: Some(cpu * 2),
            ..ContainerUsage::default()
        });
        vec![InstanceUsage {
            container_instance: Some("i1".to_owned()),
            sampled_at_microseconds: Some(at),
            cpu_microseconds: Some(cpu),
            cpu_cores: Some(2),
            containers: containers.collect(),
            ..InstanceUsage::default()
        }]
    }

    #[test]
    fn rates_are_of_the_host_s_own_time() {
        let before = look(
            1_000_000,
            0,
            &[("a", "service:web", 0), ("b", "family:b", 5)],
        );
        let tasks = [
            ("a", "service:web", 1_000_000),
            ("b", "family:b", 2_000_005),
            ("c", "service:web", 9),
        ];
        let after = look(3_000_000, 3_000_000, &tasks);
        let rows = containers(&before, &after, None);
        let shown: Vec<_> = rows
            .iter()
            .map(|row| (row.task.as_str(), row.cpu_units))
            .collect();
        assert_eq!(
            shown,
            [("b", Some(1024.0)), ("a", Some(512.0)), ("c", None)]
        );
        assert_eq!(rows[1].received_bytes, Some(1_000_000.0));
        let hosts = instances(&before, &after);
        assert_eq!(
            (hosts[0].cpu_units, hosts[0].cpu_units_total),
            (Some(1536.0), Some(2048.0))
        );
        assert_eq!(containers(&before, &after, Some("web")).len(), 2);
        assert_eq!(containers(&before, &after, Some("b")).len(), 1);
        assert_eq!(containers(&before, &after, Some("family:b")).len(), 0);
    }
}
