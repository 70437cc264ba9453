//! Limits a deployment to the CPU architecture that its images support.

use super::Service;
use crate::id::DeploymentId;
use crate::state::task::{StopCode, Task};
use crate::state::task_definition::{CpuArchitecture, Requirement, TaskDefinition};
use crate::{ClusterState, Event, Rejection, Timestamp};

impl Service {
    /// Returns the attributes that an instance needs for the tasks of a deployment.
    pub(crate) fn requirements(
        &self,
        id: DeploymentId,
        definition: &TaskDefinition,
    ) -> Vec<Requirement> {
        let deployment = self
            .deployments
            .iter()
            .find(|deployment| deployment.id == id);
        let architecture = deployment.and_then(|deployment| deployment.architecture);
        let mut required = definition.requirements();
        required.extend(architecture.map(Requirement::from));
        required
    }

    /// A daemon stops on all excluded hosts at once. An update to the wrong image must therefore fail instead, and so must a
    /// critical daemon.
    fn may_limit_to(&self, architecture: CpuArchitecture) -> bool {
        let is_update = self.deployments.len() > 1 && !self.primary().rolls_back;
        let was_limited = self
            .deployments
            .iter()
            .any(|deployment| deployment.architecture == Some(architecture));
        !self.spec.settings.is_daemon() || (!self.is_critical() && (!is_update || was_limited))
    }
}

impl ClusterState {
    /// Stops a task without counting it as failed, and limits its deployment to the other architecture.
    pub(in crate::state) fn limit_architecture(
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
