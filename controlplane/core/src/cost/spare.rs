//! Uses the scheduler to find a removable host: all tasks must still fit without it, even if any one other host fails.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::{hosts, price};
use crate::ClusterState;
use crate::id::ClusterName;
use crate::scheduler::{Demand, Scratch};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::task::{DesiredStatus, Task};

/// The search is at least quadratic in the number of hosts.
const MAX_HOSTS: usize = 200;

/// Why no host can be removed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoSpare {
    #[error("the cluster needs two hosts to survive the loss of one")]
    TooFew,
    #[error("clusters of more than {MAX_HOSTS} hosts are not searched")]
    TooMany,
    #[error("each host has a volume")]
    Volumes,
    #[error("without {host}, the loss of {lost} would leave no place for {group}")]
    NoPlace {
        host: String,
        lost: String,
        group: String,
    },
}

/// Returns the most expensive removable host. Ties go to the least loaded.
///
/// # Errors
/// If no host is removable, returns the obstacle for the first candidate.
pub fn spare<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
) -> Result<&'a ContainerInstance, NoSpare> {
    let mut all = hosts(state, cluster);
    match all.len() {
        ..3 => return Err(NoSpare::TooFew),
        3..=MAX_HOSTS => {}
        _ => return Err(NoSpare::TooMany),
    }
    // Try the worst host failure first, so that an unsuccessful search ends early.
    all.sort_by_key(|host| Reverse((host.registered.memory_mib, host.reserved.memory_mib)));
    let mut candidates = all.clone();
    candidates.retain(|host| {
        !state
            .volumes
            .values()
            .any(|volume| volume.container_instance == host.id)
    });
    candidates.sort_by_key(|host| host.reserved.memory_mib);
    candidates.sort_by(|one, other| {
        price(other)
            .unwrap_or(0.0)
            .total_cmp(&price(one).unwrap_or(0.0))
    });
    let mut first_obstacle = None;
    for host in candidates {
        let mut others = all.iter().filter(|other| other.id != host.id);
        let Some((lost, group)) =
            others.find_map(|lost| Some((lost, unplaced(state, &[host, lost])?)))
        else {
            return Ok(host);
        };
        first_obstacle.get_or_insert(NoSpare::NoPlace {
            host: host.host_name.clone(),
            lost: lost.host_name.clone(),
            group,
        });
    }
    Err(first_obstacle.unwrap_or(NoSpare::Volumes))
}

/// Simulates moving the tasks of `gone` to other hosts, largest first. Returns a group that does not fit, if any.
#[must_use]
pub fn unplaced(state: &ClusterState, gone: &[&ContainerInstance]) -> Option<String> {
    let (mut without, mut kinds) = (state.clone(), BTreeMap::new());
    for &host in gone {
        let draining = ContainerInstance {
            status: InstanceStatus::Draining,
            ..host.clone()
        };
        without
            .container_instances
            .insert(host.id.clone(), Arc::new(draining));
        for task in state
            .live_tasks_on(&host.id)
            .filter(|task| task.desired_status == DesiredStatus::Running)
        {
            let size = Reverse((task.reserved.memory_mib, task.reserved.cpu_units));
            kinds
                .entry((size, &task.group, &task.task_definition))
                .or_insert((task, 0))
                .1 += 1;
        }
    }
    let mut scratch = Scratch::without_holds(&without);
    kinds.into_values().find_map(|(task, count)| {
        let demand = demand(&without, task)?;
        let mut places = scratch.places(&demand);
        (0..count)
            .any(|_| places.take().is_err())
            .then(|| task.group.clone())
    })
}

/// Returns a task's requirements on another host. Ignores volumes, because spare hosts cannot recover a lost volume.
fn demand<'a>(state: &'a ClusterState, task: &'a Task) -> Option<Demand<'a>> {
    // Daemon tasks are not moved to another host.
    if state.is_daemon_task(task) {
        return None;
    }
    Some(Demand {
        volumes: Vec::new(),
        ..Demand::of_task(state, task)?
    })
}
