//! Linearizable reads: a quorum confirms the leader, then this server waits until it has applied the leader's read
//! index.
//!
//! Every transaction starts with a read, so concurrent reads share one round trip to the followers.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use openraft::error::{CheckIsLeaderError, Fatal, RaftError as OpenraftError};
use openraft::{BasicNode, Raft};
use roadstead_client::Backoff;
use roadstead_core::ClusterState;
use roadstead_proto::raft::ReadIndexRequest;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};
use tonic::Request;

use super::error::{Leader, leader_refusal};
use super::node::{DEADLINE, FIRST_PAUSE, MAX_PAUSE, Node};
use super::{MemberId, RaftError, TypeConfig};

/// Queue capacity. Further readers wait for space.
const QUEUE: usize = 1024;

type Confirmation = Result<u64, OpenraftError<MemberId, CheckIsLeaderError<MemberId, BasicNode>>>;

/// A handle to the task that confirms the leadership. The task exits when the handle is dropped.
#[derive(Debug)]
pub(super) struct Reader(mpsc::Sender<oneshot::Sender<Confirmation>>);

impl Reader {
    pub(super) fn start(raft: Raft<TypeConfig>) -> Self {
        Self::with(move || {
            let raft = raft.clone();
            Box::pin(async move {
                let (read, _) = raft.get_read_log_id().await?;
                Ok(read.map_or(0, |id| id.index))
            })
        })
    }

    fn with(confirm: impl Fn() -> BoxFuture<'static, Confirmation> + Send + 'static) -> Self {
        let (sender, mut readers) = mpsc::channel::<oneshot::Sender<Confirmation>>(QUEUE);
        roadstead_client::spawn(async move {
            // A read that arrives during a confirmation waits for the next one, because a write may have been acknowledged since.
            let mut batch = Vec::new();
            while readers.recv_many(&mut batch, QUEUE).await > 0 {
                let confirmation = confirm().await;
                for reader in batch.drain(..) {
                    // The reader may have been cancelled.
                    drop(reader.send(confirmation.clone()));
                }
            }
        });
        Self(sender)
    }

    async fn confirm(&self) -> Confirmation {
        let (reader, confirmation) = oneshot::channel();
        self.0.send(reader).await.map_err(|_| Fatal::Stopped)?;
        confirmation.await.map_err(|_| Fatal::Stopped)?
    }
}

impl Node {
    /// Returns a state that holds every write acknowledged before the call.
    pub(crate) fn read(&self) -> BoxFuture<'_, Result<Arc<ClusterState>, RaftError>> {
        Box::pin(async move {
            let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
            let index = timeout(DEADLINE, async {
                loop {
                    match self.read_index().await {
                        // Reads are always safe to retry.
                        Err(RaftError::NoLeader | RaftError::Leader(_)) => {
                            sleep(pauses.pause()).await;
                        }
                        index => return index,
                    }
                }
            });
            let index = index.await.map_err(|_| RaftError::NoQuorum(DEADLINE))??;
            self.wait_applied(index).await?;
            Ok(self.newest())
        })
    }

    async fn read_index(&self) -> Result<u64, RaftError> {
        match self.read_index_here().await? {
            Ok(index) => Ok(index),
            Err(leader) => {
                let mut request = Request::new(ReadIndexRequest {});
                request.set_timeout(DEADLINE);
                let answer = self.leader_client(&leader)?.read_index(request).await;
                Ok(answer
                    .map_err(|status| leader_refusal(&status))?
                    .into_inner()
                    .index)
            }
        }
    }

    /// Returns the index that a linearizable read must wait for, confirmed by a quorum.
    pub(crate) async fn read_index_here(&self) -> Result<Result<u64, Leader>, RaftError> {
        match self.reader.confirm().await {
            Ok(index) => Ok(Ok(index)),
            Err(OpenraftError::APIError(CheckIsLeaderError::ForwardToLeader(leader))) => {
                Ok(Err(Leader(leader)))
            }
            // openraft tries each member once, so let the caller retry.
            Err(OpenraftError::APIError(CheckIsLeaderError::QuorumNotEnough(_))) => {
                Err(RaftError::NoLeader)
            }
            Err(error) => Err(RaftError::Stopped(error.into())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;
    use futures_util::future::join;

    use super::*;

    #[tokio::test]
    async fn reads_that_arrive_during_a_confirmation_share_the_next_one() {
        let (begin, mut begun) = mpsc::unbounded_channel();
        let reader = Reader::with(move || {
            let (finish, finished) = oneshot::channel();
            begin.send(finish).unwrap();
            Box::pin(async { Ok(finished.await.unwrap()) })
        });

        let mut early = pin!(reader.confirm());
        assert!((&mut early).now_or_never().is_none());
        let first = begun.recv().await.unwrap();
        let mut late = pin!(join(reader.confirm(), reader.confirm()));
        assert!((&mut late).now_or_never().is_none());

        first.send(7).unwrap();
        begun.recv().await.unwrap().send(8).unwrap();
        let (second, third) = late.await;
        assert_eq!([early.await, second, third].map(Result::unwrap), [7, 8, 8]);
        assert!(begun.is_empty());
    }
}
