//! Batches writes: those that arrive while a proposal is in flight form the next proposal.
//!
//! Concurrent writers share one log entry, and therefore one fsync and one round trip to the followers. Large batches
//! are split, because each message to a follower has a short timeout.

use openraft::error::{ClientWriteError, RaftError as OpenraftError};
use openraft::{BasicNode, Raft};
use roadstead_core::{Command, Rejection};
use tokio::sync::{mpsc, oneshot};

use super::error::Leader;
use super::{MemberId, Proposal, RaftError, TypeConfig, size};
use crate::clock;

/// Queue capacity. Further writers wait for space.
const QUEUE: usize = 1024;
/// Maximum number of writes per entry.
const MAX_WRITES_PER_ENTRY: usize = 256;

/// A committed proposal's log index and the result of each command.
pub(super) type CommittedProposal = (u64, Vec<Result<(), Rejection>>);
/// On a follower, nothing is proposed and the inner error identifies the leader.
pub(super) type ProposeResult = Result<Result<CommittedProposal, Leader>, RaftError>;

/// Maximum entry size in bytes, unless a single write is larger.
pub(super) const MAX_ENTRY_BYTES: usize = 256 << 10;

struct Write {
    commands: Vec<Command>,
    size: usize,
    author: Option<String>,
    answer: oneshot::Sender<ProposeResult>,
}

/// A handle to the proposer task, which exits when the last handle is dropped.
#[derive(Debug, Clone)]
pub(super) struct Proposer(mpsc::Sender<Write>);

impl Proposer {
    pub(super) fn start(raft: Raft<TypeConfig>) -> Self {
        let (sender, mut writes) = mpsc::channel(QUEUE);
        roadstead_client::spawn(async move {
            let mut together = Vec::new();
            while writes.recv_many(&mut together, MAX_WRITES_PER_ENTRY).await > 0 {
                for entry in entries(std::mem::take(&mut together), |write: &Write| write.size) {
                    propose(&raft, entry).await;
                }
            }
        });
        Self(sender)
    }

    /// Writes as the leader. Dropping the call does not undo the write.
    pub(super) async fn propose(
        &self,
        commands: Vec<Command>,
        author: Option<String>,
    ) -> ProposeResult {
        let (answer, answered) = oneshot::channel();
        let stopped = || RaftError::Stopped("the proposer has ended".into());
        let size = size(&commands);
        self.0
            .send(Write {
                commands,
                size,
                author,
                answer,
            })
            .await
            .map_err(|_| stopped())?;
        answered.await.map_err(|_| stopped())?
    }
}

/// Splits independent commands into entries of limited size.
pub(crate) fn split_into_entries(commands: &[Command]) -> Vec<Vec<Command>> {
    entries(commands.to_vec(), size)
}

/// Splits writes, in order, into entries of at most [`MAX_ENTRY_BYTES`] bytes.
fn entries<T>(writes: Vec<T>, size: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut entries: Vec<Vec<T>> = Vec::new();
    let mut room = 0;
    for write in writes {
        let needed = size(&write);
        match entries.last_mut().filter(|_| needed <= room) {
            Some(entry) => entry.push(write),
            None => {
                entries.push(vec![write]);
                room = MAX_ENTRY_BYTES;
            }
        }
        room = room.saturating_sub(needed);
    }
    entries
}

async fn propose(raft: &Raft<TypeConfig>, writes: Vec<Write>) {
    let (mut commands, mut writers) = (Vec::new(), Vec::new());
    let mut authors = Vec::new();
    for write in writes {
        let own = commands.len()..commands.len() + write.commands.len();
        authors.extend(write.author.map(|author| (own, author)));
        writers.push((write.commands.len(), write.answer));
        commands.extend(write.commands);
    }
    let proposal = Proposal {
        commands,
        at: Some(clock::now()),
        authors,
    };
    let outcome = raft.client_write(proposal).await;
    let (index, mut results) = match outcome {
        Ok(response) => (response.log_id.index, response.data.results.into_iter()),
        Err(error) => {
            for (_, answer) in writers {
                // The writer may have been cancelled.
                drop(answer.send(refusal(&error)));
            }
            return;
        }
    };
    for (count, answer) in writers {
        drop(answer.send(Ok(Ok((index, results.by_ref().take(count).collect())))));
    }
}

fn refusal(
    error: &OpenraftError<MemberId, ClientWriteError<MemberId, BasicNode>>,
) -> ProposeResult {
    match error {
        OpenraftError::APIError(ClientWriteError::ForwardToLeader(leader)) => {
            Ok(Err(Leader(leader.clone())))
        }
        OpenraftError::APIError(ClientWriteError::ChangeMembershipError(_))
        | OpenraftError::Fatal(_) => Err(RaftError::Stopped(error.to_string().into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_batch_is_split_into_ordered_entries() {
        let sizes = [1, MAX_ENTRY_BYTES - 1, 1, 2 * MAX_ENTRY_BYTES, 5, 5];
        let parted = entries(sizes.to_vec(), |size| *size);
        let expected = [
            vec![1, MAX_ENTRY_BYTES - 1],
            vec![1],
            vec![2 * MAX_ENTRY_BYTES],
            vec![5, 5],
        ];
        assert_eq!(parted, expected);
    }
}
