//! Finds the room that is held for successors: of tasks that stop first, that crash beside their data, or that move with their volume.
//!
//! Holds are derived from the tasks and never stored, so none outlives its reason. The holds on a host fit it together,
//! once the tasks that a move displaces have stopped.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::{Kind, Scratch};
use crate::id::{ContainerInstanceId, ServiceId, TaskId};
use crate::resources::Resources;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::keys::ServiceKey;
use crate::state::priority::Priority;
use crate::state::service::{Deployment, RolloutState, Service, ServiceStatus};
use crate::state::task::{DesiredStatus, StopCode, Task};
use crate::{ClusterState, Timestamp};

pub(super) type Holds<'a> = BTreeMap<&'a ContainerInstanceId, Vec<Hold<'a>>>;

#[derive(Debug)]
pub(super) struct Hold<'a> {
    service: &'a ServiceId,
    pub(super) predecessor: &'a Task,
    /// The part of the successor's room that the predecessor does not reserve.
    pub(super) room: Resources,
    /// Tasks above this priority can take the room anyway.
    pub(super) priority: Priority,
}

impl Hold<'_> {
    pub(super) fn is_for(&self, kind: Kind<'_>) -> bool {
        matches!(kind, Kind::Deployment(service, _) if service == self.service)
    }
}

impl<'a> Scratch<'a> {
    pub(super) fn holds_on(&self, host: &ContainerInstance) -> &[Hold<'a>] {
        let all = self.holds.get_or_init(|| find(self.state));
        all.get::<ContainerInstanceId>(&host.id)
            .map_or(&[], Vec::as_slice)
    }

    /// Ends one hold of a task that the pass has placed, so that its room does not count twice.
    pub(super) fn end_hold(
        &mut self,
        host: &'a ContainerInstance,
        is_own: impl Fn(&Hold<'_>) -> bool,
    ) {
        let Some(holds) = self.holds.get_mut().and_then(|all| all.get_mut(&host.id)) else {
            return;
        };
        let own = (0..holds.len()).filter(|index| is_own(&holds[*index]));
        if let Some(index) = own.max_by_key(|index| holds[*index].predecessor.stopped()) {
            holds.remove(index);
        }
    }
}

struct Claim<'a> {
    service: &'a Service,
    predecessor: &'a Task,
    size: Resources,
}

/// Returns the tasks whose room is held. Their records must not expire, or a long repair of a host would cost its database the place.
#[must_use]
pub fn room_holders(state: &ClusterState) -> BTreeSet<&TaskId> {
    find(state)
        .into_values()
        .flatten()
        .map(|hold| &hold.predecessor.id)
        .collect()
}

fn find(state: &ClusterState) -> Holds<'_> {
    let mut claims = moves(state);
    for service in state
        .services
        .find(ServiceKey::Unsettled)
        .filter(|service| !service.steady && stops_first(state, service))
    {
        claims.extend(vacancies(state, service));
        claims.extend(ways_back(state, service));
    }
    // Free room most likely belonged to the task that left last.
    claims.sort_by_key(|claim| Reverse(claim.predecessor.stopping_at));

    let (mut holds, mut taken) = (Holds::new(), BTreeMap::new());
    for Claim {
        service,
        predecessor,
        size,
    } in claims
    {
        let Some(host) = state
            .container_instances
            .get(successor_host(state, predecessor))
            .filter(|host| host.status != InstanceStatus::Inactive)
        else {
            continue;
        };
        let taken = taken
            .entry(&host.id)
            .or_insert_with(|| host.reserved.clone());

        let mut occupied = taken.clone();
        if predecessor.container_instance != host.id {
            let yields = |task: &Task| {
                state.task_priority(task) < state.service_priority(service)
                    && state.may_yield(task, Timestamp::default())
            };
            for task in state.live_tasks_on(&host.id).filter(|task| yields(task)) {
                occupied.release(&task.reserved);
            }
        }

        // Another service may be waiting for a port that the newest revision gives up.
        let newest = state
            .task_definitions
            .get(&service.spec.task_definition)
            .map(|definition| definition.reservation())
            .unwrap_or_default();
        let mut rooms = [size, size_of(predecessor)].into_iter().map(|mut room| {
            room.ports.retain(|port| newest.ports.contains(port));
            if !predecessor.stopped() && predecessor.container_instance == host.id {
                room.release(&predecessor.reserved);
            }
            room
        });
        let Some(room) = rooms.find(|room| occupied.lack(&state.capacity_of(host), room).is_none())
        else {
            continue;
        };
        taken.reserve(&room);

        let yields = state.may_yield(predecessor, Timestamp(i64::MAX));
        let priority = if yields {
            state.service_priority(service)
        } else {
            Priority::Critical
        };
        holds.entry(&host.id).or_default().push(Hold {
            service: &service.id,
            predecessor,
            room,
            priority,
        });
    }
    holds
}

