//! Reconnects hosts after a restore: announces the new server address, and lists tasks that the restored state does not
//! know.
//!
//! A role that cannot reach any server listens for a datagram containing a port, then tries that port on the sender.
//! The datagram is unauthenticated: TLS verifies the server as usual.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::announcement;
use roadstead_core::id::TaskId;
use roadstead_core::state::join::Role;
use roadstead_core::state::restore::Restore;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{InspectHostsRequest, RestoreStatus, RoleReport};
use tokio::time::{Instant, sleep};
use tonic::Status;
use tracing::{debug, info, warn};

use crate::convert::{count, seconds};
use crate::hosts::Hosts;
use crate::raft::Node;
use crate::raft::log::Leadership;
use crate::{Config, clock};

const RESUME_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for unresponsive hosts.
const HOST_RECONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// How long announcements continue, to reach hosts that were off during the restore.
const ANNOUNCED_FOR: Duration = Duration::from_hours(7 * 24);

/// The leader's latest restore status, shared between clones.
#[derive(Debug, Clone, Default)]
pub(crate) struct Resumption(Arc<Mutex<RestoreStatus>>);

impl Resumption {
    /// Returns the progress of an unfinished restore.
    pub(crate) fn status(&self, state: &ClusterState, config: &Config) -> Option<RestoreStatus> {
        let restore = state.restore.as_ref().filter(|restore| !restore.finished)?;
        Some(RestoreStatus {
            restored_at: Some(seconds(restore.at)),
            rehearsal: config.is_rehearsal.then_some(true),
            ..self.0.lock().clone()
        })
    }

    /// Runs until there is nothing left to do. A restore only arrives in the snapshot that a server starts with or
    /// receives on joining.
    pub(crate) async fn run(self, node: Arc<Node>, hosts: Arc<Hosts>, config: Arc<Config>) {
        if node
            .watch()
            .wait_for(|state| state.authority().is_some())
            .await
            .is_err()
        {
            return;
        }
        let mut began = Instant::now();
        loop {
            let state = node.newest();
            let is_over = |restore: &&Restore| {
                restore.finished && clock::now().since(restore.at) > ANNOUNCED_FOR
            };
            let Some(restore) = state.restore.as_ref().filter(|restore| !is_over(restore)) else {
                return;
            };
            if !matches!(node.leadership(), Leadership::Here { .. }) {
                began = Instant::now();
            } else {
                announce(&state, restore, &hosts, &config).await;
                if !restore.finished
                    && let Err(status) =
                        Box::pin(self.look(&node, &hosts, restore, began.elapsed())).await
                {
                    warn!(
                        reason = status.message(),
                        "the restore cannot be finished yet"
                    );
                }
            }
            drop(state);
            sleep(RESUME_POLL_INTERVAL).await;
        }
    }

    async fn look(
        &self,
        node: &Node,
        hosts: &Hosts,
        restore: &Restore,
        waited: Duration,
    ) -> Result<(), Status> {
        let mut agents = hosts.inspect(&InspectHostsRequest::default()).await?;
        agents.retain(|host| host.role() == Role::Agent.name());
        Box::pin(super::adoption::run(node, hosts, &agents)).await?;

        let state = node.newest();
        let unknown_tasks =
            Vec::from_iter(agents.iter().flat_map(|agent| unknown_tasks(&state, agent)));
        let silent = agents.iter().filter(|agent| agent.facts.is_none()).count();
        let may_finish =
            restore.may_finish(waited, HOST_RECONNECT_TIMEOUT, silent, unknown_tasks.len());
        {
            let mut known = self.0.lock();
            for task in unknown_tasks
                .iter()
                .filter(|task| !known.unknown_tasks.contains(task))
            {
                warn!(
                    task,
                    "the restored state does not know this task; it stops when the restore is finished"
                );
            }
            *known = RestoreStatus {
                restored_at: None,
                rehearsal: None,
                finishes_at: Some(seconds(
                    clock::now().after(restore.grace.saturating_sub(waited)),
                )),
                silent_hosts: Some(count(silent).unsigned_abs()),
                unknown_tasks,
            };
        }
        if may_finish && node.write(Command::FinishRestore).await?.is_ok() {
            info!(silent, "the restore is finished");
        }
        Ok(())
    }
}

fn unknown_tasks(state: &ClusterState, agent: &RoleReport) -> Vec<String> {
    let Some(facts) = &agent.facts else {
        return Vec::new();
    };
    let tasks = facts.agent.iter().flat_map(|agent| &agent.tasks);
    let unknown = tasks.filter(|task| {
        state
            .tasks
            .get(&TaskId::new(task.id()))
            .is_none_or(|known| known.stopped())
    });
    let named = unknown.map(|task| {
        format!(
            "{} of {} on {} ({})",
            task.id(),
            task.task_definition(),
            facts.host_name(),
            agent
                .address
                .as_deref()
                .unwrap_or("joined after the backup")
        )
    });
    named.collect()
}

async fn announce(state: &ClusterState, restore: &Restore, hosts: &Hosts, config: &Config) {
    let Some(remote) = &config.remote else { return };
    let instances = state.registered_hosts();
    let absent = instances.filter(|host| !hosts.is_attending(Role::Agent, host.id.as_str()));
    let agents = absent.filter_map(|instance| {
        Some(SocketAddr::new(
            instance.address.parse().ok()?,
            announcement::AGENT_PORT,
        ))
    });
    let mut nodes = state
        .load_balancer_nodes
        .values()
        .filter(|node| hosts.is_attending(Role::LoadBalancer, node.id.as_str()));
    let back = Vec::from_iter(nodes.by_ref().flat_map(|node| &node.location.addresses));
    let absent = restore
        .load_balancers
        .iter()
        .filter(|address| !back.contains(address));
    let load_balancers = absent
        .map(|address| SocketAddr::new(IpAddr::V4(*address), announcement::LOAD_BALANCER_PORT));
    for to in Vec::from_iter(agents.chain(load_balancers)) {
        if let Err(error) = announcement::send(remote.bind.ip(), &remote.endpoint, to).await {
            debug!(%to, %error, "a host is not told of this server");
        }
    }
}
