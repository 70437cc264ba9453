//! A persistent map with a secondary index, which every write maintains. Only the rows are stored.
//!
//! A loop or handler that needs a few rows looks them up by an index key, so that its cost does not grow with the cluster.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::ops::{Bound, Deref, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use imbl::ordmap::DiffItem;
use imbl::shared_ptr::DefaultSharedPtr;
use imbl::{OrdMap, OrdSet, ordmap};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

static ROWS_READ: AtomicU64 = AtomicU64::new(0);

/// Returns how many rows this process has iterated over. Tests use it to find scans, and nothing may decide by it.
#[must_use]
pub fn rows_read() -> u64 {
    ROWS_READ.load(Relaxed)
}

pub(crate) fn count_rows(count: usize) {
    ROWS_READ.fetch_add(count as u64, Relaxed);
}

/// A row of a [`Table`].
pub trait Row: Clone {
    type Id: Ord + Clone;
    type Key: Ord + Clone;

    /// Returns the keys under which the row is found. They must depend on nothing but the row.
    fn index_keys(&self) -> Vec<Self::Key>;

    /// Returns what the row adds to each [`Table::total`].
    fn amounts(&self) -> Vec<(Self::Key, usize)> {
        Vec::new()
    }
}

/// The second half of an index entry. `First` and `Last` are only used as bounds.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Place<Id> {
    First,
    Row(Id),
    Last,
}

type Entry<R> = (<R as Row>::Key, Place<<R as Row>::Id>);

#[derive(Clone)]
pub struct Table<R: Row> {
    rows: OrdMap<R::Id, Arc<R>>,
    index: OrdSet<Entry<R>>,
    totals: Arc<BTreeMap<R::Key, usize>>,
    /// The row that `get_mut` has returned last. It is indexed again by [`Self::settle`].
    edited: Option<(R::Id, Footprint<R>)>,
}

/// What the index and the totals hold for one row.
#[derive(Clone)]
struct Footprint<R: Row> {
    keys: Vec<R::Key>,
    amounts: Vec<(R::Key, usize)>,
}

impl<R: Row> Footprint<R> {
    fn new(row: Option<&Arc<R>>) -> Self {
        Self {
            keys: row.map_or_else(Vec::new, |row| row.index_keys()),
            amounts: row.map_or_else(Vec::new, |row| row.amounts()),
        }
    }
}

impl<R: Row> Table<R> {
    pub fn insert(&mut self, id: R::Id, row: Arc<R>) -> Option<Arc<R>> {
        self.begin_edit(&id);
        let before = self.rows.insert(id, row);
        self.settle();
        before
    }

    pub fn remove(&mut self, id: &R::Id) -> Option<Arc<R>> {
        self.begin_edit(id);
        let before = self.rows.remove(id);
        self.settle();
        before
    }

    pub fn get_mut(&mut self, id: &R::Id) -> Option<&mut Arc<R>> {
        self.begin_edit(id);
        self.rows.get_mut(id)
    }

    fn begin_edit(&mut self, id: &R::Id) {
        if self.edited.as_ref().is_none_or(|(edited, _)| edited != id) {
            self.settle();
            self.edited = Some((id.clone(), Footprint::new(self.rows.get(id))));
        }
    }

    /// Brings the index up to date. Lookups are correct without this, but slower.
    pub(crate) fn settle(&mut self) {
        let Some((id, old)) = self.edited.take() else {
            return;
        };
        let new = Footprint::new(self.rows.get(&id));

        if old.keys != new.keys {
            for key in old.keys {
                self.index.remove(&(key, Place::Row(id.clone())));
            }
            for key in new.keys {
                self.index.insert((key, Place::Row(id.clone())));
            }
        }
        if old.amounts != new.amounts {
            let totals = Arc::make_mut(&mut self.totals);
            for (key, amount) in new.amounts {
                *totals.entry(key).or_default() += amount;
            }
            for (key, amount) in old.amounts {
                *totals.entry(key).or_default() -= amount;
            }
        }
    }

