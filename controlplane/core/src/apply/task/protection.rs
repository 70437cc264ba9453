//! Protects tasks from scale-in.

use std::sync::Arc;

use crate::id::TaskId;
use crate::state::ClusterState;
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    /// Sets when protection expires, or removes it if `until` is `None`. Skips stopped and standalone tasks.
    pub(in crate::apply) fn protect_tasks(
        &mut self,
        tasks: &[TaskId],
        until: Option<Timestamp>,
        at: Option<Timestamp>,
    ) -> Result<Vec<Event>, Rejection> {
        let mut events = Vec::new();
        for id in tasks {
            if until.is_some() && at.is_some_and(|at| self.blocks_protection(id, at)) {
                continue;
            }
            let Some(task) = self.tasks.get_mut(id) else {
                continue;
            };
            if task.stopped() || task.service.is_none() || task.protected_until == until {
                continue;
            }
            Arc::make_mut(task).protected_until = until;
            events.push(Event::TaskProtectionChanged(id.clone()));
        }
        Ok(events)
    }
}
