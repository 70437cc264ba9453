//! The state that exists only while this server leads. `forward` passes calls on to the leader when it does not.

pub(crate) mod forward;

use std::collections::{BTreeMap, BTreeSet};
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
    pub(crate) volume_jobs:
        parking_lot::Mutex<BTreeMap<u64, roadstead_proto::agent::VolumeJobReport>>,
    /// By job: its subjects that are stuck or failing.
    pub(crate) job_problems: parking_lot::Mutex<BTreeMap<&'static str, BTreeSet<String>>>,
    /// Cancelled when leadership moves, so that sessions close and reconnect to the new leader.
    pub(crate) ended: CancellationToken,
}

/// Keeps the report readable when many subjects fail for one cause.
const MAX_PROBLEMS_PER_JOB: usize = 5;

impl LeaderTerm {
    pub(crate) fn new() -> Self {
        Self {
            presence: Presence::new(),
            network: network::Sessions::default(),
            volume_jobs: parking_lot::Mutex::default(),
            job_problems: parking_lot::Mutex::default(),
            ended: CancellationToken::new(),
        }
    }

    pub(crate) fn list_job_problems(&self) -> Vec<String> {
        let jobs = self.job_problems.lock();
        jobs.values()
            .flat_map(|problems| problems.iter().take(MAX_PROBLEMS_PER_JOB))
            .cloned()
            .collect()
    }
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

    /// Waits until this server leads. Returns `None` when it stops.
    pub(crate) async fn next(&mut self) -> Option<Arc<LeaderTerm>> {
        self.current.wait_for(Option::is_some).await.ok()?.clone()
    }

    pub(crate) fn states(&self) -> watch::Receiver<Arc<roadstead_core::ClusterState>> {
        self.log.watch()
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
