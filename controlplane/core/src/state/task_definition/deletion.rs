//! Task definition deletion. A deleted revision is removed once nothing uses it.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::TaskDefinitionId;
use crate::state::ClusterState;
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::state) fn delete_task_definition(
        &mut self,
        id: &TaskDefinitionId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let definition = self.task_definitions.get_mut(id);
        let definition =
            definition.ok_or_else(|| Rejection::client("Unable to describe task definition."))?;
        if definition.active() {
            return Err(Rejection::client(
                "The specified task definition is still in ACTIVE status. Please deregister the target and try again.",
            ));
        }
        if definition.deleted_at.is_some() {
            return Ok(Vec::new());
        }
        Arc::make_mut(definition).deleted_at = Some(at);
        Ok(vec![Event::TaskDefinitionDeleted(id.clone())])
    }

    /// Returns the deleted revisions that no task and no service refers to.
    #[must_use]
    pub fn unused_task_definitions(&self) -> Vec<TaskDefinitionId> {
        let all = self.task_definitions.values();
        let mut deleted: BTreeSet<_> = all
            .filter(|one| one.deleted_at.is_some())
            .map(|one| &one.id)
            .collect();
        if deleted.is_empty() {
            return Vec::new();
        }
        for task in self.tasks.values() {
            deleted.remove(&task.task_definition);
        }
        for service in self.services.values() {
            deleted.remove(&service.spec.task_definition);
            for deployment in &service.deployments {
                deleted.remove(&deployment.task_definition);
            }
            // Keep rollback targets.
            for completed in &service.completed {
                deleted.remove(completed);
            }
        }
        deleted.into_iter().cloned().collect()
    }

    /// Removes the listed revisions that are deleted and unused.
    pub(in crate::state) fn forget_task_definitions(
        &mut self,
        ids: &[TaskDefinitionId],
    ) -> Vec<Event> {
        if ids.is_empty() {
            return Vec::new();
        }
        let unused = self.unused_task_definitions();
        let gone = unused.into_iter().filter(|id| ids.contains(id));
        let gone: Vec<_> = gone.collect();
        for id in &gone {
            self.task_definitions.remove(id);
        }
        gone.into_iter()
            .map(Event::TaskDefinitionForgotten)
            .collect()
    }
}
