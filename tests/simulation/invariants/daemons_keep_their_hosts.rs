//! A daemon never has two tasks on one host, and a host does not stay active when its critical daemon fails. After
//! convergence, every host is active and runs the daemon.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::Service;
use roadstead_core::state::task::DesiredStatus;

use super::Name::DaemonsKeepTheirHosts;
use crate::world::World;

pub(crate) fn check(world: &World, before: &ClusterState, after: &ClusterState) {
    for daemon in after
        .services
        .values()
        .filter(|service| service.spec.settings.is_daemon())
    {
        let id = &daemon.id;
        let mut seen = BTreeSet::new();
        let mut hosts = after.live_tasks_of(id).map(|task| &task.container_instance);
        if let Some(host) = hosts.find(|host| !seen.insert(*host)) {
            world.violated(
                DaemonsKeepTheirHosts,
                format!("{id} has two tasks on {host}"),
            );
        }
        let critical = daemon
            .spec
            .settings
            .managed_daemon()
            .is_some_and(|daemon| daemon.critical);
        for task in before
            .live_tasks_of(id)
            .filter(|task| critical && task.was_healthy)
        {
            let host = &after.container_instances[&task.container_instance];
            let died =
                task.desired_status == DesiredStatus::Running && after.tasks[&task.id].stopped();
            if died && host.status == InstanceStatus::Active {
                world.violated(
                    DaemonsKeepTheirHosts,
                    format!("{id} has died on {}, which is still active", host.id),
                );
            }
        }
    }
}

/// Describes a host on which the daemon has not converged, if any.
pub(crate) fn flapping(state: &ClusterState, service: &Service) -> Option<String> {
    if !service.spec.settings.is_daemon() {
        return None;
    }
    let served: BTreeSet<_> = state
        .live_tasks_of(&service.id)
        .map(|task| &task.container_instance)
        .collect();
    let mut hosts = state.container_instances.values();
    let host = hosts.find(|instance| {
        instance.status != InstanceStatus::Active || !served.contains(&instance.id)
    })?;
    Some(format!(
        "{} is drained, or has no task of {}",
        host.id, service.id
    ))
}
