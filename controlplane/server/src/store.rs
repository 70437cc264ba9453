//! Reads and writes of the replicated state, for handlers and background jobs.
//!
//! The futures that every handler awaits are boxed, so that the compiler does not examine all of raft again for each handler.

pub(crate) mod document;
mod scratch;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roadstead_core::{ClusterState, Command, Exception, Rejection};

use crate::error::ApiError;
use crate::raft::Node;
use crate::trace;
use scratch::Scratch;

/// Maximum attempts for an optimistic update. One writer wins each round, so this many can update a resource
/// concurrently.
pub(crate) const MAX_UPDATE_ATTEMPTS: usize = 100;

/// Long enough to mark a lost host as disconnected, and shorter than the timeout of `ctl` for these requests.
const COPY_REPORT_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(27);

/// Checks each command of a user's request, and may replace it with one that records the user.
pub(crate) trait Guard: std::fmt::Debug + Send + Sync {
    fn admit(&self, state: &ClusterState, command: Command) -> Result<Command, ApiError>;
}

/// A handle to the raft log. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    pub(crate) node: Arc<Node>,
    /// A state that was already read for the current request. It serves one read, and only before the first write.
    seen: Arc<Mutex<Option<Arc<ClusterState>>>>,
    /// The region that the client signed its request for.
    pub(crate) region: Option<Arc<str>>,
    /// In a dry run or a transaction, reads and writes use this copy instead of the log.
    scratch: Option<Arc<Mutex<Scratch>>>,
    /// `None` for the server's own writes.
    pub(crate) guard: Option<Arc<dyn Guard>>,
}

impl Store {
    /// `seen` must have been read after the request arrived.
    pub(crate) fn new(node: &Arc<Node>, seen: Option<Arc<ClusterState>>) -> Self {
        Self {
            node: Arc::clone(node),
            seen: Arc::new(Mutex::new(seen)),
            region: None,
            scratch: None,
            guard: None,
        }
    }

    /// Passes commands through the guard.
    fn admit(&self, commands: Vec<Command>) -> Result<Vec<Command>, ApiError> {
        let Some(guard) = &self.guard else {
            return Ok(commands);
        };
        let state = self.newest();
        let admitted = commands.into_iter();
        admitted
            .map(|command| guard.admit(&state, command))
            .collect()
    }

    /// Writes admitted commands, each of which may be rejected.
    fn submit(
        &self,
        mut commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Result<(), Rejection>>, ApiError>> {
        Box::pin(async move {
            if let Some(id) = trace::request_id() {
                for command in &mut commands {
                    command.set_request_id(&id);
                }
            }

            let Some(scratch) = &self.scratch else {
                return Ok(self.node.propose(commands).await?);
            };
            self.node.check_formats(&commands)?;
            scratch.lock().adopt_first_key(&self.node.newest());
            let apply = |command| scratch.lock().apply(command);
            Ok(commands.iter().map(apply).collect())
        })
    }

    /// Writes all of these admitted commands, or none.
    fn submit_atomic(&self, mut commands: Vec<Command>) -> BoxFuture<'_, Result<(), ApiError>> {
        Box::pin(async move {
            if commands.len() > 1 {
                commands = vec![Command::Atomic(commands)];
            }
            if !commands.is_empty() {
                self.submit(commands)
                    .await?
                    .into_iter()
                    .try_for_each(|outcome| outcome)?;
            }
            Ok(())
        })
    }

    async fn propose_one(&self, command: Command) -> Result<Result<(), Rejection>, ApiError> {
        let mut outcomes = self.submit(self.admit(vec![command])?).await?;
        Ok(outcomes.pop().unwrap_or(Ok(())))
    }

    /// Returns a state as the client sees it. Every state that a store returns has passed through here.
    pub(crate) fn view(&self, state: Arc<ClusterState>) -> Arc<ClusterState> {
        match &self.region {
            Some(region) => state.seen_from(region),
            None => state,
        }
    }

