//! Hands [host names](crate::state::volume::host_names) from stopped tasks to their successors.

use std::sync::Arc;

use crate::ClusterState;
use crate::id::ServiceId;
use crate::state::service::ServiceStatus;
use crate::state::task::Task;
use crate::state::volume::host_names::{HostName, Keeper};

impl ClusterState {
    /// Records the names that tasks got before 0.6.0, so that their successors keep them.
    pub fn adopt_host_names(&mut self) {
        let has_name = |task: &&Arc<Task>| !task.stopped() || task.times.started.is_some();
        let mut tasks = Vec::from_iter(self.tasks.values().filter(has_name).cloned());
        tasks.sort_by_key(|task| (!task.stopped(), task.created_at));
        for task in tasks {
            self.assign_host_names(&task, false);
        }
    }

    pub(super) fn assign_host_names(&mut self, task: &Task, inherits: bool) {
        let definition = self.task_definitions.get(&task.task_definition).cloned();
        let Some((definition, service)) = definition.zip(task.service_id()) else {
            return;
        };

        // Containers that share data share a name, and the server's matters more than that of an init container.
        let mut containers = Vec::from_iter(definition.content.containers.iter().enumerate());
        containers.sort_by_key(|(_, container)| !container.essential);
        for (index, container) in containers {
            let keepers = self.keepers(task, container);
            let name = self
                .lasting_host_name(task, container)
                .or_else(|| self.free_host_name(task, &keepers).filter(|_| inherits))
                // The form that agents give to every other container.
                .map_or_else(
                    || format!("{:.12}-{index}", task.id.as_str()),
                    str::to_owned,
                );
            let entry = HostName {
                name,
                service: service.service.clone(),
                task: task.id.clone(),
            };

            for keeper in keepers {
                let names = match keeper {
                    Some(id) => self
                        .volumes
                        .get_mut(&id)
                        .map(|volume| &mut Arc::make_mut(&mut volume.protection).host_names),
                    None => self
                        .services
                        .get_mut(&service)
                        .map(|service| &mut Arc::make_mut(service).host_names),
                };
                if let Some(names) =
                    names.filter(|names| names.iter().all(|other| other.task != task.id))
                {
                    names.retain(|other| other.name != entry.name);
                    names.insert(0, entry.clone());
                }
            }
        }
    }

    /// Returns the last name of a stopped task of the same service, or else of a service that was deleted, as in a rename.
    fn free_host_name(&self, task: &Task, keepers: &[Keeper]) -> Option<&str> {
        let own = &task.service.as_ref()?.name;
        let is_deleted = |name: &HostName| {
            let id = ServiceId::new(&task.cluster, name.service.clone());
            self.services
                .get(&id)
                .is_none_or(|service| service.status != ServiceStatus::Active)
        };

        let names = keepers
            .iter()
            .flat_map(|keeper| self.host_names(task, keeper.as_ref()));
        let free = names
            .filter(|name| {
                self.tasks
                    .get(&name.task)
                    .is_none_or(|holder| holder.stopped())
            })
            .filter(|name| name.service == *own || is_deleted(name));
        Some(&free.min_by_key(|name| name.service != *own)?.name)
    }
}
