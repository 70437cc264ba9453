//! Completes a deployment, ends the retirement of its old tasks, and reopens it if it fails its probation.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::deployment::{handover, probation, versions};
use crate::id::{DeploymentId, ServiceId, TaskId};
use crate::state::ClusterState;
use crate::state::release::Status;
use crate::state::service::{Counts, RolloutState, Service};
use crate::state::task::{DesiredStatus, StopCode};
use crate::wording::SCALING_ACTIVITY;
use crate::{Event, Rejection, Timestamp};

/// The current revision and the one that a rollback goes to, with one to spare.
const COMPLETED_TO_KEEP: usize = 3;

impl ClusterState {
    /// For a service that is retiring its old tasks, this records the final counts, and drops the old deployments.
    pub(in crate::apply) fn complete_deployment(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        counts: Counts,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let Some(service) = self.services.get(id) else {
            return Err(Rejection::stale(format!("service {id} is gone")));
        };
        let primary = service.primary();
        let was_retiring = service.is_retiring();
        let has_old_tasks = self.has_old_tasks_to_stop(service);
        let retires = has_old_tasks && handover::may_precede_stops(self, service);
        let early = service.spec.rollout.enabled_early_success();
        if primary.id != deployment
            || primary.progress.paused
            || primary.progress.activity().is_some()
            || (primary.rollout_state != RolloutState::InProgress && !was_retiring)
            || (has_old_tasks && !retires && !early.is_some_and(|early| early.defers_cleanup))
        {
            return Err(Rejection::stale(format!(
                "deployment {deployment} cannot complete now"
            )));
        }

        let retired = self.live_tasks_of(id).filter(|_| retires);
        let mut kept = BTreeSet::from_iter(retired.filter_map(|task| task.deployment()));
        kept.insert(deployment);
        if versions::affects_routes(self, service) {
            // Load balancers stop judging the versions, or telling them apart.
            self.routing_version = self.version;
        }
        self.with_service(id, |service| {
            service.deployments.retain(|own| kept.contains(&own.id));
            service.deployments[0].receipt = Some(counts);
            if was_retiring {
                Arc::make_mut(&mut service.history[0]).deployment.receipt = Some(counts);
            } else {
                mark_completed(service, at);
            }
        });

        if was_retiring {
            return Ok(vec![Event::ServiceUpdated(id.clone())]);
        }
        self.note_completed(id, deployment, at);
        Ok(vec![Event::DeploymentCompleted(id.clone(), deployment)])
    }

    /// Puts a deployment that has failed its probation back in progress, and its release too, so that both can fail as usual.
    pub(super) fn reopen_deployment(&mut self, id: &ServiceId) -> Option<Event> {
        let service = self.services.get(id)?;
        let source = probation::source(self, service)?.clone();
        let release = self.release_of_primary(service);
        let release = release.filter(|release| release.status == Status::Succeeded);
        let release = release.map(|release| release.id.clone());

        self.with_service(id, |service| {
            service.history.pop_front();
            service.deployments[0].rollout_state = RolloutState::InProgress;
            if service.completed.first() != Some(&source.task_definition) {
                service.completed.remove(0);
            }
            if service.deployments.iter().all(|own| own.id != source.id) {
                service.deployments.push_back(source);
            }
        });

        let release = Arc::make_mut(self.releases.get_mut(&release?)?);
        release.status = Status::Running;
        release.finished_at = None;
        release.crash_loop = None;
        release.version += 1;
        Some(Event::ReleaseChanged(release.id.clone()))
    }

    /// Tasks on unreachable hosts do not count, because they may never report back.
    pub(crate) fn has_old_tasks_to_stop(&self, service: &Service) -> bool {
        self.live_tasks_of(&service.id)
            .any(|task| !service.is_primary(task) && self.can_report_stop(task))
    }

    /// Returns the old tasks that still run after their service's deployment has completed.
    pub(in crate::apply) fn retiring_tasks(&self, service: &Service) -> Vec<TaskId> {
        let tasks = self.live_tasks_of(&service.id).filter(|task| {
            service.is_retiring()
                && !service.is_primary(task)
                && task.desired_status == DesiredStatus::Running
        });
        tasks.map(|task| task.id.clone()).collect()
    }

    /// Ends the wait for open pages. The tasks stay if a rollback has adopted them, if they are protected, or if the service cannot spare them.
    pub(in crate::apply) fn stop_retiring_tasks(
        &mut self,
        id: &ServiceId,
        mut tasks: Vec<TaskId>,
        at: Timestamp,
    ) -> Vec<Event> {
        let service = &self.services[id];
        tasks.retain(|task| {
            let task = &self.tasks[task];
            !service.is_primary(task) && task.protection(at).is_none()
        });
        if tasks.is_empty() {
            return Vec::new();
        }

        let reason = format!("{SCALING_ACTIVITY}{})", service.primary().id);
        let stopped = self.stop_tasks(&tasks, StopCode::ServiceSchedulerInitiated, &reason, at);
        stopped.unwrap_or_default()
    }
}

fn mark_completed(service: &mut Service, at: Timestamp) {
    if service.min_ready().is_some() {
        // With a minimum ready time, tasks only count as proven at this point.
        service.note_healthy();
    }
    let primary = &mut service.deployments[0];
    primary.rollout_state = RolloutState::Completed;
    primary.updated_at = at;

    let definition = primary.task_definition.clone();
    service.completed.retain(|revision| *revision != definition);
    service.completed.insert(0, definition);
    service.completed.truncate(COMPLETED_TO_KEEP);
    service.archive(at);
}
