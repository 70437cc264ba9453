//! Tasks that wait in PROVISIONING for room, or for a capacity provider to add a host.
//!
//! Such a task has an empty container instance id. It reserves nothing and is not among the live tasks of its service, so rollouts
//! treat it as missing. A second `StartTasks` with the same task id places it.

use serde::{Deserialize, Serialize};

use super::Task;
use crate::id::ContainerInstanceId;
use crate::state::ClusterState;
use crate::state::placement::{Constraint, Strategy};
use crate::state::service::CapacityProvider;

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
}
