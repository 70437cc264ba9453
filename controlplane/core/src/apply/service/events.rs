//! Records a service's events, in ECS's wording.

use std::sync::Arc;

use super::retry;
use crate::id::{ClusterName, DeploymentId, ServiceId, TargetGroupName, TaskId};
use crate::state::ClusterState;
use crate::state::service::events::{ServiceEvent, event_id};
use crate::state::service::{Attempts, Service, ServiceStatus};
use crate::state::task::{
    DesiredStatus, LastStatus, StopCode, TargetHealth, Task, TaskService, UncleanStop,
};
use crate::wording::{SEE_TROUBLESHOOTING, UNABLE_TO_START};
use crate::{Event, Rejection, Timestamp};

/// ECS keeps the newest hundred.
const MAX_EVENTS: usize = 100;

impl ClusterState {
    pub(in crate::apply) fn note_started(
        &mut self,
        cluster: &ClusterName,
        started: &[(Option<TaskService>, TaskId)],
        at: Timestamp,
    ) {
        let Some((Some(of), _)) = started.first() else {
            return;
        };
        let id = ServiceId::new(cluster, of.name.clone());
        let tasks: Vec<TaskId> = started.iter().map(|(_, task)| task.clone()).collect();
        let message = format!("has started {} tasks: {}.", tasks.len(), listed(&tasks));
        self.tell(&id, &message, at);
        self.with_service(&id, |service| {
            service.steady = false;
            service.problem = None;
        });
        self.update_pin(&id);
    }

    pub(in crate::apply) fn note_stopped(&mut self, stopped: &[TaskId], at: Timestamp) {
        let first = stopped.first().and_then(|id| self.tasks.get(id));
        let Some(first) = first.cloned() else { return };
        let Some(id) = first.service_id() else { return };
        let message = format!(
            "has stopped {} running tasks: {}.",
            stopped.len(),
            listed(stopped)
        );
        self.tell(&id, &message, at);
        let draining = stopped
            .iter()
            .filter(|task| {
                self.tasks
                    .get(*task)
                    .is_some_and(|task| task.draining_until.is_some())
            })
            .count();
        if draining > 0 {
            self.record_target_events(&first, &format!("deregistered {draining} targets"), at);
            self.record_drain_event(&id, draining, at);
        }
        self.with_service(&id, |service| service.steady = false);
        if self.settings.has_safe_defaults {
            self.note_split_changed(&id);
        }
    }

    /// Records target registration events for a task that has become RUNNING.
    pub(in crate::apply) fn note_running(&mut self, task: &Task, at: Timestamp) {
        if task.desired_status == DesiredStatus::Running {
            self.record_target_events(task, "registered 1 targets", at);
        }
    }

    /// Handles a passing container or load balancer health check. The task becomes healthy once all its checks pass.
    pub(in crate::apply) fn note_checked(&mut self, task: &Task, at: Timestamp) {
        let Some(id) = task.service_id() else { return };
        let is_healthy = self.is_healthy(task, at);
        // A task without a check takes requests before it counts as healthy.
        if is_healthy || self.settings.has_safe_defaults {
            self.note_split_changed(&id);
        }
        if !is_healthy {
            return;
        }
        let must_wait = self
            .service_of(task)
            .is_some_and(|service| service.min_ready().is_some());
        if let Some(task) = self.tasks.get_mut(&task.id).map(Arc::make_mut) {
            task.was_healthy = true;
            task.healthy_since = task.healthy_since.or(must_wait.then_some(at));
        }
        self.with_service(&id, |service| {
            // A task that listens and then crashes passes a check first, and must not reset the circuit breaker.
            if service.is_primary(task) && !must_wait {
                service.note_healthy();
            }
        });
    }

    /// The container health checks of a task have failed: it will be replaced.
    pub(in crate::apply) fn note_unhealthy(&mut self, task: &Task, at: Timestamp) {
        if let Some(id) = task.service_id() {
            self.tell(
                &id,
                &format!("(task {}) failed container health checks.", task.id),
                at,
            );
        }
    }

    /// Handles a stopped task. A failed start delays the next attempt.
    pub(in crate::apply) fn note_ended(&mut self, task: &Task, before: LastStatus, at: Timestamp) {
        let Some(id) = task.service_id() else { return };
        if let Some((stop, definition)) = task
            .unclean_stop
            .as_deref()
            .zip(self.task_definitions.get(&task.task_definition))
        {
            for problem in UncleanStop::describe(&[stop], &definition.content) {
                self.tell(
                    &id,
                    &format!("(task {}) did not stop cleanly: {problem}.", task.id),
                    at,
                );
            }
        }

        if self.apply_exit_policy(&id, task, at) {
            return;
        }
        let is_intentional = matches!(
            task.stop_code,
            Some(
                StopCode::UserInitiated | StopCode::ServiceSchedulerInitiated | StopCode::Displaced
            )
        );
        let failed = !is_intentional && retry::is_failed_start(task, before);
        let others_are_healthy = !is_intentional && self.became_healthy_since_a_failure(&id, at);
        let mut worth_telling = false;
        self.with_service(&id, |service| {
            service.steady = false;
            // An old revision's failures must not count against the revision being deployed.
            let newest = service.is_primary(task);
            if !is_intentional {
                if others_are_healthy {
                    service.note_healthy();
                }
                let ended_early = service.ready_at(task).is_some_and(|ready| at < ready);
                let counts = failed || !task.was_healthy || ended_early;
                service.note_failure(task, counts, task.detailed_stop_reason(), at);
            }
            if !failed {
                if !newest && !is_intentional {
                    service.older_starts = Attempts::default();
                }
                return;
            }
            worth_telling = if newest {
                service.note_failed_start(at)
            } else {
                service.older_starts.note_failed(at)
            };
        });
        if worth_telling {
            let message = format!("{UNABLE_TO_START}{SEE_TROUBLESHOOTING}");
            self.tell(&id, &message, at);
        }
    }

