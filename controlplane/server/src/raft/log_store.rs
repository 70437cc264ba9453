//! Implements openraft's log storage. See docs/design/0003.
//!
//! Each change is one transaction with one fsync, run on a blocking thread so that other tasks do not wait for the
//! disk. Concurrent writes share a transaction because `proposer` batches them into one entry.

mod file;

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::{Arc, Weak};

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{
    Entry, LogId, LogState, OptionalSend, RaftLogReader, StorageError, StorageIOError, Vote,
};
use tokio::sync::watch;

use super::proposer::MAX_ENTRY_BYTES;
use super::{MemberId, TypeConfig, decode, encode};
use crate::blocking::blocking;
pub(crate) use file::LogError;
use file::{Change, Entries, LogFile};

const VOTE: &str = "vote";
const PURGED: &str = "purged";

/// The log. Clones share one file.
#[derive(Debug, Clone)]
pub(crate) struct LogStore {
    file: Arc<LogFile>,
    /// The last entry in the snapshot on disk. `None` if the log is opened without a state machine.
    snapshot_end: Option<watch::Receiver<Option<LogId<MemberId>>>>,
}

impl LogStore {
    /// Opens or creates the log in `directory`.
    pub(crate) fn open(directory: &Path) -> Result<Self, LogError> {
        Ok(Self::from_file(Arc::new(LogFile::open(directory)?)))
    }

    fn from_file(file: Arc<LogFile>) -> Self {
        Self {
            file,
            snapshot_end: None,
        }
    }

    /// Checks that the log continues the snapshot on disk, and makes every purge wait for a snapshot that covers it.
    pub(super) fn with_snapshot(
        mut self,
        snapshot_end: watch::Receiver<Option<LogId<MemberId>>>,
    ) -> Result<Self, LogError> {
        let end = *snapshot_end.borrow();
        self.check_continues(end)?;
        self.snapshot_end = Some(snapshot_end);
        Ok(self)
    }

    /// Fails if an entry after the snapshot was purged or is missing. A log that ends before the snapshot is valid.
    pub(super) fn check_continues(
        &self,
        snapshot_end: Option<LogId<MemberId>>,
    ) -> Result<(), LogError> {
        let first = snapshot_end.map_or(0, |id| id.index + 1);
        let purged: Option<LogId<MemberId>> = self.file.cell(PURGED)?;
        if let Some(purged) = purged.filter(|purged| purged.index >= first) {
            return Err(LogError::Gap {
                first,
                last: purged.index,
            });
        }
        match self.file.first_gap(first)? {
            Some(gap) => Err(LogError::Gap {
                first: gap.start,
                last: gap.end - 1,
            }),
            None => Ok(()),
        }
    }

    /// openraft hands a received snapshot to the state machine's task and purges at once, so a crash could lose both copies of
    /// the entries. That task never waits for the one that purges, so this cannot deadlock.
    async fn wait_for_snapshot(&mut self, index: u64) -> Result<(), LogError> {
        let Some(snapshot_end) = &mut self.snapshot_end else {
            return Ok(());
        };
        let covered = snapshot_end.wait_for(|end| end.is_some_and(|end| end.index >= index));
        covered
            .await
            .map(|_| ())
            .map_err(|_| LogError::SnapshotNotStored)
    }

    pub(super) fn entries(
        &self,
        range: impl RangeBounds<u64>,
    ) -> Result<Vec<Entry<TypeConfig>>, LogError> {
        decoded(
            &self
                .file
                .entries((range.start_bound(), range.end_bound()))?,
        )
    }

    /// Votes for a server in a term after `above` and after every term that this log has seen, and returns that term.
    pub(super) fn begin_term(&self, above: u64, id: MemberId) -> Result<u64, LogError> {
        let vote: Option<Vote<MemberId>> = self.file.cell(VOTE)?;
        let term = vote.map_or(0, |vote| vote.leader_id.term).max(above) + 1;
        let value = encode(&Vote::new(term, id))?;
        self.file.commit(&[Change::Set { cell: VOTE, value }])?;
        Ok(term)
    }

    /// Forgets that this server has won its term. openraft would resume that leadership without an election, also in a copy of the server.
    pub(super) fn resign(&self, id: MemberId) -> Result<(), LogError> {
        let vote: Option<Vote<MemberId>> = self.file.cell(VOTE)?;
        let Some(won) = vote.filter(|vote| vote.committed && vote.leader_id.node_id == id) else {
            return Ok(());
        };

        let value = encode(&Vote::new(won.leader_id.term, id))?;
        self.file.commit(&[Change::Set { cell: VOTE, value }])
    }

