//! Retries the services that are waiting for an image.

use crate::ClusterState;
use crate::state::keys::ServiceKey;
use crate::state::registry::Reference;
use crate::state::service::Service;
use crate::state::service::retry::FAILED_START_WINDOW;
use crate::state::task::{LastStatus, Task};

/// Returns whether a stopped task failed to start, using the agent's timestamps. `before` is its previous status.
pub(super) fn is_failed_start(task: &Task, before: LastStatus) -> bool {
    let times = task.times.started.zip(task.times.stopped);
    let lived = times.map(|(from, to)| to.since(from));
    before < LastStatus::Running || lived.is_none_or(|lived| lived < FAILED_START_WINDOW)
}

impl ClusterState {
    /// Ends the backoff of services whose image has just been pushed.
    pub(in crate::apply) fn retry_services_with_image(
        &mut self,
        repository: &str,
        references: &[Reference],
    ) {
        // Logs from before format 13 must replay as they ran. Every release is an atomic write.
        if !self.settings.has_atomic_writes {
            return;
        }
        let uses_image = |service: &Service| {
            let definition = self
                .task_definitions
                .get(&service.spec.task_definition)
                .into_iter();
            let containers = definition.flat_map(|definition| &definition.content.containers);
            let mut images = containers
                .filter_map(|container| self.registry.settings.own_image(&container.image));
            images.any(|image| {
                image.repository == repository && references.contains(&image.reference)
            })
        };
        let waiting = self
            .services
            .find(ServiceKey::Unsettled)
            .filter(|service| service.retry_at.is_some() && uses_image(service));
        for id in Vec::from_iter(waiting.map(|service| service.id.clone())) {
            self.with_service(&id, Service::forgive);
        }
    }
}
