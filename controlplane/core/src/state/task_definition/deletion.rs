//! Task definition deletion. A deleted revision is removed once nothing uses it.

use std::collections::BTreeSet;

use crate::id::TaskDefinitionId;
use crate::state::ClusterState;
use crate::state::keys::{RevisionKey, ServiceKey};

impl ClusterState {
    /// Returns the deleted revisions that no task and no service refers to.
    #[must_use]
    pub fn unused_task_definitions(&self) -> Vec<TaskDefinitionId> {
        let deleted = self.task_definitions.find(RevisionKey::Deleted);
        let mut deleted: BTreeSet<_> = deleted
            .map(|definition| &definition.id)
            .filter(|id| !self.services.has(ServiceKey::Revision((*id).clone())))
            .collect();
        if deleted.is_empty() {
            return Vec::new();
        }
        for task in self.tasks.values() {
            deleted.remove(&task.task_definition);
        }
        deleted.into_iter().cloned().collect()
    }
}
