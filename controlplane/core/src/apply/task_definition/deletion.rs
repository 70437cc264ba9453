//! Deletes inactive task definitions.

use std::sync::Arc;

use crate::id::TaskDefinitionId;
use crate::state::ClusterState;
use crate::{Cause, Event, Rejection, Timestamp};

impl ClusterState {
    pub(in crate::apply) fn delete_task_definition(
        &mut self,
        id: &TaskDefinitionId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let definition = self.task_definitions.get_mut(id);
        let definition = definition.ok_or_else(|| {
            Rejection::client("Unable to describe task definition.")
                .because(Cause::UnknownTaskDefinition)
        })?;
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

    /// Removes the listed revisions that are deleted and unused.
    pub(in crate::apply) fn forget_task_definitions(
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