    /// Returns a weak handle to the end of the log, which does not keep the file open after raft stops.
    pub(super) fn end(&self) -> LogEnd {
        LogEnd(Arc::downgrade(&self.file))
    }

    fn state(&self) -> Result<LogState<TypeConfig>, LogError> {
        let purged: Option<LogId<MemberId>> = self.file.cell(PURGED)?;
        let last = self.file.last()?;
        let last = last
            .map(|bytes| decode::<Entry<TypeConfig>>(&bytes))
            .transpose()?;
        let last = last.map(|entry| entry.log_id);
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last.or(purged),
        })
    }

    /// Durably commits the changes in one transaction.
    async fn commit(&self, changes: Vec<Change>) -> Result<(), LogError> {
        let file = Arc::clone(&self.file);
        blocking(move || file.commit(&changes)).await
    }
}

fn decoded(entries: &Entries) -> Result<Vec<Entry<TypeConfig>>, LogError> {
    entries.values().map(|bytes| Ok(decode(bytes)?)).collect()
}

/// A weak handle for reading the last log id.
#[derive(Debug, Clone)]
pub(super) struct LogEnd(Weak<LogFile>);

impl LogEnd {
    /// Returns the id of the last entry. Fails if the log is unreadable or closed.
    pub(super) fn last_log_id(&self) -> Result<Option<LogId<MemberId>>, LogError> {
        let file = self.0.upgrade().ok_or(LogError::Closed)?;
        Ok(LogStore::from_file(file).state()?.last_log_id)
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry<TypeConfig>>, StorageError<MemberId>> {
        self.entries(range)
            .map_err(|error| StorageIOError::read_logs(&error).into())
    }

    /// Keeps batches small, because a member gets no heartbeats while entries are in flight. An oversized entry is sent
    /// alone.
    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry<TypeConfig>>, StorageError<MemberId>> {
        let first = self.file.first_entries(start..end, MAX_ENTRY_BYTES);
        first
            .and_then(|entries| decoded(&entries))
            .map_err(|error| StorageIOError::read_logs(&error).into())
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError<MemberId>> {
        self.state()
            .map_err(|error| StorageIOError::read_logs(&error).into())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<MemberId>) -> Result<(), StorageError<MemberId>> {
        let value = encode(vote).map_err(|error| StorageIOError::write_vote(&error))?;
        let written = self.commit(vec![Change::Set { cell: VOTE, value }]).await;
        written.map_err(|error| StorageIOError::write_vote(&error).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<MemberId>>, StorageError<MemberId>> {
        self.file
            .cell(VOTE)
            .map_err(|error| StorageIOError::read_vote(&error).into())
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<TypeConfig>,
    ) -> Result<(), StorageError<MemberId>>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let encoded: Result<Entries, LogError> = entries
            .into_iter()
            .map(|entry| Ok((entry.log_id.index, encode(&entry)?)))
            .collect();
        let encoded = encoded.map_err(|error| StorageIOError::write_logs(&error))?;
        let written = self.commit(vec![Change::Append(encoded)]).await;
        written.map_err(|error| StorageIOError::write_logs(&error))?;
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId<MemberId>) -> Result<(), StorageError<MemberId>> {
        let dropped = self
            .commit(vec![Change::Truncate { from: log_id.index }])
            .await;
        dropped.map_err(|error| StorageIOError::write_logs(&error).into())
    }

    async fn purge(&mut self, log_id: LogId<MemberId>) -> Result<(), StorageError<MemberId>> {
        let stored = self.wait_for_snapshot(log_id.index).await;
        stored.map_err(|error| StorageIOError::write_logs(&error))?;
        roadstead_client::faults::crash_point("log-before-purge");
        let value = encode(&log_id).map_err(|error| StorageIOError::write_logs(&error))?;
        let mark = Change::Set {
            cell: PURGED,
            value,
        };
        let dropped = self
            .commit(vec![
                mark,
                Change::Purge {
                    through: log_id.index,
                },
            ])
            .await;
        dropped.map_err(|error| StorageIOError::write_logs(&error).into())
    }
}
