//! The replicated log, behind a small face: propose commands, read the newest state.
//!
//! openraft stays inside this module; a later version of it changes nothing outside.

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
mod state_machine;
mod thread;

use std::io::Cursor;
use std::ops::Range;

use roadstead_core::msgpack::{decode, encode};
use roadstead_core::{Command, Rejection, Timestamp};
use serde::{Deserialize, Serialize};

pub use error::RaftError;
pub(crate) use network::MAX_MESSAGE;
pub(crate) use node::{Member, Node};
pub(crate) use proposer::in_entries;

/// One entry of the log: what a client asked for or what one pass of a loop decided.
///
/// The commands are applied one by one; one that is rejected does not hold up the others.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Proposal {
    pub(crate) commands: Vec<Command>,
    /// When the leader proposed it, for the action log. Entries of older versions have no time, and leave no actions.
    #[serde(default)]
    pub(crate) at: Option<Timestamp>,
    /// Who gave which of the commands, for the action log.
    #[serde(default)]
    pub(crate) authors: Vec<(Range<usize>, String)>,
}

/// What became of each command of a proposal.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) results: Vec<Result<(), Rejection>>,
}

openraft::declare_raft_types!(
    /// openraft's types as this control plane uses them.
    pub(crate) TypeConfig: D = Proposal, R = Outcome
);

pub(crate) type MemberId = u64;

/// Metadata of a write that a follower passes on to the leader: who gave it.
const AUTHOR: &str = "roadstead-author-bin";

/// Returns the length of the encoded value.
fn size<T: Serialize>(value: &T) -> usize {
    // A value that cannot be encoded is rejected when it is written.
    encode(value).map_or(0, |encoded| encoded.len())
}

#[cfg(test)]
mod tests;