    /// Returns a copy with an up-to-date index, unless this table has one.
    fn settled(&self) -> Option<Self> {
        let mut copy = self.edited.as_ref().map(|_| self.clone())?;
        copy.settle();
        Some(copy)
    }

    /// Returns the rows that have this key, by ID.
    pub fn find(&self, key: R::Key) -> impl DoubleEndedIterator<Item = &Arc<R>> + use<'_, R> {
        self.between((key.clone(), Place::First), (key, Place::Last))
    }

    /// Returns the rows with a key from `first` to `last`, by key and then by ID. A row appears once for each such key.
    pub fn find_between(
        &self,
        first: R::Key,
        last: R::Key,
    ) -> impl DoubleEndedIterator<Item = &Arc<R>> + use<'_, R> {
        self.between((first, Place::First), (last, Place::Last))
    }

    /// Returns the rows that have this key, and an ID from `first` to `last`. `None` sets no bound.
    pub fn find_ids(
        &self,
        key: R::Key,
        first: Option<R::Id>,
        last: Option<R::Id>,
    ) -> impl DoubleEndedIterator<Item = &Arc<R>> + use<'_, R> {
        self.between(
            (key.clone(), first.map_or(Place::First, Place::Row)),
            (key, last.map_or(Place::Last, Place::Row)),
        )
    }

    #[must_use]
    pub fn has(&self, key: R::Key) -> bool {
        self.find(key).next().is_some()
    }

    fn between(
        &self,
        first: Entry<R>,
        last: Entry<R>,
    ) -> impl DoubleEndedIterator<Item = &Arc<R>> + use<'_, R> {
        let row = |(_, place): &Entry<R>| {
            count_rows(1);
            match place {
                Place::Row(id) => self.rows.get(id),
                Place::First | Place::Last => None,
            }
        };
        let (indexed, collected) = match self.settled() {
            _ if first > last => (None, Vec::new()),
            None => (Some(self.index.range(first..=last)), Vec::new()),
            Some(copy) => (
                None,
                copy.index.range(first..=last).filter_map(row).collect(),
            ),
        };
        let indexed = indexed.into_iter().flatten();
        indexed.filter_map(row).chain(collected)
    }

    /// Returns each key that a row has, in order, from `first` on.
    pub fn keys_from(&self, first: R::Key) -> impl Iterator<Item = R::Key> + use<R> {
        let index = self
            .settled()
            .map_or_else(|| self.index.clone(), |copy| copy.index);
        let mut position = (first, Place::First);
        std::iter::from_fn(move || {
            count_rows(1);
            let bounds = (Bound::Excluded(&position), Bound::Unbounded);
            let (key, _) = index.range::<_, Entry<R>>(bounds).next()?.clone();
            position = (key.clone(), Place::Last);
            Some(key)
        })
    }

    /// Returns the sum of the rows' [`Row::amounts`] for a key.
    #[must_use]
    pub fn total(&self, key: &R::Key) -> usize {
        let settled = self.settled();
        let totals = &settled.as_ref().unwrap_or(self).totals;
        totals.get(key).copied().unwrap_or(0)
    }

    /// Returns the earlier and the current version of each row that differs. The cost follows the number of differences.
    pub fn changes_since<'a>(
        &'a self,
        earlier: &'a Self,
    ) -> impl Iterator<Item = (Option<&'a Arc<R>>, Option<&'a Arc<R>>)>
    where
        R: PartialEq,
    {
        earlier.rows.diff(&self.rows).map(|item| match item {
            DiffItem::Add(_, new) => (None, Some(new)),
            DiffItem::Update { old, new } => (Some(old.1), Some(new.1)),
            DiffItem::Remove(_, old) => (Some(old), None),
        })
    }

    pub fn iter(&self) -> ordmap::Iter<'_, R::Id, Arc<R>, DefaultSharedPtr> {
        count_rows(self.rows.len());
        self.rows.iter()
    }

    pub fn keys(&self) -> ordmap::Keys<'_, R::Id, Arc<R>, DefaultSharedPtr> {
        count_rows(self.rows.len());
        self.rows.keys()
    }

    pub fn values(&self) -> ordmap::Values<'_, R::Id, Arc<R>, DefaultSharedPtr> {
        count_rows(self.rows.len());
        self.rows.values()
    }

    pub fn range<B: RangeBounds<R::Id>>(
        &self,
        ids: B,
    ) -> impl DoubleEndedIterator<Item = (&R::Id, &Arc<R>)> + use<'_, R, B> {
        self.rows.range(ids).inspect(|_| count_rows(1))
    }
}

