//! Estimates the monthly cost of a cluster's services from host prices.
//!
//! A host's price is split evenly between CPU and memory, and each task is charged for the share it reserves. `size`
//! recommends reservations from measured usage, and `spare` looks for a removable host. None of this is stored.

mod size;
mod spare;

use std::collections::BTreeMap;

use crate::ClusterState;
use crate::id::{ClusterName, ServiceId};
use crate::resources::Resources;
use crate::state::container_instance::ContainerInstance;
use crate::state::task::Task;
use crate::state::task_definition::{TaskDefinition, fargate};
pub use spare::{NoSpare, spare, unplaced};

/// The container instance attribute that holds the monthly price.
pub const PRICE: &str = "price-per-month";

/// CPU and memory of one task.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Amount {
    pub cpu_units: f64,
    pub memory_mib: f64,
}

impl From<&Resources> for Amount {
    fn from(resources: &Resources) -> Self {
        Self {
            cpu_units: resources.cpu_units.into(),
            memory_mib: resources.memory_mib.into(),
        }
    }
}

/// Measured per-task usage of a service.
#[derive(Debug, Clone, Copy)]
pub struct MeasuredUsage {
    pub mean: Amount,
    /// Absent while there are too few samples to rely on.
    pub peak: Option<Amount>,
    /// Whether a CPU limit has often paused its tasks. They then need more CPU than the samples show.
    pub is_throttled: bool,
}

/// The cost of a cluster.
#[derive(Debug)]
pub struct Bill<'a> {
    pub total: f64,
    /// Most expensive first.
    pub groups: Vec<Group<'a>>,
    /// Hosts without a price, which count as free.
    pub unpriced: Vec<&'a ContainerInstance>,
}

/// The cost of a service, or of the standalone tasks of a group.
#[derive(Debug)]
pub struct Group<'a> {
    pub name: &'a str,
    pub service: Option<ServiceId>,
    pub tasks: usize,
    pub cost: f64,
    /// The part of the cost that is reserved and not used.
    pub unused: Option<f64>,
    /// Mean reservation per task.
    pub reserved: Amount,
    pub used: Option<Amount>,
    /// A resized version of the service's task definition, and the resulting savings.
    pub proposal: Option<(TaskDefinition, f64)>,
    /// The total size of its tasks on Fargate, or `None` if one is too large or has a GPU.
    pub on_fargate: Option<Amount>,
}

/// Hourly prices.
#[derive(Debug, Clone, Copy)]
pub struct FargatePrices {
    pub vcpu: f64,
    pub gigabyte: f64,
}

impl FargatePrices {
    /// In US dollars, for Linux on x86-64 in us-east-1.
    pub const LIST: Self = Self {
        vcpu: 0.040_48,
        gigabyte: 0.004_445,
    };

    #[must_use]
    pub fn monthly(self, size: Amount) -> f64 {
        const HOURS: f64 = 730.0;
        HOURS * (self.vcpu * size.cpu_units + self.gigabyte * size.memory_mib) / 1024.0
    }
}

/// Parses a price between 0 and 1,000,000,000.
#[must_use]
pub fn parse_price(text: &str) -> Option<f64> {
    text.parse()
        .ok()
        .filter(|price| (0.0..=1e9).contains(price))
}

/// Returns the price of a host, if it has a valid one.
#[must_use]
pub fn price(host: &ContainerInstance) -> Option<f64> {
    parse_price(host.attribute(PRICE)?)
}

/// Returns the hosts that a cluster pays for.
#[must_use]
pub fn hosts<'a>(state: &'a ClusterState, cluster: &ClusterName) -> Vec<&'a ContainerInstance> {
    state.hosts_of(cluster).collect()
}

