//! Offline access to a stopped server's log and snapshot: replay them, or replace them with a single-member state.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use openraft::{
    BasicNode, CommittedLeaderId, EntryPayload, LogId, Membership, SnapshotMeta, StoredMembership,
};
use roadstead_client::Endpoint;
use roadstead_core::state::encoding::{decode_state, encode_state};
use roadstead_core::{ClusterState, Timestamp};

use super::error::log_error;
use super::log_store::LogStore;
use super::snapshot::{self, StoredSnapshot};
use super::{MemberId, RaftError};

/// The files that [`replace`] changes.
pub(crate) const FILES: [&str; 2] = ["log.redb", "snapshot"];

/// The state recovered from one server's disk.
#[derive(Debug, Default)]
pub(crate) struct OfflineState {
    /// Includes every log entry, even those not known to be committed.
    pub(crate) state: ClusterState,
    pub(crate) members: BTreeMap<MemberId, String>,
    /// The term of the last entry.
    pub(crate) term: u64,
    pub(crate) index: u64,
    /// The proposal time of the last entry that has one.
    pub(crate) written_at: Option<Timestamp>,
}

/// Reads a data directory. Fails if entries are missing between the snapshot and the end of the log.
pub(crate) fn read(directory: &Path) -> Result<OfflineState, RaftError> {
    let mut stored = OfflineState::default();
    let (mut last, mut membership) = (None, Membership::default());
    if let Some(snapshot) =
        snapshot::load(directory).map_err(|error| log_error(directory, error))?
    {
        stored.state =
            decode_state(&snapshot.state).map_err(|error| log_error(directory, error))?;
        stored.state.rebuild_indices();
        membership = snapshot.meta.last_membership.membership().clone();
        last = snapshot.meta.last_log_id;
    }
    let log = LogStore::open(directory).and_then(|log| {
        log.check_continues(last)?;
        log.entries(last.map_or(0, |id| id.index + 1)..)
    });
    for entry in log.map_err(|error| log_error(directory, error))? {
        last = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(newer) => membership = newer,
            EntryPayload::Normal(proposal) => {
                stored.written_at = proposal.at.or(stored.written_at);
                for command in proposal.commands {
                    // The log also contains rejected commands.
                    drop(stored.state.apply(command));
                }
            }
        }
    }
    stored.members = membership
        .nodes()
        .map(|(id, node)| (*id, node.addr.clone()))
        .collect();
    (stored.term, stored.index) = last.map_or((0, 0), |id| (id.leader_id.term, id.index));
    Ok(stored)
}

/// Returns the endpoints in a data directory's newest membership, without replaying the log.
pub(crate) fn members(directory: &Path) -> Result<BTreeMap<MemberId, String>, RaftError> {
    let snapshot = snapshot::load(directory).map_err(|error| log_error(directory, error))?;
    let meta = snapshot.map(|snapshot| snapshot.meta).unwrap_or_default();
    let first = meta.last_log_id.map_or(0, |id| id.index + 1);
    let entries = LogStore::open(directory).and_then(|log| log.entries(first..));
    let entries = entries.map_err(|error| log_error(directory, error))?;

    let newest = entries.iter().rev().find_map(|entry| match &entry.payload {
        EntryPayload::Membership(membership) => Some(membership),
        EntryPayload::Blank | EntryPayload::Normal(_) => None,
    });
    let nodes = newest.unwrap_or(meta.last_membership.membership()).nodes();
    Ok(nodes.map(|(id, node)| (*id, node.addr.clone())).collect())
}

/// Replaces a data directory's state with `stored`, with one server as the only member. Writing the snapshot is the
/// commit point, because raft discards a log that ends before it.
pub(crate) fn replace(
    directory: &Path,
    stored: &OfflineState,
    id: MemberId,
    endpoint: &Endpoint,
) -> Result<(), RaftError> {
    let term = LogStore::open(directory).and_then(|log| log.begin_term(stored.term, id));
    let term = term.map_err(|error| log_error(directory, error))?;
    let last = Some(LogId::new(
        CommittedLeaderId::new(term, id),
        stored.index + 1,
    ));
    let nodes = BTreeMap::from([(id, BasicNode::new(endpoint))]);
    let snapshot = StoredSnapshot {
        meta: SnapshotMeta {
            last_log_id: last,
            last_membership: StoredMembership::new(
                last,
                Membership::new(vec![BTreeSet::from([id])], nodes),
            ),
            snapshot_id: format!("restored-{term}-{}", stored.index),
        },
        state: encode_state(&stored.state).map_err(|error| log_error(directory, error))?,
    };
    snapshot::store(directory, &snapshot).map_err(|error| log_error(directory, error))
}
