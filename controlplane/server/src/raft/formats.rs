//! Tracks the format version of each other member, to prevent writes that a member would misread.
//!
//! Each member's latest response is used. A member that has never responded does not block writes. If it runs the last release,
//! it stops at the first unknown command until it is upgraded. A member with a format before [`MIN_RUNNING_FORMAT`] gets no entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::{BasicNode, Raft};
use parking_lot::Mutex;
use roadstead_core::format::{FORMAT, MIN_RUNNING_FORMAT, unknown_to};
use roadstead_core::{Command, Rejection};
use roadstead_proto::raft::ProgressResponse;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::warn;

use super::network::Peers;
use super::{MemberId, RaftError, TypeConfig};
use crate::raft::log::Endpoints;

const FORMAT_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The formats of the other members that have answered. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct Formats(Arc<Mutex<BTreeMap<MemberId, u32>>>);

impl Formats {
    /// Polls the other members until raft stops.
    pub(super) fn start(
        raft: &Raft<TypeConfig>,
        peers: Peers,
        mut servers: watch::Receiver<Endpoints>,
    ) -> Self {
        let (formats, metrics) = (Self::default(), raft.metrics());
        let shared = Arc::clone(&formats.0);
        roadstead_client::spawn(async move {
            loop {
                let (own, members) = {
                    let metrics = metrics.borrow();
                    (metrics.id, Arc::clone(&metrics.membership_config))
                };
                let others = members.nodes().filter(|(id, _)| **id != own);
                let queries = others.map(|(id, node)| {
                    let previous = shared.lock().get(id).copied();
                    poll(&peers, *id, node, previous)
                });
                let answers = join_all(queries).await;
                *shared.lock() = answers.into_iter().flatten().collect();

                let pause = if members.nodes().all(|(id, _)| *id == own) {
                    Duration::MAX
                } else {
                    FORMAT_POLL_INTERVAL
                };
                if let Ok(Err(_raft_has_stopped)) = timeout(pause, servers.changed()).await {
                    return;
                }
            }
        });
        formats
    }

    /// Returns whether a member that takes part in elections runs an older version.
    pub(super) fn has_older(&self) -> bool {
        let older = MIN_RUNNING_FORMAT..FORMAT;
        self.0.lock().values().any(|format| older.contains(format))
    }

    /// Returns whether each of these members has answered, and knows the command.
    pub(super) fn is_known_to(
        &self,
        mut members: impl Iterator<Item = MemberId>,
        command: &Command,
    ) -> bool {
        let formats = self.0.lock();
        members.all(|id| {
            formats
                .get(&id)
                .is_some_and(|format| unknown_to(*format, command).is_none())
        })
    }

    /// Rejects the commands if an older member would misread any of them.
    pub(super) fn check(&self, commands: &[Command]) -> Result<(), Rejection> {
        for (id, format) in self.0.lock().iter() {
            if let Some(what) = commands
                .iter()
                .find_map(|command| unknown_to(*format, command))
            {
                return Err(Rejection::client(format!(
                    "Server {id} runs an older version, which does not know {what}. Upgrade all servers first; `ctl doctor` names them."
                )));
            }
        }
        Ok(())
    }
}

/// Returns a member with its latest known format.
async fn poll(
    peers: &Peers,
    id: MemberId,
    node: &BasicNode,
    previous: Option<u32>,
) -> Option<(MemberId, u32)> {
    let progress = ask(peers, id, node).await;
    let format = progress.map(|progress| progress.format).or(previous)?;
    if format < MIN_RUNNING_FORMAT && previous != Some(format) {
        let endpoint = node.addr.clone();
        let error = RaftError::UnsupportedServer { endpoint };
        warn!(member = id, %error, "a server is excluded from replication");
    }
    Some((id, format))
}

pub(super) async fn ask(peers: &Peers, id: MemberId, node: &BasicNode) -> Option<ProgressResponse> {
    let endpoint: roadstead_client::Endpoint = node.addr.parse().ok()?;
    let answer = timeout(FORMAT_POLL_INTERVAL, peers.progress(id, &endpoint)).await;
    answer.ok()?.ok()
}
