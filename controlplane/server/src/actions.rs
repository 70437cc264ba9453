//! This server's copy of the action log.
//!
//! Every server derives the same actions from the entries that it applies, so none has to be sent anywhere. A thread writes them to
//! disk. Raft never waits for it: when the disk is slow or fails, actions are lost here, and the other servers still have them.

mod author;
pub(crate) mod trail;

use std::collections::VecDeque;
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::Duration;

use roadstead_core::action::Action;
use roadstead_core::action::why::Query;
use roadstead_store::actions::{self as files, Writer};
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use tracing::warn;

pub(crate) use author::{author, by, spawn_for_author};

const RETENTION: Duration = Duration::from_secs(14 * 24 * 60 * 60);
const MAX_BYTES: u64 = 64 << 20;
/// Maximum number of raft entries whose actions are queued for writing.
const QUEUE: usize = 4096;
/// Readers wait this long for actions that are not written yet.
const FLUSH_DEADLINE: Duration = Duration::from_secs(1);
/// An action's position is its raft entry index times this, plus its index within the entry.
const POSITIONS_PER_ENTRY: u64 = 1_000_000;

/// A handle for recording and querying actions. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct ActionLog {
    directory: PathBuf,
    messages: mpsc::Sender<Message>,
    /// The latest position on disk at startup. Avoids duplicates when raft replays the entries since its snapshot.
    stored: u64,
}

#[derive(Debug)]
enum Message {
    Actions(Vec<Action>),
    /// Answered when all earlier messages are written.
    Flush(oneshot::Sender<()>),
}

/// The answer to a query.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ActionPage {
    /// Oldest first.
    pub(crate) actions: Vec<Action>,
    /// A client that follows the log resumes after this position.
    pub(crate) position: u64,
}

impl ActionLog {
    /// Starts the writer thread, which exits when the last clone is dropped.
    pub(crate) fn open(data_dir: &Path) -> Self {
        let directory = data_dir.join("actions");
        let mut stored = 0;
        let newest = files::read(&directory, |position, _| {
            stored = position;
            ControlFlow::Break(())
        });
        if let Err(error) = newest {
            warn!(directory = %directory.display(), %error, "cannot read the action log");
        }
        let (messages, queue) = mpsc::channel(QUEUE);
        let writer = Writer::new(directory.clone(), MAX_BYTES, RETENTION);
        let thread = std::thread::Builder::new().name("action-log".to_owned());
        if let Err(error) = thread.spawn(move || write(writer, queue)) {
            warn!(%error, "cannot start the writer of the action log");
        }
        Self {
            directory,
            messages,
            stored,
        }
    }

    /// Returns whether the raft entry at `index` may have actions that are not on disk.
    pub(crate) fn lacks(&self, index: u64) -> bool {
        index >= self.stored / POSITIONS_PER_ENTRY
    }

    /// Records all actions of the raft entry at `index`.
    pub(crate) fn record(&self, index: u64, mut actions: Vec<Action>) {
        for (action, position) in actions.iter_mut().zip(index * POSITIONS_PER_ENTRY..) {
            action.position = position;
        }
        actions.retain(|action| action.position > self.stored);
        if !actions.is_empty()
            && let Err(error) = self.messages.try_send(Message::Actions(actions))
        {
            warn!(index, %error, "the action log dropped the actions of an entry");
        }
    }

    /// Waits until the recorded actions have been written.
    pub(crate) async fn flush(&self) {
        let (done, written) = oneshot::channel();
        let flushed = async {
            self.messages.send(Message::Flush(done)).await.is_ok() && written.await.is_ok()
        };
        if timeout(FLUSH_DEADLINE, flushed).await != Ok(true) {
            warn!("the newest actions are not written yet");
        }
    }

    pub(crate) async fn find(&self, query: Query) -> io::Result<ActionPage> {
        self.flush().await;
        let directory = self.directory.clone();
        roadstead_client::spawn_blocking(move || find(&directory, &query)).await?
    }
}

fn write(mut writer: Writer, mut queue: mpsc::Receiver<Message>) {
    let mut is_failing = false;
    while let Some(message) = queue.blocking_recv() {
        match message {
            Message::Actions(actions) => {
                let line = |action: &Action| Ok((action.position, serde_json::to_string(action)?));
                let lines: io::Result<Vec<_>> = actions.iter().map(line).collect();
                let written = lines.and_then(|lines| writer.append_all(lines));
                if let (Err(error), false) = (&written, is_failing) {
                    warn!(%error, "cannot write the action log; actions are dropped until writes succeed again");
                }
                is_failing = written.is_err();
            }
            // The reader may have timed out.
            Message::Flush(done) => done.send(()).unwrap_or_default(),
        }
    }
}

fn find(directory: &Path, query: &Query) -> io::Result<ActionPage> {
    let after = query.after.unwrap_or(0);
    let (mut actions, mut newest) = (VecDeque::new(), after);
    files::read(directory, |position, line| {
        newest = newest.max(position);
        if position <= after || (query.after.is_none() && actions.len() == query.most) {
            return ControlFlow::Break(());
        }
        if line.contains(query.text()) {
            match serde_json::from_str::<Action>(line) {
                Ok(action) if query.matches(&action) => {
                    actions.push_front(action);
                    actions.truncate(query.most);
                }
                Ok(_) => {}
                Err(error) => {
                    warn!(position, %error, "skipped a damaged line in the action log");
                }
            }
        }
        ControlFlow::Continue(())
    })?;
    let end_of_page = actions.back().filter(|_| actions.len() == query.most);
    let position = end_of_page.map_or(newest, |last| last.position);
    Ok(ActionPage {
        actions: actions.into(),
        position,
    })
}

#[cfg(test)]
mod tests {
    use roadstead_core::id::ClusterName;

    use super::*;

    async fn page(log: &ActionLog, after: Option<u64>, most: usize) -> (Vec<u64>, u64) {
        let query = Query {
            after,
            ..Query::new(ClusterName::new("default"), most)
        };
        let found = log.find(query).await.unwrap();
        (
            found.actions.iter().map(|action| action.position).collect(),
            found.position,
        )
    }

    #[tokio::test]
    async fn an_entry_that_is_applied_again_is_completed_and_a_follower_misses_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let log = ActionLog::open(directory.path());
        log.record(1, vec![Action::default(); 2]);
        log.flush().await;
        let log = ActionLog::open(directory.path());
        assert!(log.lacks(1) && !log.lacks(0));
        log.record(1, vec![Action::default(); 3]);
        let [first, second, third] = [1_000_000, 1_000_001, 1_000_002];
        assert_eq!(page(&log, None, 9).await.0, [first, second, third]);
        assert_eq!(page(&log, None, 1).await, (vec![third], third));
        assert_eq!(page(&log, Some(0), 2).await, (vec![first, second], second));
        assert_eq!(page(&log, Some(second), 2).await, (vec![third], third));
    }
}
