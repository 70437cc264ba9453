//! Starts tasks, including those that wait in PROVISIONING for a host.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::TaskId;
use crate::state::ClusterState;
use crate::state::task::provisioning::MAX_PROVISIONING;
use crate::state::task::{LastStatus, NewTask, Task};
use crate::{Cause, Event, Rejection, Timestamp};

impl ClusterState {
    /// Starts the tasks that have a host and queues the others, or does neither.
    pub(in crate::apply) fn start_tasks(
        &mut self,
        tasks: Vec<NewTask>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.check_token(&tasks, at)?;
        let (waiting, placed): (Vec<_>, Vec<_>) = tasks
            .into_iter()
            .partition(|task| task.container_instance.is_unplaced());
        let waiting = self.check_waiting(waiting, at)?;
        let mut events = self.start_placed_tasks(placed, at)?;
        for task in waiting {
            events.push(Event::TaskStatusChanged(task.id.clone(), task.last_status));
            self.task_index.add(&task);
            self.tasks.insert(task.id.clone(), Arc::new(task));
        }
        Ok(events)
    }

    fn check_waiting(&self, tasks: Vec<NewTask>, at: Timestamp) -> Result<Vec<Task>, Rejection> {
        if !tasks.is_empty() && self.provisioning_tasks().len() + tasks.len() > MAX_PROVISIONING {
            return Err(Rejection::stale(format!(
                "at most {MAX_PROVISIONING} tasks can wait for a host"
            )));
        }
        let mut ids = BTreeSet::new();
        let check = |new: NewTask| {
            if self.tasks.contains_key(&new.id) || !ids.insert(new.id.clone()) {
                return Err(Rejection::stale(format!("task {} exists already", new.id)));
            }
            self.check_start_of_service(&new)?;
            let definition = self.task_definitions.get(&new.task_definition);
            let definition = definition.ok_or_else(|| {
                Rejection::client("TaskDefinition not found.")
                    .because(Cause::NoActiveTaskDefinition)
            })?;
            let reserved = new.reservation(definition);
            Ok(Task::placed(new, reserved, at, self.version))
        };
        tasks.into_iter().map(check).collect()
    }

    /// Completes the stop of a task that has no agent to report it. Returns whether the task was waiting.
    pub(super) fn end_provisioning(&mut self, id: &TaskId, at: Timestamp) -> bool {
        let Some(task) = self.tasks.get_mut(id).filter(|task| task.is_provisioning()) else {
            return false;
        };
        let task = Arc::make_mut(task);
        task.last_status = LastStatus::Stopped;
        task.times.stopped = Some(at);
        self.task_index.end(task);
        true
    }
}
