//! The state that exists only while this server leads. `forward` passes calls on to the leader when it does not.

pub(crate) mod forward;

use std::sync::Arc;

use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use crate::network;
use crate::presence::Presence;
use crate::raft::Node;
use crate::raft::log::{Leadership, Log};

/// One term of this server as the leader.
#[derive(Debug)]
pub(crate) struct LeaderTerm {
    pub(crate) presence: Presence,
    pub(crate) network: network::Sessions,
    /// The latest report of each running volume job.
    pub(crate) volume_jobs: parking_lot::Mutex<
        std::collections::BTreeMap<u64, roadstead_proto::agent::VolumeJobReport>,
    >,
    /// Cancelled when leadership moves, so that sessions close and reconnect to the new leader.
    pub(crate) ended: CancellationToken,
}

/// Provides the current leader term to sessions and views that only the leader can serve.
#[derive(Debug)]
pub(crate) struct LeaderTerms<L = Node> {
    log: Arc<L>,
    current: watch::Receiver<Option<Arc<LeaderTerm>>>,
}

impl<L> Clone for LeaderTerms<L> {
    fn clone(&self) -> Self {
        Self {
            log: Arc::clone(&self.log),
            current: self.current.clone(),
        }
    }
}

impl<L: Log> LeaderTerms<L> {
    pub(crate) fn new(log: &Arc<L>, current: watch::Receiver<Option<Arc<LeaderTerm>>>) -> Self {
        let log = Arc::clone(log);
        Self { log, current }
    }

    /// Returns this server's leader term, or a status that redirects the caller to the leader.
    pub(crate) fn current(&self) -> Result<Arc<LeaderTerm>, Status> {
        self.current
            .borrow()
            .clone()
            .ok_or_else(|| self.not_leader())
    }

    #[cfg(test)]
    pub(crate) async fn until_leading(&self) {
        self.current
            .clone()
            .wait_for(Option::is_some)
            .await
            .unwrap();
    }

    pub(crate) fn not_leader(&self) -> Status {
        match self.log.leadership() {
            Leadership::Elsewhere(leader) => roadstead_client::not_leader(leader.as_ref()),
            Leadership::Here { .. } if self.log.newest().is_being_restored() => {
                Status::unavailable(
                    "a restore is not finished yet; `ctl status` says what it waits for",
                )
            }
            Leadership::Here { .. } => {
                Status::unavailable("this server has just become the leader; try again")
            }
        }
    }
}
