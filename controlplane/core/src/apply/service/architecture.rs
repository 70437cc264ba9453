//! Restricts a deployment to one CPU architecture.

use crate::state::task::{StopCode, Task};
use crate::{ClusterState, Event, Rejection, Timestamp};

impl ClusterState {
    /// Stops a task without counting it as failed, and limits its deployment to the other architecture.
    pub(in crate::apply) fn limit_architecture(
        &mut self,
        task: &Task,
        image: &str,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let stale = || {
            Rejection::stale(format!(
                "task {} has no other architecture to run on",
                task.id
            ))
        };
        let host = self.container_instances.get(&task.container_instance);
        let unsupported = host
            .and_then(|host| host.architecture())
            .ok_or_else(stale)?;
        let (service, owner) = self
            .service_of(task)
            .zip(task.service.as_ref())
            .ok_or_else(stale)?;
        let index = service
            .deployments
            .iter()
            .position(|deployment| deployment.id == owner.deployment)
            .ok_or_else(stale)?;
        let (id, known) = (service.id.clone(), service.deployments[index].architecture);
        if known == Some(unsupported) || !service.may_limit_to(unsupported.other()) {
            return Err(stale());
        }
        let cause = format!("{image} does not support {}", unsupported.name());
        let events = self.stop_tasks(
            std::slice::from_ref(&task.id),
            StopCode::ServiceSchedulerInitiated,
            &format!("Image {cause}"),
            at,
        )?;
        if known.is_none() {
            self.with_service(&id, |service| {
                let deployment = &mut service.deployments[index];
                deployment.architecture = Some(unsupported.other());
                // The prefetch may be waiting for hosts that can never pull the image.
                deployment.prefetch = None;
            });
            let message = format!(
                "(deployment {}) places tasks only on {} hosts, because image {cause}.",
                owner.deployment,
                unsupported.other().name()
            );
            self.tell(&id, &message, at);
        }
        Ok(events)
    }
}
