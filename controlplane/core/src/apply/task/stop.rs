//! Stopping tasks.

use std::sync::Arc;

use crate::fitness::{Fitness, fitness};
use crate::id::{ContainerInstanceId, TaskId};
use crate::network::names;
use crate::state::ClusterState;
use crate::state::task::{DesiredStatus, LastStatus, StopCode};
use crate::{Cause, Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn stop_tasks(
        &mut self,
        tasks: &[TaskId],
        code: StopCode,
        reason: &str,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if let Some(unknown) = tasks.iter().find(|id| !self.tasks.contains_key(*id)) {
            return Err(match code {
                // The scheduler acted on stale state.
                StopCode::ServiceSchedulerInitiated | StopCode::Displaced => {
                    Rejection::stale(format!("task {unknown} is gone"))
                }
                StopCode::UserInitiated
                | StopCode::TaskFailedToStart
                | StopCode::EssentialContainerExited => Rejection::invalid(format!(
                    "The referenced task was not found. Task: {unknown}"
                ))
                .because(Cause::TaskNotFound),
            });
        }
        if code == StopCode::ServiceSchedulerInitiated {
            crate::deployment::check_floor(self, tasks, at)?;
        }
        if code == StopCode::Displaced
            && let Some(kept) = tasks
                .iter()
                .find(|id| !self.may_yield(&self.tasks[*id], at))
        {
            return Err(Rejection::stale(format!("task {kept} cannot be displaced")));
        }

        let (mut stopped, mut cancelled) = (Vec::new(), Vec::new());
        for id in tasks {
            let failed = code == StopCode::ServiceSchedulerInitiated && self.fails_checks(id, at);
            if self.request_stop(id, code, reason, at) {
                if self.end_provisioning(id, at) {
                    cancelled.push(id.clone());
                    continue;
                }
                stopped.push(id.clone());
                if failed {
                    self.note_failed_checks(id, reason, at);
                }
            } else if code == StopCode::UserInitiated {
                self.end_wait_for_lost_job(id);
            }
        }
        if matches!(
            code,
            StopCode::ServiceSchedulerInitiated | StopCode::Displaced
        ) {
            self.note_stopped(&stopped, at);
        }
        Ok(stopped
            .into_iter()
            .chain(cancelled)
            .map(Event::TaskStopRequested)
            .collect())
    }

    /// A user's stop ends the wait for a job on a lost host, even if its time limit has asked for a stop first.
    fn end_wait_for_lost_job(&mut self, id: &TaskId) {
        let task = &self.tasks[id];
        let is_lost_job = task.service.is_none() && self.unknown_outcome(task).is_some();
        if let Some(task) = self
            .tasks
            .get_mut(id)
            .filter(|_| is_lost_job && self.settings.has_safe_defaults)
        {
            Arc::make_mut(task).stop_code = Some(StopCode::UserInitiated);
        }
    }

    fn fails_checks(&self, id: &TaskId, at: Timestamp) -> bool {
        let task = self.tasks.get(id);
        // A lost host must not count against the revision.
        let task = task.filter(|task| self.is_connected(&task.container_instance));
        let service = task.and_then(|task| self.service_of(task));
        task.zip(service).is_some_and(|(task, service)| {
            matches!(fitness(self, service, task, at), Fitness::Unhealthy(_))
        })
    }

    /// Requests a stop. Returns `false` if the task is unknown, or already stopping or stopped.
    fn request_stop(&mut self, id: &TaskId, code: StopCode, reason: &str, at: Timestamp) -> bool {
        let drain_until = self.drain_deadline(id, at).or_else(|| {
            let task = self.tasks.get(id)?;
            (task.last_status == LastStatus::Running && names::leaves_first(self, task))
                .then_some(at)
        });
        let Some(task) = self.tasks.get_mut(id).map(Arc::make_mut) else {
            return false;
        };
        if task.desired_status == DesiredStatus::Stopped || task.last_status == LastStatus::Stopped
        {
            return false;
        }
        task.desired_status = DesiredStatus::Stopped;
        task.stopping_at = Some(at);
        task.stop_code = Some(code);
        task.stopped_reason = Some(reason.to_owned());
        task.version += 1;
        if drain_until.is_some() {
            // Deregister before stopping: a target must leave the table while it can still answer.
            task.draining_until = drain_until;
            task.last_status = task.last_status.max(LastStatus::Deactivating);
            self.task_index.draining.insert(id.clone());
            self.routing_version = self.version;
        }
        let instance = task.container_instance.clone();
        self.touch_instance(&instance);
        true
    }

    /// Marks the instance's desired state as changed.
    pub(in crate::apply) fn touch_instance(&mut self, id: &ContainerInstanceId) {
        let version = self.version;
        if let Some(instance) = self.container_instances.get_mut(id) {
            Arc::make_mut(instance).desired_version = version;
        }
    }
}