    pub(in crate::apply) fn note_target_health(
        &mut self,
        task: &Task,
        group: &TargetGroupName,
        health: &TargetHealth,
        at: Timestamp,
    ) {
        let Some(id) = task.service_id() else { return };
        match health {
            TargetHealth::Initial { .. } => {}
            TargetHealth::Healthy => self.note_checked(task, at),
            TargetHealth::Unhealthy { description, .. } => {
                let arn = self.arns().target_group(group);
                let port = task.port_bindings().next();
                let port = port.map_or(0, |binding| binding.host_port);
                let message = format!(
                    "(task {}) (instance {}) (port {port}) is unhealthy in (target-group {arn}) due to (reason {description})",
                    task.id, task.container_instance
                );
                self.tell(&id, &message, at);
            }
        }
    }

    pub(in crate::apply) fn note_completed(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        at: Timestamp,
    ) {
        self.tell(
            id,
            &format!("(deployment {deployment}) deployment completed."),
            at,
        );
    }

    pub(in crate::apply) fn report_steady_state(
        &mut self,
        id: &ServiceId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let restless =
            |service: &&Arc<Service>| service.status == ServiceStatus::Active && !service.steady;
        if self.services.get(id).filter(restless).is_none() {
            return Err(Rejection::stale(format!("service {id} is steady already")));
        }
        self.tell(id, "has reached a steady state.", at);
        self.with_service(id, |service| {
            service.steady = true;
            service.problem = None;
            service.forgive();
        });
        Ok(vec![Event::ServiceUpdated(id.clone())])
    }

    pub(in crate::apply) fn report_problem(
        &mut self,
        id: &ServiceId,
        message: &str,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let known = self
            .services
            .get(id)
            .map(|service| service.problem.as_deref() == Some(message));
        match known {
            None => Err(Rejection::stale(format!("service {id} is gone"))),
            Some(true) => Ok(Vec::new()),
            Some(false) => {
                self.tell(id, message, at);
                // A problem can end without a task's start, and then only the next steady state clears it. A daemon
                // can be settled while its problem lasts, and would alternate between the two.
                let unsettles = self.settings.has_safe_defaults;
                self.with_service(id, |service| {
                    service.problem = Some(message.to_owned());
                    service.steady &= !unsettles || service.spec.settings.is_daemon();
                });
                Ok(vec![Event::ServiceUpdated(id.clone())])
            }
        }
    }

    /// Records a target change event for each of a task's target groups.
    fn record_target_events(&mut self, task: &Task, change: &str, at: Timestamp) {
        let Some(id) = task.service_id() else { return };
        let arns = self.arns();
        let groups = self.target_groups_of(task);
        let groups: Vec<String> = groups.map(|group| arns.target_group(group)).collect();
        for arn in groups {
            self.tell(&id, &format!("{change} in (target-group {arn})"), at);
        }
    }

    /// Records a drain event. As in ECS, its subject includes the deployment as a task set.
    fn record_drain_event(&mut self, id: &ServiceId, count: usize, at: Timestamp) {
        let Some(primary) = self.services.get(id).map(|service| service.primary().id) else {
            return;
        };
        let subject = format!("(service {}, taskSet {primary})", id.service);
        self.record_event_as(
            id,
            &subject,
            &format!("has begun draining connections on {count} tasks."),
            at,
        );
    }

    pub(in crate::apply) fn tell(&mut self, id: &ServiceId, message: &str, at: Timestamp) {
        self.record_event_as(id, &format!("(service {})", id.service), message, at);
    }

    fn record_event_as(&mut self, id: &ServiceId, subject: &str, message: &str, at: Timestamp) {
        let version = self.version;
        self.with_service(id, |service| {
            let ordinal = service
                .events
                .front()
                .map_or(0, |event| ordinal_of(event) + 1);
            let event = ServiceEvent {
                id: event_id(version, ordinal),
                at,
                message: format!("{subject} {message}"),
            };
            service.events.push_front(Arc::new(event));
            service.events.truncate(MAX_EVENTS);
        });
    }

    pub(super) fn with_service(&mut self, id: &ServiceId, change: impl FnOnce(&mut Service)) {
        if let Some(service) = self.services.get_mut(id) {
            change(Arc::make_mut(service));
        }
    }
}

fn listed(tasks: &[TaskId]) -> String {
    let each: Vec<String> = tasks.iter().map(|task| format!("(task {task})")).collect();
    each.join(" ")
}

fn ordinal_of(event: &ServiceEvent) -> u16 {
    event
        .id
        .get(9..13)
        .and_then(|digits| u16::from_str_radix(digits, 16).ok())
        .map_or(0, |ordinal| ordinal & 0x7fff)
}
