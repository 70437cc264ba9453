//! Reads and writes of the replicated state, for handlers and background jobs.
//!
//! The futures that every handler awaits are boxed, so that the compiler does not examine all of raft again for each handler.

pub(crate) mod document;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roadstead_core::{ClusterState, Command, Exception, Rejection};

use crate::error::Refusal;
use crate::raft::Node;

/// How often a change is decided when others are faster: as many as change one thing at once, each of whom wins once.
pub(crate) const MOST_DECISIONS: usize = 100;

/// Checks each command of a user's request, and may replace it with one that records the user.
pub(crate) trait Guard: std::fmt::Debug + Send + Sync {
    fn admit(&self, state: &ClusterState, command: Command) -> Result<Command, Refusal>;
}

/// A handle to the raft log. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Store {
    pub(crate) node: Arc<Node>,
    /// A state that was already read for the current request. It serves one read, and only before the first write.
    seen: Arc<Mutex<Option<Arc<ClusterState>>>>,
    /// The region that the client signed its request for.
    pub(crate) region: Option<Arc<str>>,
    /// In a dry run, reads and writes use this copy instead of the log.
    scratch: Option<Arc<Mutex<Arc<ClusterState>>>>,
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

    /// Returns a store whose writes change only a copy of the current state.
    pub(crate) async fn for_dry_run(&self) -> Result<Self, Refusal> {
        Ok(Self {
            scratch: Some(Arc::new(Mutex::new(self.read().await?))),
            guard: self.guard.clone(),
            ..Self::new(&self.node, None)
        })
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        self.scratch.is_some()
    }

    fn propose(
        &self,
        mut commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Result<(), Rejection>>, Refusal>> {
        Box::pin(async move {
            if let Some(guard) = &self.guard {
                let state = self.newest();
                let admitted = commands
                    .into_iter()
                    .map(|command| guard.admit(&state, command));
                commands = admitted.collect::<Result<_, _>>()?;
            }
            let Some(scratch) = &self.scratch else {
                return Ok(self.node.propose(commands).await?);
            };
            self.node.check_formats(&commands)?;
            let simulate = |command| Arc::make_mut(&mut scratch.lock()).apply(command).map(drop);
            Ok(commands.into_iter().map(simulate).collect())
        })
    }

    async fn propose_one(&self, command: Command) -> Result<Result<(), Rejection>, Refusal> {
        Ok(self.propose(vec![command]).await?.pop().unwrap_or(Ok(())))
    }

    /// Returns a state as the client sees it. Every state that a store returns has passed through here.
    pub(crate) fn view(&self, state: Arc<ClusterState>) -> Arc<ClusterState> {
        match &self.region {
            Some(region) => state.seen_from(region),
            None => state,
        }
    }

    /// Returns the newest state that this server has; it may be behind.
    pub(crate) fn newest(&self) -> Arc<ClusterState> {
        self.view(
            self.scratch
                .as_ref()
                .map_or_else(|| self.node.newest(), |scratch| Arc::clone(&scratch.lock())),
        )
    }

    /// Returns a state that holds every acknowledged write.
    pub(crate) fn read(&self) -> BoxFuture<'_, Result<Arc<ClusterState>, Refusal>> {
        Box::pin(async move {
            if self.is_dry_run() {
                return Ok(self.newest());
            }
            if let Some(seen) = self.take_seen() {
                return Ok(self.view(seen));
            }
            Ok(self.view(self.node.read().await?))
        })
    }

    fn take_seen(&self) -> Option<Arc<ClusterState>> {
        let mut seen = self.seen.lock();
        seen.take()
    }

    /// Writes a command, if no rule refuses it.
    pub(crate) async fn command(&self, command: Command) -> Result<(), Refusal> {
        self.write(command).await.map(drop)
    }

    /// Writes a command and returns a state that holds it.
    pub(crate) async fn write(&self, command: Command) -> Result<Arc<ClusterState>, Refusal> {
        self.take_seen();
        self.propose_one(command).await??;
        Ok(self.newest())
    }

    /// Writes several commands as one, and returns a state that holds them.
    pub(crate) async fn write_all(
        &self,
        commands: Vec<Command>,
    ) -> Result<Arc<ClusterState>, Refusal> {
        self.take_seen();
        for outcome in self.propose(commands).await? {
            outcome?;
        }
        Ok(self.newest())
    }

    /// Writes several commands at once, each of which may be refused, and returns a state that holds the others.
    pub(crate) async fn write_each(
        &self,
        commands: Vec<Command>,
    ) -> Result<(Vec<Result<(), Rejection>>, Arc<ClusterState>), Refusal> {
        self.take_seen();
        let outcomes = self.propose(commands).await?;
        Ok((outcomes, self.newest()))
    }

    /// Writes several commands as one: all of them or, when one would be refused, none.
    pub(crate) async fn write_whole(
        &self,
        commands: Vec<Command>,
    ) -> Result<Arc<ClusterState>, Refusal> {
        let mut state = ClusterState::clone(&*self.read().await?);
        for command in &commands {
            state.apply(command.clone())?;
        }
        self.write_all(commands).await
    }

    /// Writes what is decided on the newest state, and decides again when somebody else was faster.
    pub(crate) async fn change(
        &self,
        decide: impl Fn(&ClusterState) -> Result<Command, Rejection> + Sync,
    ) -> Result<Arc<ClusterState>, Refusal> {
        self.retry(&|state| Ok(decide(state)?)).await
    }

    /// The loop of [`Self::change`], which is compiled once for all callers.
    fn retry<'a>(
        &'a self,
        decide: &'a (dyn Fn(&ClusterState) -> Result<Command, Refusal> + Sync),
    ) -> BoxFuture<'a, Result<Arc<ClusterState>, Refusal>> {
        Box::pin(async move {
            for _ in 0..MOST_DECISIONS {
                let command = decide(&*self.read().await?)?;
                match self.propose_one(command).await? {
                    Err(rejection) if rejection.exception == Exception::Stale => {}
                    Err(rejection) => return Err(rejection.into()),
                    Ok(_) => return Ok(self.newest()),
                }
            }
            let message = "it is changed again and again meanwhile; try again";
            Err(Rejection::new(Exception::Stale, message).into())
        })
    }
}
