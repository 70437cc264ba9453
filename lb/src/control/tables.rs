//! Takes in routing tables and changes to them, and publishes them to the workers and the disk.

use std::collections::BTreeSet;
use std::sync::Arc;

use roadstead_client::with_causes;
use roadstead_proto::lb::Table;
use tracing::{info, warn};

use super::{ApplyError, Control};
use crate::registry::Update;
use crate::table::disk::AppliedTable;
use crate::table::received::ReceivedTable;
use crate::table::{Draft, RoutingTable};

impl Control {
    pub(super) async fn receive(&mut self, table: Table) {
        if table.base_revision == 0 {
            return self.receive_whole(table).await;
        }

        // Changes continue the last table that was sent, even if that one was refused.
        let is_in_force = self.refused.is_none();
        let base = self.refused.take().or_else(|| self.table.clone());
        let Some(mut received) = base.filter(|base| base.is_base_of(&table)) else {
            return warn!(
                revision = table.revision,
                "ignored changes to an unknown routing table"
            );
        };
        let draft = Draft::read(&table, &mut self.keyring).ok();
        let draft = draft.filter(|draft| is_in_force && self.shared.table.load().can_add(draft));
        let (revision, is_withdrawn) = (table.revision, table.is_withdrawn);
        received.add(table);

        if let Some(draft) = draft {
            self.shared.set_withdrawn(is_withdrawn);
            let applied = self.apply_changes(received, draft).await;
            self.note_outcome(revision, applied);
        } else {
            self.receive_whole(received.into_whole()).await;
        }
    }

    async fn receive_whole(&mut self, table: Table) {
        self.refused = None;
        if let Some(current) = &self.table
            && current.whole.control_plane_id == table.control_plane_id
        {
            if table.revision < current.revision() {
                let (received, current) = (table.revision, current.revision());
                self.refused = Some(ReceivedTable::new(table));
                return warn!(received, current, "an older routing table is refused");
            }
            // After an upgrade, the same revision may have more content, because the old process dropped unknown
            // fields.
            if table.revision == current.revision() && table == current.clone().into_whole() {
                return;
            }
        }

        let revision = table.revision;
        let applied = self.apply(table).await;
        self.note_outcome(revision, applied);
    }

    fn note_outcome(&self, revision: u64, applied: Result<(), ApplyError>) {
        self.shared.trouble.lock().refused = match &applied {
            Err(ApplyError::Table(error)) => Some(format!(
                "routing table {revision} cannot be applied: {}",
                with_causes(error)
            )),
            Ok(()) | Err(ApplyError::Worker(_)) => None,
        };
        match applied {
            Ok(()) => info!(revision, "routing table in force"),
            Err(error) => warn!(
                revision,
                error = &error as &dyn std::error::Error,
                "routing table not in force"
            ),
        }
    }

    /// Applies a whole routing table.
    ///
    /// # Errors
    /// An invalid table changes nothing. If a listener fails to open, the rest of the table is applied and `catch_up`
    /// retries the listener.
    pub(crate) async fn apply(&mut self, table: Table) -> Result<(), ApplyError> {
        let received = ReceivedTable::new(table);
        self.refused = Some(received.clone());
        let draft = Draft::read(&received.whole, &mut self.keyring)?;
        if self.shared.config.dns.is_some() {
            let zones = self.shared.zones.load().next(&received.whole)?;
            self.shared.zones.store(Arc::new(zones));
        }
        self.refused = None;

        self.shared.set_withdrawn(received.whole.is_withdrawn);
        let update = self.registry.update(draft, self.next_number());
        // No requests wait for a new group yet, so those of the old table are enough.
        for group in &self.publish(update, received).groups {
            group.room.call_all();
        }
        self.changes_until_complete_report = 0;
        Ok(self.enforce().await?)
    }

    async fn apply_changes(
        &mut self,
        received: ReceivedTable,
        draft: Draft,
    ) -> Result<(), ApplyError> {
        let changed = BTreeSet::from_iter(draft.groups.iter().map(|group| group.arn.clone()));
        let table = RoutingTable::clone(&self.shared.table.load_full());
        let update = self.registry.update_part(table, draft, self.next_number());
        self.publish(update, received);
        self.registry.call_waiters(&changed);
        self.changes_until_complete_report = self.changes_until_complete_report.saturating_sub(1);
        Ok(self.enforce().await?)
    }

    fn next_number(&self) -> u64 {
        self.disk.newest.borrow().number + 1
    }

    /// Returns the table that it has replaced.
    fn publish(&mut self, update: Update, received: ReceivedTable) -> Arc<RoutingTable> {
        let before = self.shared.table.swap(Arc::new(update.table));
        for target in update.leaving {
            target.drain();
        }
        self.save(received);
        before
    }

    /// The next process may have version 0.5.0, which ignores the listeners among the saved changes.
    pub(super) fn save_for_successor(&mut self) {
        if let Some(table) = self
            .table
            .clone()
            .filter(ReceivedTable::has_changed_listeners)
        {
            self.save(ReceivedTable::new(table.into_whole()));
        }
    }

    fn save(&mut self, table: ReceivedTable) {
        self.table = Some(table.clone());
        let number = self.next_number();
        self.disk
            .newest
            .send_replace(AppliedTable { number, table });
    }
}