/// Returns the monthly cost, based on the currently running tasks.
#[must_use]
pub fn bill<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    uses: &BTreeMap<ServiceId, MeasuredUsage>,
) -> Bill<'a> {
    let owner = state.host_cluster(cluster);
    let hosts = hosts(state, owner);
    let mut placed = BTreeMap::<_, Vec<_>>::new();
    for host in &hosts {
        // The owner pays for all tasks on its hosts. A borrower sees only its share.
        let tasks = state.live_tasks_on(&host.id);
        for task in tasks.filter(|task| owner == cluster || task.cluster == *cluster) {
            placed
                .entry((&task.group, task.service_id()))
                .or_default()
                .push((*host, &**task));
        }
    }
    let mut groups: Vec<_> = placed
        .values()
        .map(|tasks| group(state, tasks, uses))
        .collect();
    groups.sort_by(|one, other| other.cost.total_cmp(&one.cost));
    Bill {
        total: if owner == cluster {
            hosts.iter().filter_map(|host| price(host)).sum()
        } else {
            groups.iter().map(|group| group.cost).sum()
        },
        groups,
        unpriced: hosts
            .into_iter()
            .filter(|host| price(host).is_none())
            .collect(),
    }
}

/// `tasks` must not be empty.
fn group<'a>(
    state: &ClusterState,
    tasks: &[(&ContainerInstance, &'a Task)],
    uses: &BTreeMap<ServiceId, MeasuredUsage>,
) -> Group<'a> {
    let (_, first) = tasks[0];
    let used = first.service_id().and_then(|service| uses.get(&service));
    let cost_with = |size: &dyn Fn(Amount) -> Amount| -> f64 {
        tasks
            .iter()
            .map(|(host, task)| rent(host, size((&task.reserved).into())))
            .sum()
    };
    let mean = |of: fn(&Resources) -> u32| {
        tasks
            .iter()
            .map(|(_, task)| f64::from(of(&task.reserved)))
            .sum::<f64>()
            / tasks.len() as f64
    };
    let cost = cost_with(&|reserved| reserved);
    let unused = used.map(|MeasuredUsage { mean, .. }| {
        cost_with(&|reserved| Amount {
            cpu_units: (reserved.cpu_units - mean.cpu_units).max(0.0),
            memory_mib: (reserved.memory_mib - mean.memory_mib).max(0.0),
        })
    });
    let proposal = state.service_of(first).and_then(|service| {
        let sized = size::propose(
            state.task_definitions.get(&service.spec.task_definition)?,
            used?.peak?,
            used?.is_throttled,
        )?;
        let size = Amount::from(&sized.reservation());
        Some((sized, cost - cost_with(&|_| size)))
    });
    Group {
        name: &first.group,
        service: first.service_id(),
        tasks: tasks.len(),
        cost,
        unused,
        reserved: Amount {
            cpu_units: mean(|resources| resources.cpu_units),
            memory_mib: mean(|resources| resources.memory_mib),
        },
        used: used.map(|used| used.mean),
        proposal,
        on_fargate: on_fargate(tasks, used.map(|used| used.mean).unwrap_or_default()),
    }
}

/// A task here can use more than it reserves, but one on Fargate cannot, so its size must also cover its mean use.
#[expect(
    clippy::cast_possible_truncation,
    reason = "fractions of a unit do not matter"
)]
fn on_fargate(tasks: &[(&ContainerInstance, &Task)], used: Amount) -> Option<Amount> {
    tasks.iter().try_fold(Amount::default(), |sum, (_, task)| {
        let (cpu, memory) = fargate::size_for(
            task.reserved.cpu_units.max(used.cpu_units as u32),
            task.reserved.memory_mib.max(used.memory_mib as u32),
        )?;
        (task.reserved.gpus == 0).then_some(Amount {
            cpu_units: sum.cpu_units + f64::from(cpu),
            memory_mib: sum.memory_mib + f64::from(memory),
        })
    })
}

fn rent(host: &ContainerInstance, part: Amount) -> f64 {
    let whole = Amount::from(&host.registered);
    price(host).unwrap_or(0.0)
        * f64::midpoint(
            part.cpu_units / whole.cpu_units.max(1.0),
            part.memory_mib / whole.memory_mib.max(1.0),
        )
}

#[cfg(test)]
mod tests;
