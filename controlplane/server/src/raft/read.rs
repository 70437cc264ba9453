//! Linearizable reads: a quorum confirms the leader, then this server waits until it has applied the leader's read
//! index.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use openraft::error::{CheckIsLeaderError, RaftError as OpenraftError};
use roadstead_client::Backoff;
use roadstead_core::ClusterState;
use roadstead_proto::raft::ReadIndexRequest;
use tokio::time::{sleep, timeout};
use tonic::Request;

use super::RaftError;
use super::error::{Leader, leader_refusal};
use super::node::{DEADLINE, FIRST_PAUSE, MAX_PAUSE, Node};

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
        match self.raft.get_read_log_id().await {
            Ok((read, _)) => Ok(Ok(read.map_or(0, |id| id.index))),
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
