//! No clone takes over an instance, and a pinned service neither leaves its host nor is stopped because that host is silent.

use roadstead_core::{ClusterState, Command};

use super::Name::DataStaysOnItsHost;
use crate::world::World;

pub(crate) fn check(world: &World, before: &ClusterState, command: &Command, after: &ClusterState) {
    for (id, old) in &before.container_instances {
        let new = after.container_instances.get(id);
        if let Some(clone) = new.filter(|new| new.address != old.address) {
            world.violated(
                DataStaysOnItsHost,
                format!("{id} was taken over from {}", clone.address),
            );
        }
    }
    for service in after.services.values() {
        let Some(host) = &service.pinned_to else {
            continue;
        };
        for task in after.live_tasks_of(&service.id) {
            if task.container_instance != *host {
                world.violated(DataStaysOnItsHost, format!("{} is not on {host}", task.id));
            }
            let is_given_up = matches!(command, Command::StopTasks { tasks, reason, .. }
                if tasks.contains(&task.id) && reason.contains("silent"));
            if is_given_up && service.spec.desired_count > 0 {
                world.violated(
                    DataStaysOnItsHost,
                    format!("{} was stopped because {host} is silent", task.id),
                );
            }
        }
    }
}
