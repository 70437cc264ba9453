//! The state machine: applies committed proposals and publishes the newest state.

use std::io::Cursor;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, Entry, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StorageIOError, StoredMembership,
};
use parking_lot::Mutex;
use roadstead_client::faults;
use roadstead_core::action::{self, Action};
use roadstead_core::state::encoding;
use roadstead_core::state::trust::Trust;
use roadstead_core::{ClusterState, Command, Event};
use tokio::sync::watch;
use tracing::{Span, debug, info, info_span};

use super::consistency::Consistency;
use super::snapshot::{self, SnapshotError, StoredSnapshot};
use super::{MemberId, Outcome, Proposal, TypeConfig};
use crate::actions::ActionLog;
use crate::blocking::blocking;

/// The last entry of the snapshot on disk. The lock is held while a snapshot is stored.
type SnapshotEnd = Mutex<watch::Sender<Option<LogId<MemberId>>>>;

/// The applied state. Readers get immutable snapshots through a `watch` channel.
#[derive(Debug)]
pub(crate) struct StateMachine {
    directory: PathBuf,
    applied: Option<LogId<MemberId>>,
    membership: watch::Sender<StoredMembership<MemberId, BasicNode>>,
    state: ClusterState,
    published: watch::Sender<Arc<ClusterState>>,
    trust: watch::Sender<Arc<Trust>>,
    actions: ActionLog,
    stored: Arc<SnapshotEnd>,
    consistency: Consistency,
}

impl StateMachine {
    /// Loads the snapshot in `directory`, or begins with an empty state.
    pub(crate) fn open(
        directory: PathBuf,
        actions: ActionLog,
    ) -> Result<(Self, watch::Receiver<Arc<ClusterState>>), SnapshotError> {
        let (published, newest) = watch::channel(Arc::default());
        let mut machine = Self {
            applied: None,
            membership: watch::Sender::new(StoredMembership::default()),
            state: ClusterState::default(),
            published,
            trust: watch::Sender::default(),
            actions,
            stored: Arc::default(),
            consistency: Consistency::default(),
            directory,
        };
        if let Some(stored) = snapshot::load(&machine.directory)? {
            machine.stored.lock().send_replace(stored.meta.last_log_id);
            machine.restore(decode_state(&stored)?, &stored.meta);
        }
        Ok((machine, newest))
    }

    fn restore(&mut self, state: ClusterState, meta: &SnapshotMeta<MemberId, BasicNode>) {
        self.state = state;
        self.applied = meta.last_log_id;
        self.membership.send_replace(meta.last_membership.clone());
        self.publish();
    }

    pub(crate) fn trust(&self) -> watch::Receiver<Arc<Trust>> {
        self.trust.subscribe()
    }

    /// Returns a receiver of the applied membership. Raft's metrics have the newest one in the log, which may not be committed.
    pub(super) fn membership(&self) -> watch::Receiver<StoredMembership<MemberId, BasicNode>> {
        self.membership.subscribe()
    }

    /// Returns a receiver of the last entry of the snapshot on disk. It closes when raft drops the state machine after an error.
    pub(super) fn snapshot_end(&self) -> watch::Receiver<Option<LogId<MemberId>>> {
        self.stored.lock().subscribe()
    }

    pub(super) fn consistency(&self) -> Consistency {
        self.consistency.clone()
    }

    fn publish(&self) {
        let state = Arc::new(self.state.clone());
        if let Some(applied) = self.applied {
            self.consistency.note_newest(applied.index, &state);
        }
        self.published.send_replace(state);
        if !Arc::ptr_eq(&self.trust.borrow(), &self.state.trust) {
            self.trust.send_replace(Arc::clone(&self.state.trust));
        }
    }
}

/// Connects the events of a deployment with the request that started it.
fn span_of(state: &ClusterState, event: &Event) -> Span {
    let (Event::DeploymentStarted(service, id)
    | Event::DeploymentCompleted(service, id)
    | Event::DeploymentFailed(service, id)) = event
    else {
        return Span::none();
    };
    let request_id = state
        .services
        .get(service)
        .and_then(|service| service.request_id_of(*id));
    info_span!("deployment", request_id = request_id.map(display), %service, deployment = %id)
}

fn apply_proposal(
    state: &mut ClusterState,
    log: &ActionLog,
    index: u64,
    proposal: Proposal,
) -> Outcome {
    let at = proposal.at.filter(|_| log.lacks(index));
    let mut actions = Vec::new();
    let apply = |(number, command)| {
        let logged = at.map(|at| {
            let author = proposal
                .authors
                .iter()
                .find(|(own, _)| own.contains(&number));
            let origin = Action {
                at,
                command: Command::name(&command),
                by: author.map(|(_, name)| name.clone()),
                ..Action::default()
            };
            (origin, state.clone())
        });
        let events = state
            .apply(command)
            .inspect_err(|rejection| debug!(%rejection, "rejected"))?;
        if let Some((origin, before)) = logged {
            actions.extend(action::of(&origin, &before, state, &events));
        }
        for event in events {
            let _span = span_of(state, &event).entered();
            let version = state.version;
            // There can be thousands of task events per second, and the action log already records them.
            match event {
                Event::TaskStarted(..) | Event::TaskStatusChanged(..) | Event::TaskForgotten(_) => {
                    debug!(?event, version, "applied");
                }
                _ => info!(?event, version, "applied"),
            }
        }
        Ok(())
    };
    let commands = proposal.commands.into_iter().enumerate();
    let results = commands.map(apply).collect();
    log.record(index, actions);
    Outcome { results }
}

