//! Writes of several commands that take effect together or not at all.

use std::collections::BTreeSet;

use super::ClusterState;
use super::document::DocumentKind;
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

    /// Returns the preconditions for commands that were decided on this state.
    ///
    /// A handler compares a new document with the others of its kind, for example to keep names or idempotency tokens unique. That check
    /// holds only if no other document of the kind was created in the meantime.
    #[must_use]
    pub fn preconditions_for(&self, commands: &[Command]) -> Vec<Command> {
        let created = commands.iter().filter_map(|command| {
            if let Command::ChangeDocument {
                id,
                before: None,
                after: Some(_),
            } = command.unwrapped()
            {
                Some(id.kind)
            } else {
                None
            }
        });
        let precondition = |kind| Command::RequireDocumentNames {
            kind,
            digest: self.digest_of_names(kind),
        };
        BTreeSet::from_iter(created)
            .into_iter()
            .map(precondition)
            .collect()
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

    fn digest_of_names(&self, kind: DocumentKind) -> String {
        let names = self.documents_of(kind).flat_map(|(name, _)| [name, "\n"]);
        crate::arn::name_id(&String::from_iter(names))
    }
}
