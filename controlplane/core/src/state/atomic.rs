//! The preconditions of a write that consists of several commands.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use super::ClusterState;
use super::document::DocumentKind;
use crate::Command;
use crate::id::{Family, TaskDefinitionId};

impl Command {
    /// Returns whether the command only checks the state.
    #[must_use]
    pub fn is_precondition(&self) -> bool {
        matches!(
            self,
            Self::RequireDocumentNames { .. } | Self::RequireNextRevision(_)
        )
    }
}

impl ClusterState {
    /// Returns the preconditions for commands that were decided on this state.
    ///
    /// A handler compares a new document with the others of its kind, for example to keep names or idempotency tokens unique. That check
    /// holds only if no other document of the kind was created in the meantime. A response or a later command may also name a revision
    /// that these commands register.
    #[must_use]
    pub fn preconditions_for(&self, commands: &[Command]) -> Vec<Command> {
        let (mut kinds, mut families) = (BTreeSet::new(), BTreeSet::new());
        for command in commands.iter().map(Command::unwrapped) {
            if let Command::ChangeDocument {
                id,
                before: None,
                after: Some(_),
            } = command
            {
                kinds.insert(id.kind);
            } else if let Command::RegisterTaskDefinition { definition, .. }
            | Command::RegisterForClusters { definition, .. } = command
            {
                families.insert(&definition.family);
            }
        }

        let names = kinds.into_iter().map(|kind| Command::RequireDocumentNames {
            kind,
            digest: self.digest_of_names(kind),
        });
        let revisions = families
            .into_iter()
            .map(|family| Command::RequireNextRevision(self.next_revision(family)));
        names.chain(revisions).collect()
    }

    pub(crate) fn next_revision(&self, family: &Family) -> TaskDefinitionId {
        let last = self.families.get(family).copied().unwrap_or(0);
        TaskDefinitionId {
            family: family.clone(),
            revision: NonZeroU32::MIN.saturating_add(last),
        }
    }

    pub(crate) fn digest_of_names(&self, kind: DocumentKind) -> String {
        let names = self.documents_of(kind).flat_map(|(name, _)| [name, "\n"]);
        crate::arn::name_id(&String::from_iter(names))
    }
}
