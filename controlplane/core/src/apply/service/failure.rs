//! Fails a deployment, and rolls it back if the service is configured to.

use std::sync::Arc;

use crate::deployment::incumbent;
use crate::fitness::healthy_by_time;
use crate::id::{DeploymentId, ServiceId, TaskId};
use crate::state::ClusterState;
use crate::state::document::project::express;
use crate::state::release::Exemption;
use crate::state::service::failure::{Failure, RollbackTarget};
use crate::state::service::{
    Connectivity, RolloutState, Service, ServiceLoadBalancer, circuit_breaker,
};
use crate::state::task::{DesiredStatus, Task};
use crate::volumes::downgrade;
use crate::{Event, Rejection, Timestamp, wording};

impl ClusterState {
    /// Fails a deployment whose circuit breaker is open, and starts `rollback` if the service enables rollbacks.
    pub(in crate::apply) fn fail_deployment(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        rollback: DeploymentId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let failed = |service: &&Arc<Service>| {
            service.primary().id == deployment && circuit_breaker::is_open(service)
        };
        let Some(service) = self.services.get(id).filter(failed) else {
            return Err(Rejection::stale(format!(
                "deployment {deployment} has not failed"
            )));
        };
        let breaker = service.spec.deployment_configuration.circuit_breaker;
        let rollback = breaker
            .is_some_and(|breaker| breaker.rollback)
            .then_some(rollback);
        Ok(self.give_up(id, Failure::CircuitBreaker, rollback, at))
    }

    /// Marks the primary deployment as failed, and starts `rollback` if there is a rollback target.
    pub(super) fn give_up(
        &mut self,
        id: &ServiceId,
        failure: Failure,
        rollback: Option<DeploymentId>,
        at: Timestamp,
    ) -> Vec<Event> {
        let service = &self.services[id];
        let rollback = rollback.zip(self.way_back(service));
        let pauses = failure != Failure::Stopped
            && rollback.as_ref().is_some_and(|(_, target)| {
                downgrade::is_unsafe(self, service, &target.task_definition)
            });
        let rollback = rollback.filter(|_| !pauses);
        let deployment = service.primary().id;
        let shifted = service.primary().progress.keeps_old_tasks();
        // Existing raft logs contain circuit breaker rollbacks that replace every task, and must replay identically.
        // They predate the minimum ready time.
        let adopts = shifted
            || failure != Failure::CircuitBreaker
            || service.spec.rollout.min_ready_seconds.is_some();
        self.tell(
            id,
            &format!("(deployment {deployment}) deployment failed: {failure}."),
            at,
        );
        self.with_service(id, |service| {
            let primary = &mut service.deployments[0];
            if let Failure::Worse(comparison) = failure {
                primary.comparison = Some(comparison);
            }
            primary.rollout_state = RolloutState::Failed;
            primary.updated_at = at;
            primary.failure = Some(failure);
            primary.rolled_back_by = rollback.as_ref().map(|(rollback, _)| *rollback);
            service.steady = false;
            service.archive(at);
        });
        if pauses {
            self.tell(
                id,
                &format!("is not rolled back: {}.", Exemption::Database),
                at,
            );
        }
        self.note_split_changed(id);
        if shifted || rollback.is_some() {
            self.routing_version = self.version;
        }
        let mut events = vec![Event::DeploymentFailed(id.clone(), deployment)];
        if let Some((rollback, way_back)) = rollback {
            if let Some(routing) = &way_back.routing {
                self.pin_routing(id, &routing.load_balancers);
                self.restore_checks(routing);
            }
            if let Some(from) = way_back.deployment.filter(|_| adopts) {
                self.adopt(id, from, rollback);
            }
            let port = express::port(self, &way_back.task_definition);
            self.with_service(id, |service| {
                service.begin_rollback(rollback, way_back, at);
                // A log from before format 15 has no routing to restore.
                if let Some(port) = port.filter(|_| express::is_express(service))
                    && let Some(balancer) = service.spec.load_balancers.first_mut()
                {
                    balancer.container_port = port;
                }
            });
            self.tell(id, &format!("rolling back to deployment {rollback}."), at);
            events.push(Event::DeploymentStarted(id.clone(), rollback));
        }
        events
    }