impl<R: Row> Deref for Table<R> {
    type Target = OrdMap<R::Id, Arc<R>>;

    fn deref(&self) -> &Self::Target {
        &self.rows
    }
}

impl<'a, R: Row> IntoIterator for &'a Table<R> {
    type Item = (&'a R::Id, &'a Arc<R>);
    type IntoIter = ordmap::Iter<'a, R::Id, Arc<R>, DefaultSharedPtr>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<R: Row> FromIterator<(R::Id, Arc<R>)> for Table<R> {
    fn from_iter<T: IntoIterator<Item = (R::Id, Arc<R>)>>(rows: T) -> Self {
        let mut table = Self::default();
        for (id, row) in rows {
            table.insert(id, row);
        }
        table
    }
}

impl<R: Row> Default for Table<R> {
    fn default() -> Self {
        Self {
            rows: OrdMap::new(),
            index: OrdSet::new(),
            totals: Arc::default(),
            edited: None,
        }
    }
}

impl<R: Row + PartialEq> PartialEq for Table<R> {
    fn eq(&self, other: &Self) -> bool {
        self.rows == other.rows
    }
}

impl<R: Row<Id: Debug> + Debug> Debug for Table<R> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows.fmt(formatter)
    }
}

impl<R: Row<Id: Serialize> + Serialize> Serialize for Table<R> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.rows.serialize(serializer)
    }
}

impl<'de, R: Row<Id: Deserialize<'de>> + Deserialize<'de>> Deserialize<'de> for Table<R> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        OrdMap::<R::Id, Arc<R>>::deserialize(deserializer).map(Self::from_iter)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Debug, Clone, PartialEq)]
    struct Number(u8);

    impl Row for Number {
        type Id = u8;
        type Key = u8;

        fn index_keys(&self) -> Vec<u8> {
            vec![self.0 % 3, self.0 % 5]
        }

        fn amounts(&self) -> Vec<(u8, usize)> {
            vec![(self.0 % 2, self.0.into())]
        }
    }

    proptest! {
        #[test]
        fn lookups_agree_with_scans_after_every_write(writes in prop::collection::vec((0..4_u8, 0..6_u8, any::<u8>()), 0..40)) {
            let mut table = Table::default();
            for (kind, id, value) in writes {
                match kind {
                    0 => drop(table.remove(&id)),
                    1 => drop(table.insert(id, Arc::new(Number(value)))),
                    _ => table.get_mut(&id).into_iter().for_each(|row| *row = Arc::new(Number(value))),
                }

                let scan = |key| Vec::from_iter(table.values().filter(|row| row.index_keys().contains(&key)));
                for key in 0..5 {
                    prop_assert_eq!(Vec::from_iter(table.find(key)), scan(key));
                }
                prop_assert_eq!(Vec::from_iter(table.keys_from(1)), Vec::from_iter((1..5).filter(|key| !scan(*key).is_empty())));
                let odd = table.values().filter(|row| row.0 % 2 == 1);
                prop_assert_eq!(table.total(&1), odd.map(|row| usize::from(row.0)).sum::<usize>());
            }
        }
    }
}
