//! Finds the documents that are due, and parses each only when it changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use super::{Document, DocumentId};
use crate::{ClusterState, Timestamp};

/// When the documents of one kind are due. A loop keeps it between passes.
#[derive(Debug, Default)]
pub struct DueTimes {
    seen: OrdMap<DocumentId, Arc<str>>,
    by_name: BTreeMap<String, Timestamp>,
    by_time: BTreeSet<(Timestamp, String)>,
}

impl DueTimes {
    /// Returns the names of the readable documents whose time has come. Start afresh when `due_at` would give other results.
    pub fn due<T: Document>(
        &mut self,
        state: &ClusterState,
        now: Timestamp,
        due_at: impl Fn(T) -> Option<Timestamp>,
    ) -> Vec<String> {
        let seen = std::mem::replace(&mut self.seen, state.documents.clone());
        for item in seen.diff(&state.documents) {
            let (id, text) = match item {
                DiffItem::Add(id, text)
                | DiffItem::Update {
                    new: (id, text), ..
                } => (id, Some(text)),
                DiffItem::Remove(id, _) => (id, None),
            };
            if id.kind == T::KIND {
                let document = text.and_then(|text| serde_json::from_str(text).ok());
                self.set(&id.name, document.and_then(&due_at));
            }
        }

        let due = self.by_time.iter().take_while(|(at, _)| *at <= now);
        due.map(|(_, name)| name.clone()).collect()
    }

    fn set(&mut self, name: &str, at: Option<Timestamp>) {
        if let Some(earlier) = self.by_name.remove(name) {
            self.by_time.remove(&(earlier, name.to_owned()));
        }
        if let Some(at) = at {
            self.by_name.insert(name.to_owned(), at);
            self.by_time.insert((at, name.to_owned()));
        }
    }
}
