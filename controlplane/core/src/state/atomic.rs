//! The preconditions of a write that consists of several commands.

use std::collections::BTreeSet;

use super::ClusterState;
use super::document::DocumentKind;
use crate::Command;

impl ClusterState {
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

    pub(crate) fn digest_of_names(&self, kind: DocumentKind) -> String {
        let names = self.documents_of(kind).flat_map(|(name, _)| [name, "\n"]);
        crate::arn::name_id(&String::from_iter(names))
    }
}
