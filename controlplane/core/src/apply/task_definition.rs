//! Registers and deregisters task definitions.

mod deletion;

use std::num::NonZeroU32;
use std::sync::Arc;

use crate::id::{ClusterName, TaskDefinitionId};
use crate::state::ClusterState;
use crate::state::task_definition::{NewTaskDefinition, TaskDefinition};
use crate::{Cause, Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn register_task_definition(
        &mut self,
        content: NewTaskDefinition,
        registered_for: Vec<ClusterName>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        content.check()?;
        if self
            .revisions(&content.family)
            .next()
            .is_some_and(|known| known.content.for_daemons != content.for_daemons)
        {
            return Err(Rejection::client(format!(
                "Family {} cannot have both task definitions and daemon task definitions; choose another name.",
                content.family
            )));
        }
        let next = self
            .families
            .get(&content.family)
            .copied()
            .unwrap_or(0)
            .checked_add(1);
        let Some(revision) = next.and_then(NonZeroU32::new) else {
            return Err(Rejection::client(format!(
                "family {} has no revision left",
                content.family
            )));
        };
        let id = TaskDefinitionId {
            family: content.family.clone(),
            revision,
        };
        let definition = TaskDefinition {
            id: id.clone(),
            content,
            registered_at: at,
            deregistered_at: None,
            deleted_at: None,
            registered_for,
            is_retirable: false,
        };
        self.families.insert(id.family.clone(), revision.get());
        self.task_definitions
            .insert(id.clone(), Arc::new(definition));
        Ok(vec![Event::TaskDefinitionRegistered(id)])
    }

    pub(super) fn deregister_task_definition(
        &mut self,
        id: &TaskDefinitionId,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let Some(definition) = self.task_definitions.get_mut(id) else {
            return Err(Rejection::client("Unable to describe task definition.")
                .because(Cause::UnknownTaskDefinition));
        };
        if !definition.active() {
            return Ok(Vec::new());
        }
        Arc::make_mut(definition).deregistered_at = Some(at);
        Ok(vec![Event::TaskDefinitionDeregistered(id.clone())])
    }
}
