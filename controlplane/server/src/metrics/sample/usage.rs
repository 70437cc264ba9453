//! Resource usage metrics of hosts and tasks, and their totals for services and clusters.

mod service;

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::alarm::builtin::MANY_TASKS;
use roadstead_core::fitness::passes_checks;
use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::task::Task;
use roadstead_proto::console::{ContainerUsage, InstanceUsage};
use roadstead_store::metrics::Point;

use super::{INTERVAL, Labels, Round};
use service::{add_to_service, amounts, utilization};

const UNITS_PER_CORE: f64 = 1024.0;
const MEBIBYTE: f64 = 1_048_576.0;
const FLOWS: [&str; 4] = [
    "network_received_bytes",
    "network_sent_bytes",
    "disk_read_bytes",
    "disk_written_bytes",
];

/// Microseconds of CPU, and then the bytes of `FLOWS`.
type Counters = [Option<i64>; 5];

/// The counter increases of a host, or of a task's containers, between two reports.
#[derive(Debug, Default, Clone, Copy)]
struct Growth {
    counters: Counters,
    /// Elapsed time by the host's clock.
    seconds: f64,
    rounds: u64,
}

impl Growth {
    /// A decrease means that the container restarted and its counter was reset.
    fn add(&mut self, before: Counters, now: Counters) {
        for ((grown, before), now) in self.counters.iter_mut().zip(before).zip(now) {
            if let Some((before, now)) = before.zip(now) {
                let more = if now < before {
                    now
                } else {
                    now.saturating_sub(before)
                };
                *grown = Some(grown.unwrap_or(0).saturating_add(more));
            }
        }
    }

    fn cpu_seconds(&self) -> Option<f64> {
        self.counters[0].map(|microseconds| microseconds as f64 / 1e6)
    }

    fn flows(&self) -> impl Iterator<Item = (&'static str, f64)> {
        let flows = FLOWS.into_iter().zip(&self.counters[1..]);
        flows.filter_map(|(name, bytes)| Some((name, (*bytes)? as f64)))
    }

    fn record(&self, round: &mut Round<'_>, of: &str, labels: &Labels<'_>) {
        let cpu = self.cpu_seconds().map(|seconds| ("cpu_seconds", seconds));
        for (name, increase) in self.flows().chain(cpu) {
            round.counter(&format!("{of}_{name}_total"), labels, increase, self.rounds);
        }
    }
}

/// Metrics with one sample for each task, by cluster, service and name. Standalone tasks are a service without a name.
type Services<'a> = BTreeMap<(&'a str, &'a str), BTreeMap<&'static str, Point>>;
/// An amount and the hosts' total capacity for it, by cluster and metric name.
type Shares<'a> = BTreeMap<(&'a str, &'static str), (f64, f64)>;

