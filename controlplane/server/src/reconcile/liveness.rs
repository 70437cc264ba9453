//! Detects heartbeat timeouts. Silent agents get no new tasks, and silent load balancers are no longer waited for.

use std::io::ErrorKind;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_client::Endpoint;
use roadstead_core::{ClusterState, Command};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::leader::{LeaderTerm, LeaderTerms};
use crate::raft::log::Log;
use crate::{Config, clock};

/// Allows for one lost packet.
const HOST_TIMEOUT: Duration = Duration::from_millis(1500);

/// Checks the hosts of all servers after each election, because the loss of one of them is the usual cause.
///
/// A host accepts or refuses a connection even if its server has stopped or hangs. Its agent then keeps its time to find the new leader.
pub(crate) async fn check_server_hosts<L: Log>(log: &L, mut terms: LeaderTerms<L>) {
    while let Some(term) = terms.next().await {
        let servers = log.servers().borrow().clone();
        let servers = servers.iter().filter_map(|text| text.parse().ok());
        let lost = join_all(servers.map(lost_host)).await;

        let state = log.newest();
        for host in lost.into_iter().flatten() {
            for agent in state.agents_at(&host) {
                term.presence.host_is_lost(&agent.id);
            }
        }
        term.ended.cancelled().await;
    }
}

async fn lost_host(server: Endpoint) -> Option<String> {
    let (host, Endpoint::Tls { port, .. }) = (server.host()?, &server) else {
        return None;
    };
    // A slow resolver says nothing about the host.
    let address = lookup_host((host, *port)).await.ok()?.next()?;
    let is_lost = match timeout(HOST_TIMEOUT, TcpStream::connect(address)).await {
        Ok(connected) => connected.is_err_and(|error| error.kind() == ErrorKind::HostUnreachable),
        Err(_elapsed) => true,
    };
    is_lost.then(|| host.to_owned())
}

pub(super) fn decide(
    state: &ClusterState,
    leader_term: &LeaderTerm,
    config: &Config,
) -> Vec<Command> {
    let at = clock::now();
    let presence = &leader_term.presence;
    let agents = state.registered_hosts().filter_map(|instance| {
        let connected = presence.agent_silence(&instance.id) < config.agent_timeout;
        // Only mark an agent connected again if it has a session with this leader.
        let changed = connected != instance.agent_connected
            && (!connected || presence.agent(&instance.id).is_some());
        changed.then(|| Command::SetAgentConnected {
            id: instance.id.clone(),
            connected,
            at,
        })
    });
    let nodes = state
        .load_balancer_nodes
        .keys()
        .filter(|node| presence.node_silence(node) >= config.load_balancer_timeout)
        .map(|node| Command::ForgetLoadBalancerNode { node: node.clone() });
    agents.chain(nodes).collect()
}
