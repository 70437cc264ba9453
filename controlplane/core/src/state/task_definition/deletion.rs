//! Task definition deletion. A deleted revision is removed once nothing uses it.

use std::collections::BTreeSet;

use crate::id::TaskDefinitionId;
use crate::state::ClusterState;

impl ClusterState {
    /// Returns the deleted revisions that no task and no service refers to.
    #[must_use]
    pub fn unused_task_definitions(&self) -> Vec<TaskDefinitionId> {
        let all = self.task_definitions.values();
        let mut deleted: BTreeSet<_> = all
            .filter(|definition| definition.deleted_at.is_some())
            .map(|definition| &definition.id)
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
}