    /// Returns this server's latest state, which may be stale.
    pub(crate) fn newest(&self) -> Arc<ClusterState> {
        self.view(
            self.scratch
                .as_ref()
                .map_or_else(|| self.node.newest(), |scratch| scratch.lock().state()),
        )
    }

    /// Returns a state that holds every acknowledged write.
    pub(crate) fn read(&self) -> BoxFuture<'_, Result<Arc<ClusterState>, ApiError>> {
        Box::pin(async move { Ok(self.view(self.read_stored().await?)) })
    }

    /// Like [`Self::read`], for a request that uses volumes. After a restore, it waits until the hosts have reported their copies.
    pub(crate) async fn read_with_volumes(&self) -> Result<Arc<ClusterState>, ApiError> {
        let state = self.read().await?;
        // A copy of the state never sees the reports.
        if !state.awaits_copies() || self.is_staged() {
            return Ok(state);
        }
        let mut states = self.node.watch();
        // After the timeout, the state rejects the request and explains why.
        let reported = states.wait_for(|state| !state.awaits_copies());
        drop(tokio::time::timeout(COPY_REPORT_TIMEOUT, reported).await);
        self.read().await
    }

    /// Like [`Self::read`], but not as a client in some region sees it.
    async fn read_stored(&self) -> Result<Arc<ClusterState>, ApiError> {
        if let Some(scratch) = &self.scratch {
            return Ok(scratch.lock().state());
        }
        match self.take_seen() {
            Some(seen) => Ok(seen),
            None => Ok(self.node.read().await?),
        }
    }

    fn take_seen(&self) -> Option<Arc<ClusterState>> {
        let mut seen = self.seen.lock();
        seen.take()
    }

    /// Writes a command, and fails if it is rejected.
    pub(crate) async fn command(&self, command: Command) -> Result<(), ApiError> {
        self.write(command).await.map(drop)
    }

    /// Writes a command and returns a state that holds it.
    pub(crate) async fn write(&self, command: Command) -> Result<Arc<ClusterState>, ApiError> {
        self.take_seen();
        self.propose_one(command).await??;
        Ok(self.newest())
    }

    /// Writes all of these commands or none, and returns a state that holds them.
    pub(crate) async fn write_all(
        &self,
        commands: Vec<Command>,
    ) -> Result<Arc<ClusterState>, ApiError> {
        self.take_seen();
        self.submit_atomic(self.admit(commands)?).await?;
        Ok(self.newest())
    }

    /// Writes several commands that are accepted or rejected independently. Returns their results and the new state.
    pub(crate) async fn write_each(
        &self,
        commands: Vec<Command>,
    ) -> Result<(Vec<Result<(), Rejection>>, Arc<ClusterState>), ApiError> {
        self.take_seen();
        let outcomes = self.submit(self.admit(commands)?).await?;
        Ok((outcomes, self.newest()))
    }

    /// Computes a command from the latest state and writes it, retrying after a concurrent change.
    pub(crate) async fn change(
        &self,
        decide: impl Fn(&ClusterState) -> Result<Command, Rejection> + Sync,
    ) -> Result<Arc<ClusterState>, ApiError> {
        self.retry(&|state| Ok(decide(state)?)).await
    }

    /// The loop of [`Self::change`], which is compiled once for all callers.
    pub(crate) fn retry<'a>(
        &'a self,
        decide: &'a (dyn Fn(&ClusterState) -> Result<Command, ApiError> + Sync),
    ) -> BoxFuture<'a, Result<Arc<ClusterState>, ApiError>> {
        Box::pin(async move {
            for _ in 0..MAX_UPDATE_ATTEMPTS {
                let command = decide(&*self.read().await?)?;
                match self.propose_one(command).await? {
                    Err(rejection) if rejection.exception == Exception::Stale => {}
                    Err(rejection) => return Err(rejection.into()),
                    Ok(_) => return Ok(self.newest()),
                }
            }
            Err(contended())
        })
    }
}

/// The error after [`MAX_UPDATE_ATTEMPTS`] attempts.
pub(crate) fn contended() -> ApiError {
    let message = "other requests keep changing the same resource; try again";
    Rejection::new(Exception::Stale, message).into()
}
