//! A routing table as the control plane has sent it: a whole one, and the target groups that have changed since.

use std::collections::BTreeMap;
use std::sync::Arc;

use roadstead_proto::lb::Table;

/// Once more than this share of the groups has changed, the table is saved whole again.
const CHANGED_SHARE: usize = 8;

#[derive(Debug, Clone, Default)]
pub(crate) struct ReceivedTable {
    pub(crate) whole: Arc<Table>,
    /// Its `base_revision` is the revision of `whole`.
    pub(crate) changes: Option<Arc<Table>>,
}

impl ReceivedTable {
    pub(crate) fn new(whole: Table) -> Self {
        Self {
            whole: Arc::new(whole),
            changes: None,
        }
    }

    pub(crate) fn revision(&self) -> u64 {
        self.changes.as_ref().unwrap_or(&self.whole).revision
    }

    /// Returns whether `changes` continue this table.
    pub(crate) fn is_base_of(&self, changes: &Table) -> bool {
        changes.base_revision == self.revision()
            && changes.control_plane_id == self.whole.control_plane_id
    }

    pub(crate) fn add(&mut self, mut changes: Table) {
        let is_replaced = |arn: &String| {
            changes
                .target_groups
                .iter()
                .any(|group| group.target_group_arn == *arn)
        };
        let earlier = self
            .changes
            .iter()
            .flat_map(|earlier| &earlier.target_groups);
        let kept = Vec::from_iter(
            earlier
                .filter(|group| !is_replaced(&group.target_group_arn))
                .cloned(),
        );
        changes.target_groups.extend(kept);
        changes.base_revision = self.whole.revision;

        let is_large = changes.target_groups.len() * CHANGED_SHARE > self.whole.target_groups.len();
        self.changes = Some(Arc::new(changes));
        if is_large {
            self.compact();
        }
    }

    /// Moves the changes into the whole table.
    fn compact(&mut self) {
        let Some(changes) = self.changes.take() else {
            return;
        };
        let table = Arc::make_mut(&mut self.whole);
        (table.revision, table.is_withdrawn) = (changes.revision, changes.is_withdrawn);

        let changed = changes.target_groups.iter();
        let changed = BTreeMap::from_iter(changed.map(|group| (&group.target_group_arn, group)));
        for group in &mut table.target_groups {
            if let Some(new) = changed.get(&group.target_group_arn) {
                group.clone_from(new);
            }
        }
    }

    pub(crate) fn into_whole(mut self) -> Table {
        self.compact();
        Arc::unwrap_or_clone(self.whole)
    }
}
