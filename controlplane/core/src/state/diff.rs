//! Compares two versions of a map. The parts that they share are skipped, so the time depends on the number of changes.

use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// Returns the entries that were added, changed or removed, each with its latest value.
pub(crate) fn entries<'a, K: Ord, V: PartialEq>(
    before: &'a OrdMap<K, V>,
    after: &'a OrdMap<K, V>,
) -> impl Iterator<Item = (&'a K, &'a V)> {
    before.diff(after).map(|item| match item {
        DiffItem::Add(key, value) | DiffItem::Remove(key, value) => (key, value),
        DiffItem::Update { new, .. } => new,
    })
}

/// Returns the values that were added or changed, as `(old, new)`.
pub(crate) fn updates<'a, K: Ord, V: PartialEq>(
    before: &'a OrdMap<K, Arc<V>>,
    after: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = (Option<&'a V>, &'a V)> {
    before.diff(after).filter_map(|item| match item {
        DiffItem::Add(_, new) => Some((None, &**new)),
        DiffItem::Update { old, new } => Some((Some(&**old.1), &**new.1)),
        DiffItem::Remove(..) => None,
    })
}