pub(super) fn sample(
    round: &mut Round<'_>,
    state: &ClusterState,
    earlier: &BTreeMap<ContainerInstanceId, (u64, InstanceUsage)>,
    hosts: &BTreeMap<ContainerInstanceId, InstanceUsage>,
) {
    let (mut services, mut shares) = (Services::new(), Shares::new());
    // The utilization of tasks that do not serve. It counts only while no task of the service does.
    let mut unready = Services::new();
    for instance in state.container_instances.values() {
        let Some(now) = hosts.get(&instance.id) else {
            continue;
        };
        let since = earlier.get(&instance.id).and_then(|(seen, before)| {
            // Negative if the host has rebooted since the last report.
            let passed = now
                .sampled_at_microseconds?
                .checked_sub(before.sampled_at_microseconds?)?;
            let span = Growth {
                seconds: passed as f64 / 1e6,
                rounds: (round.at.saturating_sub(*seen) / INTERVAL).max(1),
                ..Growth::default()
            };
            (passed > 0).then_some((before, span))
        });
        host(round, instance, since, now);
        let (mut cpu, mut memory) = (0.0, 0.0);
        for (id, used) in tasks(since, now) {
            // An agent reports only about its own tasks.
            let own = state
                .tasks
                .get(&TaskId::new(id))
                .filter(|task| task.container_instance == instance.id);
            if let Some(own) = own {
                cpu += used.cpu_units().unwrap_or(0.0);
                memory += used.memory_bytes / MEBIBYTE;
                if state.tasks.len() <= MANY_TASKS {
                    task(round, instance, own, &used);
                }
                add_to_service(&mut services, round.at, own, amounts(own, &used));
                let serves = state.service_of(own).is_none_or(|service| {
                    !service.spec.has_safe_defaults() || passes_checks(state, service, own)
                });
                add_to_service(
                    if serves { &mut services } else { &mut unready },
                    round.at,
                    own,
                    utilization(state, round.at, own, &used),
                );
            }
        }
        let (has, reserved) = (&instance.registered, &instance.reserved);
        for (name, part, whole) in [
            ("cpu_utilization", since.map(|_| cpu), has.cpu_units),
            ("memory_utilization", Some(memory), has.memory_mib),
            (
                "cpu_reservation",
                Some(reserved.cpu_units.into()),
                has.cpu_units,
            ),
            (
                "memory_reservation",
                Some(reserved.memory_mib.into()),
                has.memory_mib,
            ),
        ] {
            if let Some(part) = part.filter(|_| whole > 0) {
                let share = shares.entry((instance.cluster.as_str(), name)).or_default();
                *share = (share.0 + part, share.1 + f64::from(whole));
            }
        }
    }
    for (owners, points) in unready {
        for (name, point) in points {
            services
                .entry(owners)
                .or_default()
                .entry(name)
                .or_insert(point);
        }
    }

    let points = services
        .into_iter()
        .flat_map(|(owners, points)| points.into_iter().map(move |point| (owners, point)));
    for ((cluster, service), (name, point)) in points {
        let rate = if FLOWS.contains(&name) {
            "_per_second"
        } else {
            ""
        };
        let value = if name.ends_with("percent") {
            point.mean()
        } else {
            point.sum
        };
        round.point(
            &format!("service_{name}{rate}"),
            &[("cluster", cluster), ("service", service)],
            Point { value, ..point },
        );
    }
    for ((cluster, name), (part, whole)) in shares {
        round.gauge(
            &format!("cluster_{name}_percent"),
            &[("cluster", cluster)],
            part / whole * 100.0,
        );
    }
}

fn host(
    round: &mut Round<'_>,
    instance: &ContainerInstance,
    since: Option<(&InstanceUsage, Growth)>,
    now: &InstanceUsage,
) {
    let labels = [
        ("cluster", instance.cluster.as_str()),
        ("container_instance", instance.id.as_str()),
        ("host", &instance.host_name),
    ];
    if let Some((before, mut growth)) = since {
        let counters = |of: &InstanceUsage| {
            [
                of.cpu_microseconds,
                of.received_bytes,
                of.sent_bytes,
                of.read_bytes,
                of.written_bytes,
            ]
        };
        // A host's totals drop when an interface or disk is removed, which is not a counter reset.
        let (before, now) = (counters(before), counters(now));
        growth.add(
            std::array::from_fn(|index| before[index].min(now[index])),
            now,
        );
        growth.record(round, "instance", &labels);
    }
    for (name, value) in [
        ("instance_cpu_cores", now.cpu_cores),
        ("instance_memory_bytes", now.memory_bytes),
        ("instance_memory_capacity_bytes", now.memory_total_bytes),
        ("instance_disk_bytes", now.disk_bytes),
        ("instance_disk_capacity_bytes", now.disk_total_bytes),
    ] {
        if let Some(value) = value {
            round.gauge(name, &labels, value as f64);
        }
    }
}

