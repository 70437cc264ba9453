//! Protects services that keep their data in a directory on the host.

use crate::Timestamp;
use crate::deployment::floor_and_ceiling;
use crate::id::ServiceId;
use crate::state::ClusterState;
use crate::state::placement::Constraint;
use crate::wording::WARNING;

impl ClusterState {
    /// Pins a service that has the `sameInstance` constraint to the instance of its tasks, and releases one that does not.
    ///
    /// The pin outlives its instance: a database must wait for the operator, not start on an empty directory.
    pub(super) fn update_pin(&mut self, id: &ServiceId) {
        let Some(service) = self.services.get(id) else {
            return;
        };
        let constraints = &service.spec.settings.placement_constraints;
        let wants_pin = constraints.contains(&Constraint::SameInstance);
        if wants_pin == service.pinned_to.is_some() {
            return;
        }
        let oldest = self.live_tasks_of(id).min_by_key(|task| task.created_at);
        let pinned_to = oldest
            .filter(|_| wants_pin)
            .map(|task| task.container_instance.clone());
        self.with_service(id, |service| service.pinned_to = pinned_to);
    }

    /// Warns if deployments of a one-task service run two tasks that can write to the same host path.
    ///
    /// Several tasks that share a path are meant to, as with a log directory.
    pub(super) fn warn_of_two_writers(&mut self, id: &ServiceId, at: Timestamp) {
        let spec = &self.services[id].spec;
        let (_, ceiling) = floor_and_ceiling(spec.desired_count, spec.deployment_configuration);
        if spec.desired_count != 1 || ceiling < 2 {
            return;
        }
        let definition = self.task_definitions.get(&spec.task_definition);
        if let Some(path) =
            definition.and_then(|definition| definition.content.writable_host_path())
        {
            let message = format!(
                "{WARNING}during a deployment, the old and the new task can both write to host path {path}. If it holds a \
                 database, set minimumHealthyPercent to 0 and maximumPercent to 100, and add the sameInstance placement constraint."
            );
            self.tell(id, &message, at);
        }
    }
}
