//! Joins the parts of a network view that are sent separately.

use std::collections::BTreeMap;

use crate::agent::{NetworkView, Records};

impl NetworkView {
    /// Adds records to `names`.
    pub fn add_names(&mut self, records: BTreeMap<String, Records>) {
        let Some(names) = &mut self.names else { return };
        for (name, more) in records {
            let known = names.records.entry(name).or_default();
            known.addresses.extend(more.addresses);
            known.services.extend(more.services);
        }
    }
}
