//! Task protection, which temporarily prevents a service from stopping busy tasks.

use super::{DesiredStatus, Task};
use crate::Timestamp;
use crate::id::TaskId;
use crate::state::ClusterState;

impl ClusterState {
    /// Returns whether protecting a task would give its service more protected tasks than its desired count.
    ///
    /// The newest deployment's tasks take precedence. Otherwise old tasks could renew their protection indefinitely.
    #[must_use]
    pub fn blocks_protection(&self, id: &TaskId, now: Timestamp) -> bool {
        let Some((task, service)) = self
            .tasks
            .get(id)
            .and_then(|task| Some((task, self.service_of(task)?)))
        else {
            return false;
        };
        let others = self.live_tasks_of(&service.id).filter(|other| {
            other.id != *id
                && other.desired_status == DesiredStatus::Running
                && other.protection(now).is_some()
                && (service.is_primary(other) || !service.is_primary(task))
        });
        others.count() >= service.spec.desired_count as usize
    }
}

impl Task {
    /// Returns when the task's protection expires, if it is protected.
    #[must_use]
    pub fn protection(&self, now: Timestamp) -> Option<Timestamp> {
        self.protected_until.filter(|until| now < *until)
    }
}
