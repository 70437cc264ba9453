//! Gathers writes: what has come in while one proposal was on its way becomes the next.
//!
//! Sixty-four writers share an entry of the log, and so its fsync and its round to the followers. What is large goes in several:
//! a follower has little time for each message.

use openraft::error::{ClientWriteError, RaftError as OpenraftError};
use openraft::{BasicNode, Raft};
use roadstead_core::{Command, Rejection};
use tokio::sync::{mpsc, oneshot};

use super::error::Leader;
use super::{MemberId, Proposal, RaftError, TypeConfig, size};
use crate::clock;

/// Writers that may wait; one more waits to be let in.
const QUEUE: usize = 1024;
/// The most writers whose commands become one entry.
const TOGETHER: usize = 256;

/// A written proposal: where it stands in the log, and what became of each command.
pub(super) type Written = (u64, Vec<Result<(), Rejection>>);
/// The inner error names the leader when it is another server: then nothing was proposed.
pub(super) type Answer = Result<Result<Written, Leader>, RaftError>;

/// What is gathered into one entry, unless a single write is larger.
pub(super) const ENTRY: usize = 256 << 10;

struct Write {
    commands: Vec<Command>,
    size: usize,
    author: Option<String>,
    answer: oneshot::Sender<Answer>,
}

/// The way to the task that proposes. The task ends with the last of them.
#[derive(Debug, Clone)]
pub(super) struct Proposer(mpsc::Sender<Write>);

impl Proposer {
    /// Starts the task.
    pub(super) fn start(raft: Raft<TypeConfig>) -> Self {
        let (sender, mut writes) = mpsc::channel(QUEUE);
        roadstead_client::spawn(async move {
            let mut together = Vec::new();
            while writes.recv_many(&mut together, TOGETHER).await > 0 {
                for entry in entries(std::mem::take(&mut together), |write: &Write| write.size) {
                    propose(&raft, entry).await;
                }
            }
        });
        Self(sender)
    }

    /// Writes as the leader. Dropping the call does not undo the write.
    pub(super) async fn propose(&self, commands: Vec<Command>, author: Option<String>) -> Answer {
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

/// Parts commands that need not be written together, so that no entry is larger than it has to be.
pub(crate) fn in_entries(commands: &[Command]) -> Vec<Vec<Command>> {
    entries(commands.to_vec(), size)
}

/// Parts writes, in their order, into entries of at most [`ENTRY`].
fn entries<T>(writes: Vec<T>, size: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut entries: Vec<Vec<T>> = Vec::new();
    let mut room = 0;
    for write in writes {
        let needed = size(&write);
        match entries.last_mut().filter(|_| needed <= room) {
            Some(entry) => entry.push(write),
            None => {
                entries.push(vec![write]);
                room = ENTRY;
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
                // A writer that has given up needs no answer.
                drop(answer.send(refusal(&error)));
            }
            return;
        }
    };
    for (count, answer) in writers {
        drop(answer.send(Ok(Ok((index, results.by_ref().take(count).collect())))));
    }
}

fn refusal(error: &OpenraftError<MemberId, ClientWriteError<MemberId, BasicNode>>) -> Answer {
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
    fn what_is_large_goes_in_several_entries_in_order() {
        let sizes = [1, ENTRY - 1, 1, 2 * ENTRY, 5, 5];
        let parted = entries(sizes.to_vec(), |size| *size);
        let expected = [vec![1, ENTRY - 1], vec![1], vec![2 * ENTRY], vec![5, 5]];
        assert_eq!(parted, expected);
    }
}
