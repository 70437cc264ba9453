//! A routing table as the control plane has sent it: a whole one, and what has changed since.

use std::collections::BTreeMap;
use std::sync::Arc;

use roadstead_proto::lb::Table;

/// Once more than this share of the groups and listeners has changed, the table is saved whole again.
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

    pub(crate) fn has_changed_listeners(&self) -> bool {
        let changes = self.changes.as_ref();
        changes.is_some_and(|changes| !changes.listeners.is_empty())
    }

    /// Adds changes of which this table [is the base](Self::is_base_of).
    pub(crate) fn add(&mut self, changes: Table) {
        match &mut self.changes {
            Some(earlier) => merge(Arc::make_mut(earlier), changes),
            None => self.changes = Some(Arc::new(changes)),
        }

        let changed = self.changes.as_deref().map_or(0, size);
        if changed * CHANGED_SHARE > size(&self.whole) {
            self.compact();
        }
    }

    /// Moves the changes into the whole table.
    fn compact(&mut self) {
        if let Some(changes) = self.changes.take() {
            merge(
                Arc::make_mut(&mut self.whole),
                Arc::unwrap_or_clone(changes),
            );
        }
    }

    pub(crate) fn into_whole(mut self) -> Table {
        self.compact();
        Arc::unwrap_or_clone(self.whole)
    }
}

fn size(table: &Table) -> usize {
    table.target_groups.len() + table.listeners.len()
}

fn merge(table: &mut Table, changes: Table) {
    table.revision = changes.revision;
    table.is_withdrawn = changes.is_withdrawn;
    table.ip_sets.extend(changes.ip_sets);
    put(&mut table.target_groups, changes.target_groups, |group| {
        group.target_group_arn.clone()
    });
    put(
        &mut table.certificates,
        changes.certificates,
        |certificate| certificate.certificate_arn.clone(),
    );
    // A TCP_UDP listener has two entries.
    put(&mut table.listeners, changes.listeners, |listener| {
        (listener.listener_arn.clone(), listener.protocol == "UDP")
    });
}

/// Replaces the entries that have the key of a changed one, and appends the other changed ones in their order.
fn put<T, K: Ord>(entries: &mut Vec<T>, changed: Vec<T>, key: impl Fn(&T) -> K) {
    let positions: BTreeMap<K, usize> = entries.iter().map(&key).zip(0..).collect();
    for entry in changed {
        match positions.get(&key(&entry)) {
            Some(position) => entries[*position] = entry,
            None => entries.push(entry),
        }
    }
}
