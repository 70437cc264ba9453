//! A server that runs on a caller-provided log. Only `tests/simulation` uses it, through a feature that no binary
//! enables.
//!
//! Leadership, presence, loops and sessions are the production code. Time and ids come from `seeded`, so the seed
//! determines both.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::id::{DeploymentId, TaskId};
use roadstead_proto::agent::{AgentInstruction, AgentMessage};
use roadstead_proto::lb::{NodeReport, Table};
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::Status;

pub use crate::jobs::releases::Decision;
pub use crate::jobs::{Job, JobError, Step, Work};
use crate::leader::LeaderTerms;
pub use crate::raft::log::{Endpoints, Leadership, Log};
use crate::session::{AgentServices, Agents, LoadBalancers};
use crate::{clock, id, seeded};
use crate::{jobs, reconcile};

/// One run of a server, from start to crash.
#[derive(Debug)]
pub struct Server<L> {
    agents: Agents<L>,
    load_balancers: LoadBalancers<L>,
    leader_terms: LeaderTerms<L>,
    stop: CancellationToken,
}

impl<L: Log> Server<L> {
    /// Starts a server with no state other than its log. Stopped and deleted resources are removed after `retention`.
    #[must_use]
    pub fn start(log: &Arc<L>, retention: Duration) -> Self {
        let config = crate::Config {
            retention,
            ..crate::Config::new(0, PathBuf::new(), PathBuf::new())
        };
        let stop = CancellationToken::new();
        let leader_terms = reconcile::follow(
            log,
            &Arc::new(config),
            reconcile::Dependencies::default(),
            &TaskTracker::new(),
            stop.clone(),
        );
        Self {
            agents: Agents::new(log, &leader_terms, AgentServices::default(), stop.clone()),
            load_balancers: LoadBalancers::new(log, &leader_terms, stop.clone()),
            leader_terms,
            stop,
        }
    }

    /// Runs the release job and the jobs of `others` whenever this server leads. The API needs raft, so the caller provides their effects.
    pub fn run_jobs(
        &self,
        release: impl Fn(Decision) -> Work<'static> + Clone + Send + Sync + 'static,
        others: impl Fn() -> Vec<Job<'static>> + Send + Sync + 'static,
    ) {
        let terms = self.leader_terms.clone();
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(async move {
            jobs::drive(terms, &|term| {
                others()
                    .into_iter()
                    .chain([jobs::releases::job(term, release.clone())])
                    .collect()
            })
            .await;
        }));
    }

    /// Opens an agent session.
    ///
    /// # Errors
    /// Fails in the same cases as a real agent's session.
    pub async fn agent_session(
        &self,
        messages: impl Stream<Item = Result<AgentMessage, Status>> + Send + Unpin + 'static,
    ) -> Result<ReceiverStream<AgentInstruction>, Status> {
        self.agents.open(|_| Ok(()), messages).await
    }

    /// Opens a load balancer session.
    ///
    /// # Errors
    /// Fails in the same cases as a real load balancer's session.
    pub async fn load_balancer_session(
        &self,
        reports: impl Stream<Item = Result<NodeReport, Status>> + Send + Unpin + 'static,
    ) -> Result<ReceiverStream<Table>, Status> {
        self.load_balancers.open(|_| Ok(()), reports).await
    }

    /// Simulates a crash by stopping all loops and sessions.
    pub fn crash(&self) {
        self.stop.cancel();
    }
}

/// Returns the servers' wall-clock time.
#[must_use]
pub fn now() -> Timestamp {
    clock::now()
}

/// Generates a task id as the API does.
#[must_use]
pub fn task_id() -> TaskId {
    id::task()
}

/// Generates a deployment id as the API does.
#[must_use]
pub fn deployment_id() -> DeploymentId {
    id::deployment()
}

/// A guard that makes this thread's wall clock follow the runtime's paused clock, and derives its ids from the seed.
#[derive(Debug)]
pub struct Edge(());

/// Begins a simulation on this thread.
#[must_use]
pub fn begin(seed: u64) -> Edge {
    seeded::begin(seed);
    Edge(())
}

impl Edge {
    /// Returns the servers' wall-clock time.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        clock::now()
    }

    /// Steps the wall clock forward. The monotonic clock is not affected.
    pub fn step_clock(&self, step: Duration) {
        seeded::step_clock(step);
    }
}

impl Drop for Edge {
    fn drop(&mut self) {
        seeded::end();
    }
}
