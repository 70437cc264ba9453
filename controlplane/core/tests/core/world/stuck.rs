//! Rollouts that cannot succeed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::deployment::floor_and_ceiling;
use roadstead_core::fitness::{Fitness, fitness};
use roadstead_core::id::{DeploymentId, TaskId};
use roadstead_core::state::service::{
    CircuitBreaker, RolloutState, Service, ServiceStatus, ServiceUpdate,
};
use roadstead_core::state::task::{DesiredStatus, LastStatus, Task};

use super::{SERVICES, Step, World, revision, service_id};

impl World {
    /// From now on no task of these revisions starts.
    pub(crate) fn break_revisions(&mut self, revisions: &'static [u32]) {
        self.broken = revisions;
    }

    /// From now on no second revision starts; every service is rolled to it, within these limits.
    pub(crate) fn roll_to_broken_revisions(
        &mut self,
        minimum: u32,
        maximum: u32,
        circuit_breaker: Option<CircuitBreaker>,
    ) {
        self.break_revisions(&[2]);
        for index in 0..SERVICES.len() {
            let update = ServiceUpdate {
                minimum_healthy_percent: Some(minimum),
                maximum_percent: Some(maximum),
                circuit_breaker,
                ..ServiceUpdate::default()
            };
            self.update(index, update);
            self.take(&Step::Update(index));
        }
    }

    /// Every service whose first revision once completed has as many healthy tasks as its floor, or as there are hosts.
    pub(crate) fn check_floors(&self) {
        for (id, service) in &self.state.services {
            let completed = |number| {
                let revision = revision(id.service.as_str(), number);
                service.completed.contains(&revision)
            };
            // With a desired count of 0 the second revision completes too, and the first one has no task left to keep.
            if service.status != ServiceStatus::Active || !completed(1) || completed(2) {
                continue;
            }
            let (floor, _) = floor_and_ceiling(
                service.spec.desired_count,
                service.spec.deployment_configuration,
            );
            // `api` has a static port, and `web` shares the hosts with it.
            let max = if id.service.as_str() == "api" { 3 } else { 9 };
            let tasks = self.state.live_tasks_of(id);
            let healthy = tasks
                .filter(|task| fitness(&self.state, service, task, self.now) == Fitness::Healthy);
            let healthy = healthy.count();
            assert!(
                healthy >= floor.min(max),
                "{id} has {healthy} healthy tasks under a floor of {floor}: {}",
                self.summary()
            );
        }
    }

    /// Counts a service's tasks with desired status RUNNING, by revision.
    pub(crate) fn revisions(&self, service: usize) -> BTreeMap<u32, usize> {
        let mut counts = BTreeMap::new();
        for task in self.state.live_tasks_of(&service_id(service)) {
            if task.desired_status == DesiredStatus::Running {
                let revision = task.task_definition.revision.get();
                *counts.entry(revision).or_default() += 1;
            }
        }
        counts
    }

    /// Returns the older deployments whose tasks were started to replace others that have died.
    pub(crate) fn stand_ins(&self, service: usize) -> BTreeSet<DeploymentId> {
        let id = service_id(service);
        let tasks = self.state.live_tasks_of(&id);
        let of = tasks.filter_map(|task| task.service.as_ref());
        of.filter(|of| of.stands_in)
            .map(|of| of.deployment)
            .collect()
    }

    /// Returns a revision's tasks whose last and desired statuses are both RUNNING.
    pub(crate) fn running(&self, service: usize, revision: u32) -> BTreeSet<TaskId> {
        let id = service_id(service);
        let tasks = self.state.live_tasks_of(&id);
        let running = tasks.filter(|task| {
            task.task_definition.revision.get() == revision
                && task.last_status == LastStatus::Running
                && task.desired_status == DesiredStatus::Running
        });
        running.map(|task| task.id.clone()).collect()
    }

    /// Kills all running tasks of a service at once, as if their hosts rebooted.
    pub(crate) fn lose_tasks(&mut self, service: usize) {
        let id = service_id(service);
        let runs = |task: &Task| {
            task.service_id().as_ref() == Some(&id) && task.last_status == LastStatus::Running
        };
        while let Some(task) = self.pick(0, runs) {
            self.end(&task);
        }
    }

    pub(crate) fn force_new_deployment(&mut self, service: usize) {
        let update = ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        };
        self.update(service, update);
    }

    /// Changes to the second revision and a new desired count in one update.
    pub(crate) fn roll_and_scale(&mut self, service: usize, desired_count: u32) {
        let update = ServiceUpdate {
            task_definition: Some(revision(SERVICES[service], 2)),
            desired_count: Some(desired_count),
            ..ServiceUpdate::default()
        };
        self.update(service, update);
    }

    pub(crate) fn set_circuit_breaker(&mut self, service: usize, breaker: CircuitBreaker) {
        let update = ServiceUpdate {
            circuit_breaker: Some(breaker),
            ..ServiceUpdate::default()
        };
        self.update(service, update);
    }

    /// Retries failed rollouts by forcing new deployments.
    pub(crate) fn begin_failed_rollouts_anew(&mut self) {
        for index in 0..SERVICES.len() {
            let service = self.state.services.get(&service_id(index));
            let failed = |service: &Arc<Service>| {
                service.status == ServiceStatus::Active
                    && service.primary().rollout_state == RolloutState::Failed
            };
            if service.is_some_and(failed) {
                self.force_new_deployment(index);
            }
        }
    }

    pub(crate) fn update(&mut self, service: usize, update: ServiceUpdate) {
        let (id, deployment, at) = (service_id(service), self.deployment(), self.now);
        self.must(&Command::UpdateService {
            id,
            update,
            deployment,
            at,
        });
    }

    /// Counts the tasks on an instance that have not stopped.
    pub(crate) fn tasks_on(&self, instance: usize) -> usize {
        self.state.live_tasks_on(&self.instances[instance]).count()
    }
}
