//! Validates daemons, sets their desired count, and drains hosts whose critical daemon has failed.

use std::sync::Arc;

use crate::id::{ContainerInstanceId, ServiceId};
use crate::scheduler::daemon::DaemonScope;
use crate::state::ClusterState;
use crate::state::container_instance::InstanceStatus;
use crate::state::placement::{Constraint, check_constraints};
use crate::state::service::{LaunchType, Service, ServiceSpec, ServiceStatus};
use crate::state::task::{HealthStatus, StopCode, Task};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    /// Sets a new daemon's desired count to the number of eligible instances.
    pub(super) fn with_daemon_count(&self, id: &ServiceId, mut spec: ServiceSpec) -> ServiceSpec {
        if let Some(count) = DaemonScope::of_spec(self, id, &spec).map(|reach| reach.count()) {
            spec.desired_count = count;
        }
        spec
    }

    /// Validates a service's placement settings.
    pub(super) fn check_placement(&self, spec: &ServiceSpec) -> Result<(), Rejection> {
        let settings = &spec.settings;
        let definition = self
            .task_definitions
            .get(&spec.task_definition)
            .map(|definition| &definition.content);
        let of_definition =
            definition.map_or(&[][..], |definition| &definition.placement_constraints);
        check_constraints(&settings.placement_constraints, of_definition)?;
        if !settings.is_daemon() {
            return Ok(());
        }
        let mistakes = [
            (
                definition.is_some_and(|definition| definition.shared_volumes().next().is_some()),
                "a shared volume, which is on one instance only; give the volume a host sourcePath",
            ),
            (
                !self.settings.has_safe_defaults && spec.rollout.min_ready_seconds > Some(0),
                "minReadySeconds",
            ),
            (
                settings
                    .placement_constraints
                    .contains(&Constraint::SameInstance),
                "the sameInstance constraint",
            ),
            (
                spec.deployment_configuration.maximum_percent != 100,
                "a maximumPercent other than 100; an instance never has two of its tasks",
            ),
            (
                settings.names_placement_strategy,
                "a placementStrategy; placementConstraints choose its instances",
            ),
            (
                !settings.capacity_providers.is_empty(),
                "a capacityProviderStrategy; use a placement constraint on attribute:capacity-provider",
            ),
            (
                settings.launch_type == Some(LaunchType::Fargate),
                "launchType FARGATE; use EC2",
            ),
        ];
        match mistakes.iter().find(|(made, _)| *made) {
            None => Ok(()),
            Some((_, what)) => Err(Rejection::invalid(format!(
                "The daemon scheduling strategy does not support {what}."
            ))),
        }
    }

    pub(in crate::apply) fn set_daemon_count(
        &mut self,
        id: &ServiceId,
        count: u32,
    ) -> Result<Vec<Event>, Rejection> {
        let service = self.services.get_mut(id).filter(|service| {
            service.status == ServiceStatus::Active
                && service.spec.settings.is_daemon()
                && service.spec.desired_count != count
        });
        let Some(service) = service.map(Arc::make_mut) else {
            return Err(Rejection::stale(format!("service {id} needs no new count")));
        };
        service.spec.desired_count = count;
        service.steady = false;
        Ok(vec![Event::ServiceUpdated(id.clone())])
    }

    /// Drains a task's instance if the latest report shows that a critical daemon has failed.
    pub(in crate::apply) fn drain_if_critical(&mut self, task: &Task, at: Timestamp) {
        let failed = task.stopped() || task.health == HealthStatus::Unhealthy;
        if !failed || task.stop_code == Some(StopCode::ServiceSchedulerInitiated) {
            return;
        }
        // A new daemon starts on all instances at once: a mistake in it must not drain the whole cluster.
        let has_worked = |service: &Service| task.was_healthy || !service.completed.is_empty();
        let service = self
            .service_of(task)
            .filter(|service| service.is_critical() && has_worked(service));
        let Some(id) = service.map(|service| service.id.clone()) else {
            return;
        };
        let on = &task.container_instance;
        let instance = self.container_instances.get_mut(on);
        if let Some(instance) = instance
            .filter(|instance| instance.is_in_service())
            .map(Arc::make_mut)
            && instance.drained_by.insert(id.service.clone())
        {
            instance.status = InstanceStatus::Draining;
            let message = format!(
                "is draining (container-instance {on}) because its critical (task {}) has failed.",
                task.id
            );
            self.tell(&id, &message, at);
        }
    }

    pub(in crate::apply) fn end_daemon_drain(
        &mut self,
        id: &ServiceId,
        on: ContainerInstanceId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let instance = self.container_instances.get_mut(&on);
        let Some(instance) = instance
            .filter(|instance| instance.drained_by.contains(&id.service))
            .map(Arc::make_mut)
        else {
            return Err(Rejection::stale(format!(
                "daemon {id} does not drain container instance {on}"
            )));
        };
        instance.drained_by.remove(&id.service);
        if instance.drained_by.is_empty() {
            instance.status = InstanceStatus::Active;
        }
        self.tell(
            id,
            &format!("no longer drains (container-instance {on})."),
            at,
        );
        Ok(vec![Event::ContainerInstanceChanged(on)])
    }
}
