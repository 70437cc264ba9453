//! Removes ended resources, after a period in which they can still be described.

use crate::Event;
use crate::id::{ContainerInstanceId, ServiceId, TaskId};
use crate::state::ClusterState;
use crate::state::container_instance::InstanceStatus;
use crate::state::service::ServiceStatus;

impl ClusterState {
    /// Removes the listed resources that have ended, skipping any that have become active again.
    pub(super) fn forget(
        &mut self,
        tasks: &[TaskId],
        services: &[ServiceId],
        container_instances: &[ContainerInstanceId],
    ) -> Vec<Event> {
        let mut events = Vec::new();
        for id in tasks {
            if let Some(task) = self.tasks.get(id).filter(|task| task.stopped()).cloned() {
                self.record_scheduled_outcome(&task);
                self.task_index.forget(&task);
                self.tasks.remove(id);
                events.push(Event::TaskForgotten(id.clone()));
            }
        }
        for id in services {
            let ended = |status| status == ServiceStatus::Inactive;
            if self
                .services
                .get(id)
                .is_some_and(|service| ended(service.status))
            {
                self.services.remove(id);
                events.push(Event::ServiceForgotten(id.clone()));
            }
        }
        for id in container_instances {
            let ended = |status| status == InstanceStatus::Inactive;
            let instance = self.container_instances.get(id);
            if instance.is_some_and(|instance| ended(instance.status)) {
                self.container_instances.remove(id);
                self.network.forget_host(id);
                self.forget_fences_on(id);
                self.assign_subnets();
                self.forget_removed_volumes(|volume, _| volume.container_instance == *id);
                events.push(Event::ContainerInstanceForgotten(id.clone()));
            }
        }
        events
    }
}
