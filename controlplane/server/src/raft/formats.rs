//! Tracks the format version of each other member, to prevent writes that a member would misread.
//!
//! Each member's latest response is used. A member that has never responded does not block writes. If it is too old, it
//! stops at the first unknown command until it is upgraded.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::{BasicNode, Raft};
use parking_lot::Mutex;
use roadstead_core::format::{FORMAT, unknown_to};
use roadstead_core::{Command, Rejection};
use roadstead_proto::raft::{ProgressRequest, ProgressResponse};
use tokio::sync::watch;
use tokio::time::timeout;

use super::network::{Peers, request_for};
use super::{MemberId, TypeConfig};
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
                let asked = others.map(|(id, node)| async {
                    (
                        *id,
                        ask(&peers, *id, node)
                            .await
                            .map(|progress| progress.format.max(1)),
                    )
                });
                let answers = join_all(asked).await;
                {
                    let mut known = shared.lock();
                    *known = answers
                        .into_iter()
                        .filter_map(|(id, format)| Some((id, format.or(known.get(&id).copied())?)))
                        .collect();
                }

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

    pub(super) fn has_before(&self, format: u32) -> bool {
        self.0.lock().values().any(|older| *older < format)
    }

    pub(super) fn has_older(&self) -> bool {
        self.has_before(FORMAT)
    }

    pub(super) fn has_answered(&self, member: MemberId) -> bool {
        self.0.lock().contains_key(&member)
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

pub(super) async fn ask(peers: &Peers, id: MemberId, node: &BasicNode) -> Option<ProgressResponse> {
    let endpoint: roadstead_client::Endpoint = node.addr.parse().ok()?;
    let mut client = peers.client(&endpoint).ok()?;
    let request = request_for(id, ProgressRequest {});
    let answer = timeout(FORMAT_POLL_INTERVAL, client.progress(request)).await;
    Some(answer.ok()?.ok()?.into_inner())
}