fn decode_state(stored: &StoredSnapshot) -> Result<ClusterState, SnapshotError> {
    let mut state = encoding::decode_state(&stored.state)?;
    state.rebuild_indices();
    Ok(state)
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(
        &mut self,
    ) -> Result<
        (
            Option<LogId<MemberId>>,
            StoredMembership<MemberId, BasicNode>,
        ),
        StorageError<MemberId>,
    > {
        Ok((self.applied, self.membership.borrow().clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Outcome>, StorageError<MemberId>>
    where
        I: IntoIterator<Item = Entry<TypeConfig>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = Vec::from_iter(entries);
        for entry in &entries {
            self.applied = Some(entry.log_id);
            if let EntryPayload::Membership(membership) = &entry.payload {
                self.membership
                    .send_replace(StoredMembership::new(self.applied, membership.clone()));
            }
        }
        let (mut state, actions) = (self.state.clone(), self.actions.clone());
        let consistency = self.consistency();
        // An entry may start thousands of tasks, and heartbeats must not wait for that.
        let applied = blocking(move || {
            if faults::is_triggered("state-corrupted") {
                state.routing_version += 1;
            }
            let apply = |entry: Entry<TypeConfig>| {
                let outcome = match entry.payload {
                    EntryPayload::Normal(proposal) => {
                        apply_proposal(&mut state, &actions, entry.log_id.index, proposal)
                    }
                    EntryPayload::Blank | EntryPayload::Membership(_) => Outcome::default(),
                };
                consistency.note_entry(entry.log_id.index, &state);
                outcome
            };
            (entries.into_iter().map(apply).collect(), state)
        });
        let outcomes;
        (outcomes, self.state) = applied.await;
        self.publish();
        Ok(outcomes)
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.borrow().clone(),
            snapshot_id: self
                .applied
                .map_or_else(|| "empty".to_owned(), |id| id.to_string()),
        };
        SnapshotBuilder {
            directory: self.directory.clone(),
            stored: Arc::clone(&self.stored),
            state: self.state.clone(),
            meta,
        }
    }

    async fn begin_receiving_snapshot(
        &mut self,
    ) -> Result<Box<Cursor<Vec<u8>>>, StorageError<MemberId>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<MemberId, BasicNode>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError<MemberId>> {
        let stored = StoredSnapshot {
            meta: meta.clone(),
            state: snapshot.into_inner(),
        };
        let (directory, newest) = (self.directory.clone(), Arc::clone(&self.stored));
        let state = blocking(move || {
            faults::crash_point("raft-snapshot-received");
            store_newest(&directory, &newest, &stored)?;
            decode_state(&stored)
        });
        let state = state
            .await
            .map_err(|error| StorageIOError::write_snapshot(Some(meta.signature()), &error))?;
        self.restore(state, meta);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<Snapshot<TypeConfig>>, StorageError<MemberId>> {
        let directory = self.directory.clone();
        let stored = blocking(move || snapshot::load(&directory)).await;
        let stored = stored.map_err(|error| StorageIOError::read_snapshot(None, &error))?;
        Ok(stored.map(|stored| Snapshot {
            meta: stored.meta,
            snapshot: Box::new(Cursor::new(stored.state)),
        }))
    }
}

/// Encodes and stores a consistent state while the state machine keeps applying entries.
#[derive(Debug)]
pub(crate) struct SnapshotBuilder {
    directory: PathBuf,
    stored: Arc<SnapshotEnd>,
    state: ClusterState,
    meta: SnapshotMeta<MemberId, BasicNode>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<TypeConfig>, StorageError<MemberId>> {
        let (directory, newest) = (self.directory.clone(), Arc::clone(&self.stored));
        let (state, meta) = (self.state.clone(), self.meta.clone());
        let built = blocking(move || {
            let stored = StoredSnapshot {
                meta,
                state: encoding::encode_state(&state)?,
            };
            store_newest(&directory, &newest, &stored)?;
            Ok::<_, SnapshotError>(stored)
        });
        let signature = Some(self.meta.signature());
        let stored = built
            .await
            .map_err(|error| StorageIOError::write_snapshot(signature, &error))?;
        Ok(Snapshot {
            meta: stored.meta,
            snapshot: Box::new(Cursor::new(stored.state)),
        })
    }
}

/// Stores a snapshot unless a newer one is there already: one may be built while another is received.
fn store_newest(
    directory: &Path,
    newest: &SnapshotEnd,
    snapshot: &StoredSnapshot,
) -> Result<(), SnapshotError> {
    let newest = newest.lock();
    let on_disk = *newest.borrow();
    if snapshot.meta.last_log_id >= on_disk {
        snapshot::store(directory, snapshot)?;
        faults::crash_point("raft-snapshot-stored");
        newest.send_replace(snapshot.meta.last_log_id);
    }
    Ok(())
}
