//! Records the ports that a service's revisions listen on.

use crate::ClusterState;
use crate::state::task::Task;

impl ClusterState {
    pub(in crate::apply) fn note_ports(&mut self, task: &Task) {
        let Some(report) = task
            .ports
            .as_ref()
            .filter(|report| task.is_running() && report.awaited.is_empty())
        else {
            return;
        };
        let Some(service) = self.service_of(task) else {
            return;
        };

        // A task that has closed all its ports is broken, and must not lower the bar for its replacement.
        let known = service.served_ports.get(&task.task_definition);
        if known.is_some_and(|known| *known == report.open || report.open.is_empty()) {
            return;
        }

        self.with_service(&service.id.clone(), |service| {
            service.served_ports.retain(|revision, _| {
                let mut deployments = service.deployments.iter();
                service.completed.contains(revision)
                    || deployments.any(|deployment| deployment.task_definition == *revision)
            });
            service
                .served_ports
                .insert(task.task_definition.clone(), report.open.clone());
        });
    }
}
