//! A small interface to the replicated log: propose commands and read the latest state.
//!
//! openraft is confined to this module, so upgrading it affects no other code.

#![expect(clippy::result_large_err, reason = "openraft defines these errors")]

mod compaction;
mod consistency;
mod election;
mod error;
mod formats;
mod hearing;
#[cfg_attr(
    not(feature = "simulation"),
    expect(unreachable_pub, reason = "the simulation brings a log of its own")
)]
pub(crate) mod log;
mod log_store;
mod membership;
mod network;
mod node;
pub(crate) mod offline;
mod proposer;
mod read;
mod serve;
mod settings;
mod snapshot;
mod startup;
mod state_machine;
mod thread;

use std::io::Cursor;
use std::ops::Range;

use roadstead_core::msgpack::{decode, encode};
use roadstead_core::{Command, Rejection, Timestamp};
use serde::{Deserialize, Serialize};

pub use error::RaftError;
pub(crate) use network::{MAX_MESSAGE, request_for, within};
pub(crate) use node::{Member, Node};
pub(crate) use proposer::split_into_entries;

/// One log entry: the commands from a client request or from one pass of a loop.
///
/// Commands are applied individually. A rejected command does not block the others.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) commands: Vec<Command>,
    /// When the leader proposed the entry, for the action log. Entries from older versions have no time and record no
    /// actions.
    #[serde(default)]
    pub(crate) at: Option<Timestamp>,
    /// The author of each range of commands, for the action log.
    #[serde(default)]
    pub(crate) authors: Vec<(Range<usize>, String)>,
}

/// The result of each command in a proposal.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) results: Vec<Result<(), Rejection>>,
}

openraft::declare_raft_types!(
    /// openraft's types as this control plane uses them.
    pub(crate) TypeConfig: D = Proposal, R = Outcome
);

pub(crate) type MemberId = u64;

/// Metadata key for the author of a write that a follower forwards to the leader.
const AUTHOR: &str = "roadstead-author-bin";

/// Returns the length of the encoded value.
fn size<T: Serialize>(value: &T) -> usize {
    // A value that cannot be encoded is rejected when it is written.
    encode(value).map_or(0, |encoded| encoded.len())
}

#[cfg(test)]
mod tests;