/// The combined usage of a task's containers.
struct Used {
    growth: Growth,
    memory_bytes: f64,
    unreclaimable_bytes: f64,
    /// The share of the time in which a CPU limit paused its most throttled container.
    throttled_percent: Option<f64>,
}

impl Used {
    fn cpu_units(&self) -> Option<f64> {
        Some(self.growth.cpu_seconds()? / self.growth.seconds * UNITS_PER_CORE)
    }
}

fn tasks<'a>(
    since: Option<(&InstanceUsage, Growth)>,
    now: &'a InstanceUsage,
) -> BTreeMap<&'a str, Used> {
    let counters = |of: &ContainerUsage| {
        [
            of.cpu_microseconds,
            of.received_bytes,
            of.sent_bytes,
            of.read_bytes,
            of.written_bytes,
        ]
    };
    let earlier = since.iter().flat_map(|(before, _)| &before.containers);
    let earlier: BTreeMap<_, _> = earlier
        .map(|usage| ((usage.task(), usage.container()), usage))
        .collect();
    let growth = since.map(|(_, span)| span).unwrap_or_default();
    let mut tasks = BTreeMap::new();
    for container in &now.containers {
        let used = tasks.entry(container.task()).or_insert(Used {
            growth,
            memory_bytes: 0.0,
            unreclaimable_bytes: 0.0,
            throttled_percent: None,
        });
        used.memory_bytes += container.memory_bytes() as f64;
        used.unreclaimable_bytes += container.unreclaimable_bytes() as f64;
        if let Some(before) = earlier.get(&(container.task(), container.container())) {
            used.growth.add(counters(before), counters(container));
            if let Some((before, now)) = before
                .throttled_microseconds
                .zip(container.throttled_microseconds)
            {
                let percent = now.saturating_sub(before) as f64 / 1e4 / growth.seconds;
                used.throttled_percent =
                    Some(percent.clamp(used.throttled_percent.unwrap_or(0.0), 100.0));
            }
        }
    }
    tasks
}

/// Returns the cluster and the service of a task.
fn owners(task: &Task) -> (&str, &str) {
    let service = task.service.as_ref().map(|of| of.name.as_str());
    (task.cluster.as_str(), service.unwrap_or_default())
}

fn task(round: &mut Round<'_>, instance: &ContainerInstance, task: &Task, used: &Used) {
    let (cluster, service) = owners(task);
    let labels = [
        ("cluster", cluster),
        ("service", service),
        ("task", task.id.as_str()),
        ("family", task.task_definition.family.as_str()),
        ("host", &instance.host_name),
    ];
    used.growth.record(round, "task", &labels);
    round.gauge("task_memory_bytes", &labels, used.memory_bytes);
    if let Some(percent) = used.throttled_percent {
        round.gauge("task_cpu_throttled_percent", &labels, percent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn task_usage_is_the_sum_of_its_containers_even_across_a_restart() {
        let report = |containers: &[(&str, &str, i64)]| {
            let containers = containers
                .iter()
                .map(|(task, name, seconds)| ContainerUsage {
                    task: Some((*task).to_owned()),
                    container: Some((*name).to_owned()),
                    cpu_microseconds: Some(seconds * 1_000_000),
                    memory_bytes: Some(100),
                    ..ContainerUsage::default()
                });
            InstanceUsage {
                containers: containers.collect(),
                ..InstanceUsage::default()
            }
        };
        let before = report(&[("old", "web", 50), ("old", "restarted", 70)]);
        let now = report(&[
            ("old", "web", 54),
            ("old", "restarted", 1),
            ("new", "web", 3),
        ]);
        let span = Growth {
            seconds: 10.0,
            ..Growth::default()
        };
        let tasks = tasks(Some((&before, span)), &now);
        let used = |task: &str| (tasks[task].cpu_units(), tasks[task].memory_bytes);
        assert_eq!(
            [used("old"), used("new")],
            [(Some(512.0), 200.0), (None, 100.0)]
        );
    }
}
