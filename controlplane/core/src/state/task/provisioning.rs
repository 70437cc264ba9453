//! Tasks that wait in PROVISIONING for a capacity provider to add a host.
//!
//! Such a task has an empty container instance id. It reserves nothing and is not among the live tasks of its service, so rollouts
//! treat it as missing. A second `StartTasks` with the same task id places it.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{LastStatus, NewTask, Task};
use crate::id::{ContainerInstanceId, TaskId};
use crate::scheduler::{Constraint, Strategy};
use crate::state::ClusterState;
use crate::state::service::CapacityProvider;
use crate::{Event, Rejection, Timestamp};

/// For the whole control plane.
pub const MAX_PROVISIONING: usize = 500;

/// The placement rules of a `RunTask` request, stored while its task waits.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    pub strategy: Vec<Strategy>,
    pub constraints: Vec<Constraint>,
    pub capacity_providers: Vec<CapacityProvider>,
}

impl ContainerInstanceId {
    /// Returns the instance id of a task that has no host.
    #[must_use]
    pub fn unplaced() -> Self {
        Self::new("")
    }

    #[must_use]
    pub fn is_unplaced(&self) -> bool {
        self.as_str().is_empty()
    }
}

impl Task {
    #[must_use]
    pub fn is_provisioning(&self) -> bool {
        self.container_instance.is_unplaced() && !self.stopped()
    }
}

impl ClusterState {
    /// Returns the tasks that wait for a host, oldest first.
    #[must_use]
    pub fn provisioning_tasks(&self) -> Vec<&Task> {
        let unplaced = ContainerInstanceId::unplaced();
        let waiting = self.live_tasks_on(&unplaced);
        let mut tasks: Vec<&Task> = waiting.map(|task| &*self.tasks[&task.id]).collect();
        tasks.sort_by_key(|task| task.created_at);
        tasks
    }

    /// Starts the tasks that have a host and queues the others, or does neither.
    pub(in crate::state) fn start_tasks(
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
            let definition =
                definition.ok_or_else(|| Rejection::client("TaskDefinition not found."))?;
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
