//! Keeps one PROVISIONING task for each task that a service cannot place, if a capacity provider could add a host for it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Pass, PassInputs, new_task, sides, stop};
use crate::id::{ContainerInstanceId, DeploymentId, ServiceId};
use crate::scheduler::capacity::can_wait;
use crate::scheduler::{Demand, Scratch};
use crate::state::document::DocumentKind;
use crate::state::keys::ServiceKey;
use crate::state::service::{Deployment, Service, ServiceStatus};
use crate::state::task::{MAX_PROVISIONING, NewTask, Task};
use crate::{ClusterState, Command, Timestamp};

/// Leaves room in the queue for other services.
const MAX_PER_DEPLOYMENT: usize = 100;

/// Creates the waiting tasks that services lack, and stops those that they no longer need.
pub fn reconcile(
    state: &ClusterState,
    now: Timestamp,
    outside: &mut impl PassInputs,
) -> Vec<Command> {
    let all = state.provisioning_tasks();
    if all.iter().all(|task| task.service.is_none())
        && state.documents_of(DocumentKind::HostGroup).next().is_none()
    {
        return Vec::new();
    }

    let mut scratch = Scratch::new(state);
    let mut room = MAX_PROVISIONING.saturating_sub(all.len());
    let mut surplus: Vec<&Task> = all
        .into_iter()
        .filter(|task| task.service.is_some())
        .collect();
    let mut commands = Vec::new();
    let on_silent_hosts = services_on_silent_hosts(state);
    for service in state.services.find(ServiceKey::WantsTasks) {
        let is_replicated =
            service.status == ServiceStatus::Active && !service.spec.settings.is_daemon();
        let is_complete =
            service.steady && service.problem.is_none() && !on_silent_hosts.contains(&service.id);
        if !is_replicated || is_complete {
            continue;
        }
        for (deployment, count) in missing(state, service, now).into_values() {
            let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
                continue;
            };
            let demand = Demand::of_service(state, service, deployment.id, definition);
            // A replica whose volume exists cannot use a new host.
            let is_new = |replica: &u32| {
                !definition
                    .shared_volumes(&service.id.cluster, Some(*replica))
                    .iter()
                    .any(|id| state.volumes.contains_key(id))
            };
            let count = if definition.content.has_replica_volumes() {
                (0..service.spec.desired_count)
                    .filter(is_new)
                    .take(count)
                    .count()
            } else {
                count
            };
            if !can_wait(state, &demand) {
                continue;
            }
            let waiting = surplus
                .extract_if(.., |task| belongs_to(task, deployment.id))
                .take(count)
                .count();
            let mut places = scratch.places(&demand);
            let placed = (0..count).take_while(|_| places.take().is_ok()).count();
            let more = (count - placed)
                .min(MAX_PER_DEPLOYMENT)
                .saturating_sub(waiting)
                .min(room);
            room -= more;
            if more > 0 {
                let task = |_| {
                    new_task(
                        outside.task_id(),
                        service,
                        &deployment,
                        definition,
                        ContainerInstanceId::unplaced(),
                    )
                };
                commands.push(Command::StartTasks {
                    tasks: (0..more).map(task).collect(),
                    at: now,
                });
            }
        }
    }
    if !surplus.is_empty() {
        let tasks = surplus.iter().map(|task| task.id.clone()).collect();
        commands.push(stop(
            "The service no longer waits for a new host".to_owned(),
            tasks,
            now,
        ));
    }
    commands
}

/// Such a service stays marked as steady while it can neither start nor stop a task.
fn services_on_silent_hosts(state: &ClusterState) -> BTreeSet<ServiceId> {
    let hosts = state.container_instances.values();
    hosts
        .filter(|host| !host.agent_connected)
        .flat_map(|host| state.live_tasks_on(&host.id))
        .filter_map(|task| task.service_id())
        .collect()
}

/// Counts the tasks that each deployment would start now if there were room.
fn missing(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
) -> BTreeMap<DeploymentId, (Deployment, usize)> {
    let mut counts = BTreeMap::new();
    let mut add = |deployment: &Deployment, count: usize| {
        let entry = counts.entry(deployment.id);
        entry.or_insert_with(|| (deployment.clone(), 0)).1 += count;
    };
    let old_side = sides::old_side(state, service);
    for side in old_side.iter().chain([service]) {
        let pass = Pass::new(state, side, now);
        for start in pass.may_start() {
            add(start.deployment, start.count);
        }
        // Tasks on a silent host count against `maximumPercent`, and are stopped only once another host has room.
        let blocked = pass.missing().saturating_sub(pass.room());
        if blocked > 0 && pass.is_stranded() {
            add(side.primary(), blocked);
        } else if pass.room() == 0
            && service.lacks_room()
            && !pass.outgoing().is_empty()
            && let Some(next) = pass.next_deployment()
        {
            // An old task keeps running until its successor has room.
            add(next, 1);
        }
    }
    counts
}

/// Gives newly placed tasks the ids of tasks that wait, which ends their wait.
pub(super) fn adopt(waiting: &mut Vec<&Task>, deployment: DeploymentId, placed: &mut [NewTask]) {
    let own = waiting.extract_if(.., |task| belongs_to(task, deployment));
    for (new, task) in placed.iter_mut().zip(own) {
        new.id = task.id.clone();
    }
}

fn belongs_to(task: &Task, deployment: DeploymentId) -> bool {
    task.deployment() == Some(deployment)
}
