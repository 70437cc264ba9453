//! The interface to the replicated log for loops and sessions: the latest state, proposals and leadership.
//!
//! Servers use `raft::Node`. The simulation has its own implementation, with the same guarantees and failure modes as
//! raft (docs/design/0009-a-simulation-below-the-loops.md).

use std::sync::Arc;

use roadstead_client::Endpoint;
use roadstead_core::{ClusterState, Command, Rejection};
use tokio::sync::watch;

use crate::RaftError;
use crate::raft::Node;

/// The current leader, as known to this server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Leadership {
    Here { term: u64 },
    Elsewhere(Option<Endpoint>),
}

/// The endpoints of all servers. Each session holds a copy and compares it on every state change.
pub type Endpoints = Arc<[String]>;

/// One server's handle to the replicated log.
pub trait Log: Send + Sync + 'static {
    /// Returns a receiver of the newest applied state.
    fn watch(&self) -> watch::Receiver<Arc<ClusterState>>;

    /// Returns a receiver of every server's endpoint.
    fn servers(&self) -> watch::Receiver<Endpoints>;

    /// Returns the newest state that this server has applied; it may be behind the leader's.
    fn newest(&self) -> Arc<ClusterState>;

    /// Proposes commands as one entry, forwarding to the leader if needed, and waits until they are applied locally.
    /// Each command is accepted or rejected independently.
    fn propose(
        &self,
        commands: Vec<Command>,
    ) -> impl Future<Output = Result<Vec<Result<(), Rejection>>, RaftError>> + Send;

    /// Returns a state that holds every write acknowledged before the call.
    fn read(&self) -> impl Future<Output = Result<Arc<ClusterState>, RaftError>> + Send;

    /// Returns whether it is certain that no member would misread the command.
    fn is_known_to_all(&self, command: &Command) -> bool;

    /// Returns the current leader.
    fn leadership(&self) -> Leadership;

    /// Waits until the leadership differs from `known`. Returns `None` if the log has stopped.
    fn leadership_changed(
        &self,
        known: &Leadership,
    ) -> impl Future<Output = Option<Leadership>> + Send;

    /// Writes one command. The outer error is a log failure, and the inner one is the state machine's rejection.
    fn write(
        &self,
        command: Command,
    ) -> impl Future<Output = Result<Result<(), Rejection>, RaftError>> + Send {
        async {
            let mut results = self.propose(vec![command]).await?;
            Ok(results.pop().unwrap_or(Ok(())))
        }
    }
}

impl Log for Node {
    fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.watch()
    }

    fn servers(&self) -> watch::Receiver<Endpoints> {
        self.servers()
    }

    fn newest(&self) -> Arc<ClusterState> {
        self.newest()
    }

    async fn propose(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<(), Rejection>>, RaftError> {
        self.propose(commands).await
    }

    async fn read(&self) -> Result<Arc<ClusterState>, RaftError> {
        self.read().await
    }

    fn is_known_to_all(&self, command: &Command) -> bool {
        self.is_known_to_all(command)
    }

    fn leadership(&self) -> Leadership {
        self.leadership()
    }

    async fn leadership_changed(&self, known: &Leadership) -> Option<Leadership> {
        self.leadership_changed(known).await
    }
}
