//! Nothing is lost or duplicated.
//!
//! Acknowledged writes persist. Every running container belongs to a task that the control plane placed on that host,
//! and no task is started twice.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::id::{ServiceId, TaskId};
use roadstead_core::state::service::{ServiceSpec, ServiceStatus};

use super::Name::NothingLost;
use crate::host::Machine;
use crate::world::{World, lock};

/// Where each task was started.
pub(crate) type StartedTasks = BTreeMap<String, String>;
/// The last acknowledged state of each service.
pub(crate) type ExpectedServices = BTreeMap<ServiceId, ExpectedService>;

/// The expected state of a service.
#[derive(Debug, Clone)]
pub(crate) enum ExpectedService {
    Is(Box<ServiceSpec>),
    Deleted,
    /// The last write may or may not have been applied.
    Unknown,
}

/// Called when a host starts a container.
pub(crate) fn starts(world: &World, state: &ClusterState, machine: &Machine, task: &str) {
    let before = lock(&world.ledger)
        .started
        .insert(task.to_owned(), machine.id.clone());
    if let Some(before) = before {
        let text = format!(
            "task {task} is started on {} and was on {before}",
            machine.id
        );
        world.violated(NothingLost, text);
    }
    let known = state.tasks.get(&TaskId::new(task));
    if known.is_none_or(|known| known.container_instance.as_str() != machine.id) {
        let text = format!(
            "{} starts task {task}, which nobody has placed there",
            machine.id
        );
        world.violated(NothingLost, text);
    }
}

/// Checks that a task recorded as stopped is no longer running, unless it is fenced.
pub(crate) fn tasks_stop_where_they_run(
    world: &World,
    before: &ClusterState,
    after: &ClusterState,
) {
    for (id, task) in &before.tasks {
        let over = after.tasks.get(id).is_none_or(|later| later.stopped());
        if task.stopped() || !over || after.storage.fences.contains_key(id) {
            continue;
        }
        let runs = world.hosts.iter().find(|host| host.runs(id.as_str()));
        if let Some(host) = runs {
            let text = format!(
                "task {id} still runs on {} and counts as stopped",
                host.id()
            );
            world.violated(NothingLost, text);
        }
    }
}

/// Checks that the state reflects every acknowledged write.
pub(crate) fn wishes_are_kept(world: &World) {
    let state = world.state();
    for (id, wish) in &lock(&world.ledger).wishes {
        let service = state.services.get(id);
        let kept = match wish {
            ExpectedService::Unknown => true,
            ExpectedService::Is(spec) => service.is_some_and(|service| {
                service.status == ServiceStatus::Active && service.spec == **spec
            }),
            ExpectedService::Deleted => {
                service.is_none_or(|service| service.status != ServiceStatus::Active)
            }
        };
        if !kept {
            let spec = service.map(|service| (service.status, &service.spec));
            let text = format!("{id} was acknowledged as {wish:?} and is {spec:?}");
            world.violated(NothingLost, text);
        }
    }
}