    /// Lets the rollback that a user or a release has just begun adopt the tasks that equal its own.
    pub(super) fn adopt_equal_tasks(&mut self, id: &ServiceId) {
        let service = &self.services[id];
        let rollback = service.primary();
        let connectivity = Connectivity::from_settings(&service.spec.settings);
        let equal = service.deployments.iter().skip(1).find(|older| {
            older.rollout_state == RolloutState::Completed
                && (&older.task_definition, &older.images, older.alternate)
                    == (
                        &rollback.task_definition,
                        &rollback.images,
                        rollback.alternate,
                    )
                && older
                    .connectivity
                    .as_deref()
                    .is_none_or(|own| *own == connectivity)
                && older
                    .routing
                    .as_ref()
                    .is_none_or(|own| own.load_balancers == service.spec.load_balancers)
        });

        if let Some(older) = equal {
            self.adopt(id, older.id, rollback.id);
        }
    }

    /// Moves tasks that already run the target revision into the rollback. This is the fastest option, and they are
    /// known to work.
    fn adopt(&mut self, id: &ServiceId, from: DeploymentId, rollback: DeploymentId) {
        let alternate = self.services[id].serves_from_alternate();
        let serves = |task: &&Arc<Task>| {
            let of = task.service.as_ref();
            task.desired_status == DesiredStatus::Running
                && of.is_some_and(|of| of.deployment == from && of.alternate == alternate)
        };
        let tasks: Vec<_> = self
            .live_tasks_of(id)
            .filter(serves)
            .map(|task| task.id.clone())
            .collect();
        for task in tasks {
            let task = self.tasks.get_mut(&task).map(Arc::make_mut);
            if let Some(of) = task.and_then(|task| task.service.as_mut()) {
                of.deployment = rollback;
            }
        }
        // With no tasks left, it cannot serve as a comparison baseline or a rollback target. Neither may one that it has retired.
        self.with_service(id, |service| {
            let mut is_older = false;
            service.deployments.retain(|deployment| {
                let is_retired = is_older && deployment.rollout_state == RolloutState::Completed;
                is_older |= deployment.id == from;
                deployment.id != from && !is_retired
            });
        });
    }

    /// Returns the rollback target: the deployment kept running alongside the primary, or else the last completed one.
    /// A rollback cannot itself be rolled back.
    pub(super) fn way_back(&self, service: &Service) -> Option<RollbackTarget> {
        let primary = service.primary();
        if primary.rolls_back {
            return None;
        }
        let kept = incumbent(self, service).filter(|_| primary.progress.keeps_old_tasks());
        let mut older = service.deployments.iter().skip(1);
        if let Some(last) = kept.or_else(|| {
            older.find(|deployment| deployment.rollout_state == RolloutState::Completed)
        }) {
            return Some(RollbackTarget {
                task_definition: last.task_definition.clone(),
                images: last.images.clone(),
                deployment: Some(last.id),
                connectivity: last.connectivity.clone(),
                routing: last.routing.clone().filter(|routing| {
                    let mut groups = routing
                        .load_balancers
                        .iter()
                        .flat_map(ServiceLoadBalancer::target_groups);
                    groups.all(|group| self.target_groups.contains_key(group))
                }),
            });
        }
        let last = service.completed.first()?;
        (*last != primary.task_definition).then(|| RollbackTarget {
            task_definition: last.clone(),
            images: Vec::new(),
            deployment: None,
            connectivity: None,
            routing: None,
        })
    }

    /// Counts a task that the scheduler stops because its checks fail.
    pub(in crate::apply) fn note_failed_checks(
        &mut self,
        task: &TaskId,
        reason: &str,
        at: Timestamp,
    ) {
        let Some(task) = self.tasks.get(task).cloned() else {
            return;
        };
        let service = task.service_id().and_then(|id| self.services.get_mut(&id));
        if let Some(service) = service {
            let mut reasons = task
                .containers
                .iter()
                .filter_map(|container| container.reason.as_deref());
            let cause = reasons.find_map(|reason| reason.strip_prefix(wording::PORT_WARNING));
            let reason =
                cause.map_or_else(|| reason.to_owned(), |cause| format!("{reason}: {cause}"));
            Arc::make_mut(service).note_failure(&task, true, reason, at);
        }
    }
    /// Returns whether a primary task has become healthy through elapsed time since the last failure.
    pub(super) fn became_healthy_since_a_failure(&self, id: &ServiceId, now: Timestamp) -> bool {
        let Some(service) = self.services.get(id) else {
            return false;
        };
        let Some(failed_at) = service.primary().failed_at else {
            return false;
        };
        self.live_tasks_of(id).any(|task| {
            let healthy_at = healthy_by_time(self, service, task).max(service.ready_at(task));
            service.is_primary(task)
                && healthy_at.is_some_and(|at| failed_at < at && at <= now)
                && self.is_healthy(task, now)
        })
    }
}
