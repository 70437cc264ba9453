//! Chooses the tasks to stop on scale-in. This is placement in reverse, so the remaining tasks still follow the
//! service's strategies.

use std::collections::{BTreeMap, BinaryHeap};

use super::zone::{Tally, Zone};
use super::{Demand, capacity};
use crate::Timestamp;
use crate::id::{ContainerInstanceId, TaskId};
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::placement::{SpreadField, Strategy};
use crate::state::service::Service;
use crate::state::task::Task;

/// A task that may be stopped, and whether it is healthy.
pub(crate) type Candidate<'a> = (&'a Task, bool);

/// An instance's next candidate. The greatest is stopped first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Next<'a> {
    unproven: bool,
    /// Sort keys of the per-instance strategies.
    keys: Vec<usize>,
    /// Tie-breakers: the instance's task count, then the task's creation time.
    tie: (usize, Timestamp, &'a TaskId),
    instance: &'a ContainerInstanceId,
}

/// Chooses `count` tasks to stop. Prefers tasks that are not serving yet, then follows capacity providers and
/// strategies, then picks the newest task on the instance with the most.
pub(crate) fn choose<'a>(
    state: &'a ClusterState,
    service: &Service,
    candidates: impl Iterator<Item = Candidate<'a>>,
    count: usize,
) -> Vec<&'a Task> {
    let primary = service.primary();
    // Indexing is safe: a revision exists while a deployment uses it, and an instance while it has tasks.
    let definition = &state.task_definitions[&primary.task_definition];
    let instances = &state.container_instances;
    let demand = Demand::of_service(state, service, primary.id, definition);
    let mut left: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (task, healthy) in candidates {
        left.entry(&task.container_instance)
            .or_default()
            .push((task, healthy));
    }
    let mut tally = Tally::default();
    let mut zones: BTreeMap<_, BinaryHeap<_>> = BTreeMap::new();
    for (id, tasks) in &mut left {
        tasks.sort_by_key(|&(task, healthy)| (!healthy, task.created_at, &task.id));
        let instance = &instances[*id];
        let zone = Zone::for_instance(&demand, instance);
        tally.change(&zone, |count| *count += tasks.len());
        zones
            .entry(zone)
            .or_default()
            .extend(next(state, &demand, instance, tasks));
    }
    let take = || {
        let (zone, heap) = zones.iter_mut().max_by_key(|(zone, heap)| {
            let head = heap.peek()?;
            let provider = zone.provider.map(|at| demand.capacity[at]);
            let turn = provider.map_or(usize::MAX, |provider| {
                capacity::turn(provider, tally.of_provider(zone) - 1)
            });
            Some((
                head.unproven,
                turn,
                tally.keys(demand.strategy, zone, &head.keys),
                head.tie,
            ))
        })?;
        let id = heap.pop()?.instance;
        let tasks = left.get_mut(id)?;
        let (task, _) = tasks.pop()?;
        tally.change(zone, |count| *count -= 1);
        heap.extend(next(state, &demand, &instances[id], tasks));
        Some(task)
    };
    std::iter::from_fn(take).take(count).collect()
}

fn next<'a>(
    state: &ClusterState,
    demand: &Demand<'_>,
    instance: &'a ContainerInstance,
    tasks: &[Candidate<'a>],
) -> Option<Next<'a>> {
    let &(task, healthy) = tasks.last()?;
    let key = |strategy: &Strategy| match strategy {
        Strategy::Spread(SpreadField::Attribute(_)) => None,
        Strategy::Spread(SpreadField::Instance) | Strategy::Random => Some(tasks.len()),
        // Stop tasks on the emptiest instance first.
        Strategy::Binpack(field) => {
            Some(field.left(&state.capacity_of(instance), &instance.reserved))
        }
    };
    Some(Next {
        unproven: !healthy,
        keys: demand.strategy.iter().filter_map(key).collect(),
        tie: (tasks.len(), task.created_at, &task.id),
        instance: &instance.id,
    })
}
