//! Finds the task definition revisions that nothing uses any more.
//!
//! The leader deletes those that a release has registered, and their images then expire. All others are only listed: a user has
//! registered them, or an older version that promised to keep them.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use crate::id::TaskDefinitionId;
use crate::state::document::DocumentKind;
use crate::state::keys::{ReleaseKey, RevisionKey, ServiceKey};
use crate::state::release::ReleaseChange;
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, Command, Timestamp};

/// So many of a family's newest active revisions never count as [unused](Users::is_unused).
pub const KEPT_REVISIONS: usize = 20;
const CHECKED_AT_ONCE: usize = 500;

/// Everything in one state that can need a revision.
#[derive(Debug)]
pub struct Users<'a> {
    state: &'a ClusterState,
    /// The revisions of tasks, schedules and rules. No index has them.
    named: OnceCell<BTreeSet<TaskDefinitionId>>,
}

impl<'a> Users<'a> {
    #[must_use]
    pub fn new(state: &'a ClusterState) -> Self {
        Self {
            state,
            named: OnceCell::new(),
        }
    }

    /// Returns whether the leader deletes a revision. A family's newest one stays, because its bare name means it.
    #[must_use]
    pub fn is_due(&self, definition: &TaskDefinition) -> bool {
        definition.is_retirable && definition.deleted_at.is_none() && self.is_spare(definition, 1)
    }

    /// Returns whether a revision stays for ever although nothing needs it.
    #[must_use]
    pub fn is_unused(&self, definition: &TaskDefinition) -> bool {
        !definition.is_retirable && definition.active() && self.is_spare(definition, KEPT_REVISIONS)
    }

    fn is_spare(&self, definition: &TaskDefinition, kept: usize) -> bool {
        let (state, id) = (self.state, &definition.id);
        let is_recent = || {
            let family =
                state
                    .task_definitions
                    .find_ids(RevisionKey::Active, Some(id.clone()), None);
            let newer = family
                .skip(1)
                .take_while(|other| other.id.family == id.family);
            definition.active() && newer.take(kept).count() < kept
        };

        !state.releases.has(ReleaseKey::Revision(id.clone()))
            && !state.services.has(ServiceKey::Revision(id.clone()))
            && !is_recent()
            && !self
                .named
                .get_or_init(|| named_revisions(state))
                .contains(id)
    }
}

fn named_revisions(state: &ClusterState) -> BTreeSet<TaskDefinitionId> {
    let schedules = state
        .schedules
        .values()
        .map(|schedule| schedule.request.as_str());
    let rules = state
        .documents_of(DocumentKind::EventRule)
        .map(|(_, text)| text);
    let mut named = BTreeSet::from_iter(schedules.chain(rules).flat_map(TaskDefinitionId::all_in));

    named.extend(
        state
            .live_standalone_tasks()
            .map(|task| task.task_definition.clone()),
    );
    named
}

/// Goes round the retirable revisions, so that a pass costs the same in any cluster.
#[derive(Debug, Default)]
pub struct Retirement {
    next: Option<TaskDefinitionId>,
}

impl Retirement {
    pub fn decide(&mut self, state: &ClusterState, now: Timestamp) -> Option<Command> {
        let mut retirable =
            state
                .task_definitions
                .find_ids(RevisionKey::Retirable, self.next.take(), None);
        let users = Users::new(state);
        let due = retirable
            .by_ref()
            .take(CHECKED_AT_ONCE)
            .filter(|definition| users.is_due(definition));
        let due = Vec::from_iter(due.map(|definition| definition.id.clone()));

        self.next = retirable.next().map(|definition| definition.id.clone());
        (!due.is_empty()).then(|| ReleaseChange::RetireRevisions(due).at(now))
    }
}