/// Returns whether a task of the service can end well before its successor starts, or has only one host to return to.
fn stops_first(state: &ClusterState, service: &Service) -> bool {
    let spec = &service.spec;
    let keeps_files = || {
        state
            .task_definitions
            .get(&spec.task_definition)
            .is_some_and(|definition| definition.content.keeps_files_on_host())
    };
    service.status == ServiceStatus::Active
        && (spec.deployment_configuration.minimum_healthy_percent < 100
            || spec.settings.is_daemon()
            || service.failed_starts > 0
            || service.pinned_to.is_some()
            || keeps_files())
}

/// Claims room for each missing task, where the latest tasks without a successor ran.
fn vacancies<'a>(state: &'a ClusterState, service: &'a Service) -> Vec<Claim<'a>> {
    let missing =
        (service.spec.desired_count as usize).saturating_sub(wanted(state, service).count());
    let size = largest(state, service, |deployment| {
        deployment.rollout_state != RolloutState::Failed
    });
    let Some(size) = size.filter(|_| missing > 0) else {
        return Vec::new();
    };

    // Within one millisecond, a stop precedes the start of its successor.
    let mut history = Vec::new();
    for task in state.known_tasks_of(&service.id) {
        let started_at = task.settings.placed_at.unwrap_or(task.created_at).0;
        let left_at = task
            .stopping_at
            .filter(|_| task.stop_code != Some(StopCode::Displaced));
        history.push((started_at, true, &**task));
        history.extend(left_at.map(|at| (at.0.max(started_at + 1), false, &**task)));
    }
    history.sort_by_key(|(at, is_start, _)| (*at, *is_start));

    let mut vacant = BTreeMap::<_, Vec<&Task>>::new();
    for (_, is_start, task) in history {
        let on_host = vacant.entry(successor_host(state, task)).or_default();
        if !is_start {
            on_host.push(task);
        } else if let Some(filled) = on_host
            .iter()
            .rposition(|left| left.stopped())
            .or(on_host.len().checked_sub(1))
        {
            on_host.remove(filled);
        }
    }

    let mut vacant = Vec::from_iter(vacant.into_values().flatten());
    vacant.sort_by_key(|task| Reverse(task.stopping_at));
    vacant.truncate(missing);
    Vec::from_iter(vacant.into_iter().map(|predecessor| Claim {
        service,
        predecessor,
        size: size.clone(),
    }))
}

/// Claims the room that a rollback would need, while a smaller revision is still unproven.
fn ways_back<'a>(state: &'a ClusterState, service: &'a Service) -> Vec<Claim<'a>> {
    let is_proven = |deployment: &Deployment| {
        deployment.rollout_state == RolloutState::Completed || deployment.rolls_back
    };
    let Some(size) = largest(state, service, is_proven).filter(|_| service.deployments.len() > 1)
    else {
        return Vec::new();
    };

    let smaller = wanted(state, service).filter(|task| {
        task.reserved.memory_mib < size.memory_mib || task.reserved.cpu_units < size.cpu_units
    });
    Vec::from_iter(smaller.map(|predecessor| Claim {
        service,
        predecessor,
        size: size.clone(),
    }))
}

/// Claims room at the destination of each volume, for the tasks that still run at its source.
fn moves(state: &ClusterState) -> Vec<Claim<'_>> {
    let jobs = state
        .volume_jobs()
        .filter(|job| job.destination().is_some());
    let tasks = jobs
        .flat_map(|job| state.tasks_of_job(job))
        .filter_map(|id| state.tasks.get(&id));
    let claims = tasks.filter_map(|task| {
        let service = state.service_of(task)?;
        // `vacancies` covers the others.
        (service.steady || task.desired_status == DesiredStatus::Running).then(|| Claim {
            service,
            predecessor: task,
            size: size_of(task),
        })
    });
    claims.collect()
}

fn wanted<'a>(state: &'a ClusterState, service: &'a Service) -> impl Iterator<Item = &'a Task> {
    let tasks = state.live_tasks_of(&service.id).map(|task| &**task);
    tasks.filter(|task| task.desired_status == DesiredStatus::Running)
}

fn successor_host<'a>(state: &'a ClusterState, task: &'a Task) -> &'a ContainerInstanceId {
    let of_volume = state.volumes_of(task).iter().find_map(|id| {
        let destination = state.job_of(id).and_then(|job| job.destination());
        destination.or_else(|| Some(&state.volumes.get(id)?.container_instance))
    });
    of_volume.unwrap_or(&task.container_instance)
}

fn size_of(task: &Task) -> Resources {
    let mut size = task.reserved.clone();
    size.gpu_ids.clear();
    size
}

/// Returns the room in which a task of any of the chosen deployments fits.
fn largest(
    state: &ClusterState,
    service: &Service,
    is_chosen: fn(&Deployment) -> bool,
) -> Option<Resources> {
    let chosen = service
        .deployments
        .iter()
        .filter(|deployment| is_chosen(deployment));
    let sizes = chosen.filter_map(|deployment| {
        Some(
            state
                .task_definitions
                .get(&deployment.task_definition)?
                .reservation(),
        )
    });
    sizes.reduce(|mut largest, mut size| {
        size.release(&largest);
        largest.reserve(&size);
        largest
    })
}
