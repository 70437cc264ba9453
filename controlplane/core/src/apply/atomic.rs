//! Applies several commands as one: all of them, or none.

use crate::id::TaskDefinitionId;
use crate::state::ClusterState;
use crate::state::document::DocumentKind;
use crate::{Command, Event, Rejection};

impl ClusterState {
    pub(super) fn apply_atomic(&mut self, parts: Vec<Command>) -> Result<Vec<Event>, Rejection> {
        let mut after = self.clone();
        let mut events = Vec::new();
        for part in parts {
            events.extend(after.apply(part)?);
        }
        after.settings.has_atomic_writes = true;
        *self = after;
        Ok(events)
    }

    pub(super) fn require_next_revision(
        &self,
        revision: &TaskDefinitionId,
    ) -> Result<Vec<Event>, Rejection> {
        if self.next_revision(&revision.family) == *revision {
            return Ok(Vec::new());
        }
        Err(Rejection::stale(format!(
            "another request has registered {revision}; try again"
        )))
    }

    pub(super) fn require_document_names(
        &self,
        kind: DocumentKind,
        digest: &str,
    ) -> Result<Vec<Event>, Rejection> {
        if self.digest_of_names(kind) == digest {
            return Ok(Vec::new());
        }
        Err(Rejection::stale(format!(
            "another request has created or deleted a resource of type {kind:?}; try again"
        )))
    }
}
