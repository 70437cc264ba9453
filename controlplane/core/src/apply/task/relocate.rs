//! Takes a task off a host whose CPU architecture its image does not support. `scheduler/architecture.rs` decides when.

use std::sync::Arc;

use crate::id::{ContainerInstanceId, TaskId};
use crate::state::task::{DesiredStatus, LastStatus, Task};
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn avoid_architecture(
        &mut self,
        id: &TaskId,
        container: &str,
        move_to: Option<ContainerInstanceId>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let stale = || Rejection::stale(format!("task {id} cannot change its host"));
        let task = self.tasks.get(id).ok_or_else(stale)?;
        if task.last_status != LastStatus::Pending || task.desired_status != DesiredStatus::Running
        {
            return Err(stale());
        }
        let definition = self
            .task_definitions
            .get(&task.task_definition)
            .ok_or_else(stale)?;
        // An agent pulls all images first, and starts no container if an essential one lacks its image.
        let container = definition
            .container(container)
            .filter(|container| container.essential)
            .ok_or_else(stale)?;
        // The later steps can still be rejected, so they change a copy.
        let mut next = self.clone();
        next.unplace_new_volumes(task, definition);
        let events = match move_to {
            None => next.limit_architecture(task, &container.image, at)?,
            Some(host) if task.service.is_none() => next.relocate(task, host, at)?,
            Some(_) => return Err(stale()),
        };
        *self = next;
        Ok(events)
    }

    /// Forgets the volumes that were placed together with a task. They have no files yet, and would tie it to the wrong host.
    fn unplace_new_volumes(&mut self, task: &Task, definition: &TaskDefinition) {
        let placed_at = task.settings.placed_at.unwrap_or(task.created_at);
        for id in definition.shared_volumes(&task.cluster, task.settings.replica) {
            let is_new = self.volumes.get(&id).is_some_and(|volume| {
                volume.created_at == placed_at
                    && volume.container_instance == task.container_instance
            });
            // Includes stopped tasks: a short one may have written files while this task was pulling.
            let may_have_written = |other: &Arc<Task>| {
                other.container_instance == task.container_instance
                    && (other.task_definition != task.task_definition
                        || other.times.started.is_some())
                    && self.volumes_of(other).contains(&id)
            };
            if is_new && !self.tasks.values().any(may_have_written) {
                self.volumes.remove(&id);
            }
        }
    }

    /// Places a standalone task again under the same ID, because its client is waiting for that ID.
    fn relocate(
        &mut self,
        task: &Task,
        host: ContainerInstanceId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.release(task);
        self.release_address(task, at);
        self.touch_instance(&task.container_instance);
        self.tasks.remove(&task.id);
        let events = self.start_placed_tasks(vec![task.placed_on(host)], at)?;
        Arc::make_mut(&mut self.tasks[&task.id]).created_at = task.created_at;
        Ok(events)
    }
}
