//! The log's file: a table of entries and a few cells, in redb.
//!
//! Every commit is one transaction with one fsync. redb undoes a torn tail by itself. It verifies
//! the checksum of every page when it opens the file.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use redb::{
    Database, DatabaseError, KeyRange, ReadableDatabase, ReadableTable, StorageError,
    TableDefinition,
};
use roadstead_core::msgpack::{self, decode};
use serde::de::DeserializeOwned;

const ENTRIES: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("entries");
const CELLS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("cells");
/// The log is read once at start and appended to from then on: a small cache is enough.
const CACHE_BYTES: usize = 2 << 20;
/// Recovery advice for an unusable log.
const NEXT_STEP: &str = "if the other servers have a majority, remove this one with `ctl server delete` and join it again with an \
    empty data directory; otherwise run `ctl server recover` on another server, or restore a backup";

/// Why the log cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    #[error("cannot access the log file")]
    File(#[from] redb::Error),
    #[error("a log entry cannot be read: the file is damaged or of a newer version")]
    Decode(#[from] msgpack::DecodeError),
    #[error(
        "log entries {first} to {last} are in neither the snapshot nor the log; {}",
        NEXT_STEP
    )]
    Gap { first: u64, last: u64 },
    #[error("log.redb is damaged ({detail}); {}", NEXT_STEP)]
    Damaged { detail: String },
    #[error(
        "the log was not purged because the snapshot could not be stored; the previous error has the cause"
    )]
    SnapshotNotStored,
    #[error("the log is closed")]
    Closed,
    #[error("a log entry cannot be written")]
    Encode(#[from] msgpack::EncodeError),
}

macro_rules! from_redb {
    ($($error:ty),+) => {$(
        impl From<$error> for LogError {
            fn from(error: $error) -> Self {
                Self::File(error.into())
            }
        }
    )+};
}

from_redb!(
    DatabaseError,
    redb::TransactionError,
    redb::TableError,
    StorageError,
    redb::CommitError
);

/// Encoded entries by their index.
pub(super) type Entries = BTreeMap<u64, Vec<u8>>;

/// One change of the file; several become one transaction.
#[derive(Debug)]
pub(super) enum Change {
    Append(Entries),
    /// Drops this entry and all later ones.
    Truncate {
        from: u64,
    },
    /// Drops this entry and all earlier ones.
    Purge {
        through: u64,
    },
    Set {
        cell: &'static str,
        value: Vec<u8>,
    },
}

#[derive(Debug)]
pub(super) struct LogFile(Database);

impl LogFile {
    /// Opens or creates the log in `directory`.
    pub(super) fn open(directory: &Path) -> Result<Self, LogError> {
        let path = directory.join("log.redb");
        let database = Database::builder()
            .set_cache_size(CACHE_BYTES)
            .set_check_integrity_on_open(true)
            .create(path)
            .map_err(|error| match error {
                DatabaseError::Storage(StorageError::Corrupted(detail)) => {
                    LogError::Damaged { detail }
                }
                other => LogError::from(other),
            })?;
        let write = database.begin_write()?;
        write.open_table(ENTRIES)?;
        write.open_table(CELLS)?;
        write.commit()?;
        Ok(Self(database))
    }

    pub(super) fn cell<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, LogError> {
        let cells = self.0.begin_read()?.open_table(CELLS)?;
        let Some(bytes) = cells.get(name)? else {
            return Ok(None);
        };
        Ok(Some(decode(bytes.value())?))
    }

    /// Returns the first range of indexes, from `start` on, that is missing before a later entry.
    pub(super) fn first_gap(&self, start: u64) -> Result<Option<Range<u64>>, LogError> {
        let entries = self.0.begin_read()?.open_table(ENTRIES)?;
        for (expected, row) in (start..).zip(entries.range(start..)?) {
            let (index, _) = row?;
            if index.value() != expected {
                return Ok(Some(expected..index.value()));
            }
        }
        Ok(None)
    }

    pub(super) fn last(&self) -> Result<Option<Vec<u8>>, LogError> {
        let entries = self.0.begin_read()?.open_table(ENTRIES)?;
        let last = entries.last()?;
        Ok(last.map(|(_, bytes)| bytes.value().to_vec()))
    }

    pub(super) fn entries(&self, range: impl KeyRange<u64>) -> Result<Entries, LogError> {
        let entries = self.0.begin_read()?.open_table(ENTRIES)?;
        let read = |row: Result<(redb::AccessGuard<'_, u64>, redb::AccessGuard<'_, &[u8]>), _>| {
            let (index, bytes) = row?;
            Ok((index.value(), bytes.value().to_vec()))
        };
        entries.range(range)?.map(read).collect()
    }

    /// Returns as many entries from the start of a range as fit in `bytes`. The first is included regardless of its
    /// size.
    pub(super) fn first_entries(
        &self,
        range: impl KeyRange<u64>,
        bytes: usize,
    ) -> Result<Entries, LogError> {
        let entries = self.0.begin_read()?.open_table(ENTRIES)?;
        let (mut first, mut size) = (Entries::new(), 0);
        for row in entries.range(range)? {
            let (index, entry) = row?;
            size += entry.value().len();
            if size > bytes && !first.is_empty() {
                break;
            }
            first.insert(index.value(), entry.value().to_vec());
        }
        Ok(first)
    }

    /// Commits the changes in order, atomically and durably.
    pub(super) fn commit(&self, changes: &[Change]) -> Result<(), LogError> {
        let write = self.0.begin_write()?;
        {
            let mut entries = write.open_table(ENTRIES)?;
            let mut cells = write.open_table(CELLS)?;
            for change in changes {
                match change {
                    Change::Append(new) => {
                        for (index, bytes) in new {
                            entries.insert(index, bytes.as_slice())?;
                        }
                    }
                    Change::Truncate { from } => entries.retain_in(*from.., |_, _| false)?,
                    Change::Purge { through } => entries.retain_in(..=*through, |_, _| false)?,
                    Change::Set { cell, value } => {
                        cells.insert(cell, value.as_slice())?;
                    }
                }
            }
        }
        Ok(write.commit()?)
    }
}
