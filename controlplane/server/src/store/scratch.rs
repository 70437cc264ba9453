//! Dry runs and transactions: stores whose writes change a private copy of the state.

use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_core::{ClusterState, Command, Exception, Rejection};

use super::Store;
use crate::error::ApiError;

#[derive(Debug)]
pub(super) struct Scratch {
    base: Arc<ClusterState>,
    state: Arc<ClusterState>,
    /// The commands that lead from `base` to `state`.
    commands: Vec<Command>,
    is_dry_run: bool,
    /// Whether a command was rejected because it does not fit the copy.
    is_stale: bool,
}

impl Scratch {
    pub(super) fn state(&self) -> Arc<ClusterState> {
        Arc::clone(&self.state)
    }

    /// A handler's first secret creates the sealing key outside the copy.
    pub(super) fn adopt_first_key(&mut self, real: &ClusterState) {
        if self.state.sealing_key.is_none() && real.sealing_key.is_some() {
            Arc::make_mut(&mut self.state)
                .sealing_key
                .clone_from(&real.sealing_key);
        }
    }

    pub(super) fn apply(&mut self, command: &Command) -> Result<(), Rejection> {
        let applied = Arc::make_mut(&mut self.state).apply(command.clone());
        applied
            .inspect_err(|rejection| self.is_stale |= rejection.exception == Exception::Stale)?;
        self.commands.extend_from_slice(command.parts());
        Ok(())
    }
}

impl Store {
    /// Returns a store whose writes change only a copy of the current state.
    pub(crate) async fn for_dry_run(&self) -> Result<Self, ApiError> {
        self.with_scratch(true).await
    }

    /// Returns a store that collects its writes until they are passed to [`Self::commit`].
    pub(crate) async fn for_transaction(&self) -> Result<Self, ApiError> {
        self.with_scratch(self.is_dry_run()).await
    }

    async fn with_scratch(&self, is_dry_run: bool) -> Result<Self, ApiError> {
        let base = self.read_stored().await?;
        let scratch = Scratch {
            state: Arc::clone(&base),
            base,
            commands: Vec::new(),
            is_dry_run,
            is_stale: false,
        };
        Ok(Self {
            scratch: Some(Arc::new(Mutex::new(scratch))),
            ..self.clone()
        })
    }

    /// Returns whether this is a dry run or a transaction, whose writes no host can see yet.
    pub(crate) fn is_staged(&self) -> bool {
        self.scratch.is_some()
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        let scratch = self.scratch.as_ref();
        scratch.is_some_and(|scratch| scratch.lock().is_dry_run)
    }

    /// Returns whether a failed transaction may succeed on the current state.
    pub(crate) fn has_overtaken(&self, transaction: &Self) -> bool {
        let version = self.newest().version;
        transaction.scratch.as_ref().is_some_and(|scratch| {
            let scratch = scratch.lock();
            scratch.is_stale && scratch.base.version < version
        })
    }

    /// Writes a transaction as one command. Returns false, and writes nothing, if it conflicts with another write.
    pub(crate) async fn commit(&self, transaction: &Self) -> Result<bool, ApiError> {
        let mut commands = Vec::new();
        if let Some(scratch) = &transaction.scratch {
            let mut scratch = scratch.lock();
            commands = scratch.base.preconditions_for(&scratch.commands);
            commands.append(&mut scratch.commands);
        }

        // The copy has accepted these commands, so the state has changed. The handler decides what that means for its request.
        match self.submit_atomic(commands).await {
            Err(ApiError::Rejected(_)) => Ok(false),
            written => written.map(|()| true),
        }
    }
}
