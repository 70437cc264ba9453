//! Applies the reports of agents and load balancers to tasks.

use std::sync::Arc;

use crate::id::{TargetGroupName, TaskId};
use crate::state::ClusterState;
use crate::state::task::status::TaskStateChange;
use crate::state::task::{HealthStatus, LastStatus, StopCode, TargetHealth, Task};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn task_state_changes(
        &mut self,
        changes: Vec<TaskStateChange>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let stranger = changes.iter().find(|change| {
            let task = self.tasks.get(&change.task);
            task.is_some_and(|task| task.container_instance != change.container_instance)
        });
        if let Some(change) = stranger {
            return Err(Rejection::client(format!(
                "task {} is not on container instance {}",
                change.task, change.container_instance
            )));
        }
        let mut events = Vec::new();
        for change in changes {
            events.extend(self.task_state_change(change, at));
        }
        Ok(events)
    }

    fn task_state_change(&mut self, change: TaskStateChange, at: Timestamp) -> Option<Event> {
        let id = change.task.clone();
        let known = self.tasks.get(&id)?;
        let ends =
            known.last_status == LastStatus::Running && change.last_status > known.last_status;
        let ends_healthy = ends && self.is_healthy(known, at);
        let task = self
            .tasks
            .get_mut(&id)
            .filter(|task| task.changed_by(&change))?;
        let (before, before_health) = (task.last_status, task.health);
        let awaited_ports = task.awaited_ports().is_some();
        let instance = task.container_instance.clone();
        let changed = Arc::make_mut(task);
        changed.observe(change, at);
        changed.was_healthy |= ends_healthy;
        let task = Arc::clone(task);
        self.note_images(&task);
        self.note_ports(&task);
        if task.last_status != before {
            self.touch_instance(&instance);
            if self.target_groups_of(&task).next().is_some() {
                self.routing_version = self.version;
            } else if let Some(service) = task
                .service_id()
                .filter(|_| self.settings.has_safe_defaults)
            {
                self.note_split_changed(&service);
            }
        }
        if before < LastStatus::Running && task.last_status == LastStatus::Running {
            self.note_running(&task, at);
        }
        if before_health != HealthStatus::Unhealthy && task.health == HealthStatus::Unhealthy {
            self.note_unhealthy(&task, at);
        }
        if (before_health != HealthStatus::Healthy && task.health == HealthStatus::Healthy)
            || (awaited_ports && task.awaited_ports().is_none())
        {
            self.note_checked(&task, at);
        }
        if task.stopped() {
            self.release(&task);
            self.release_address(&task, at);
            self.note_ended(&task, before, at);
        }
        self.drain_if_critical(&task, at);
        Some(Event::TaskStatusChanged(id, task.last_status))
    }

    /// Marks a task as stopped without an agent report, because its host is permanently gone.
    pub(in crate::apply) fn end_task(
        &mut self,
        id: &TaskId,
        code: StopCode,
        reason: &str,
        at: Timestamp,
    ) -> Option<Event> {
        let change = self.tasks.get(id)?.end(code, reason, at);
        self.task_state_change(change, at)
    }

    pub(super) fn release(&mut self, task: &Task) {
        self.task_index.end(task);
        if let Some(instance) = self.container_instances.get_mut(&task.container_instance) {
            Arc::make_mut(instance).reserved.release(&task.reserved);
        }
    }

    pub(in crate::apply) fn set_target_health(
        &mut self,
        id: &TaskId,
        target_group: &TargetGroupName,
        health: &TargetHealth,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let task = self.tasks.get_mut(id).filter(|task| !task.stopped());
        let Some(task) = task.map(Arc::make_mut) else {
            return Err(Rejection::stale(format!("task {id} has stopped")));
        };
        if task.target_health.get(target_group) == Some(health) {
            return Ok(Vec::new());
        }
        task.target_health
            .insert(target_group.clone(), health.clone());
        task.version += 1;
        let task = task.clone();
        self.note_target_health(&task, target_group, health, at);
        Ok(vec![Event::TargetHealthChanged(
            id.clone(),
            target_group.clone(),
        )])
    }

    pub(in crate::apply) fn finish_drain(&mut self, id: &TaskId) -> Result<Vec<Event>, Rejection> {
        let task = self
            .tasks
            .get_mut(id)
            .filter(|task| task.draining_until.is_some());
        let Some(task) = task.map(Arc::make_mut) else {
            return Err(Rejection::stale(format!("task {id} is not draining")));
        };
        task.draining_until = None;
        task.version += 1;
        let instance = task.container_instance.clone();
        self.task_index.draining.remove(id);
        self.touch_instance(&instance);
        self.routing_version = self.version;
        Ok(vec![Event::TargetsDrained(id.clone())])
    }
}
