//! Finds out whether the control plane that wrote a backup still runs. See docs/design/0042-copies-of-a-server.md.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use roadstead_client::{Credentials, DEFAULT_PORT, Endpoint};
use roadstead_core::ClusterState;
use roadstead_core::state::join::Role;
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::console::{ControlPlaneMember, DescribeControlPlaneRequest};
use tokio::time::{sleep, timeout};

use crate::pki::{self, Holder};

/// Outlasts an election. A restore after a disaster waits this long for silent addresses.
const TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const CERTIFICATE_LIFETIME: Duration = Duration::from_hours(1);
const MAX_GUESSED_HOSTS: usize = 100;

/// The servers of the control plane that wrote a backup.
#[derive(Debug)]
pub struct Original {
    endpoints: BTreeSet<Endpoint>,
    credentials: Credentials,
}

impl Original {
    /// `members` are the endpoints in the backup's manifest.
    pub(super) fn new(state: &ClusterState, mut members: Vec<String>) -> io::Result<Self> {
        // Older manifests have none, and the state lacks the first server. That one usually shares its host with an agent.
        if members.is_empty() {
            let hosts = state.container_instances.values().take(MAX_GUESSED_HOSTS);
            let addresses = hosts.filter_map(|host| host.address.parse().ok());
            members.extend(
                addresses.map(|ip| format!("https://{}", SocketAddr::new(ip, DEFAULT_PORT))),
            );
            members.extend(state.servers.values().map(|server| server.endpoint.clone()));
        }

        // Only TLS proves that a server belongs to the same control plane.
        let endpoints = members
            .iter()
            .filter_map(|text| text.parse::<Endpoint>().ok());
        let holder = Holder::joining(state, Role::Operator, "restore");
        Ok(Self {
            endpoints: endpoints
                .filter(|endpoint| endpoint.host().is_some())
                .collect(),
            credentials: pki::issue(state, &holder, CERTIFICATE_LIFETIME)
                .map_err(io::Error::other)?,
        })
    }

    /// Returns a server that reports a leader.
    pub async fn find(&self) -> Option<Endpoint> {
        let calls = self
            .endpoints
            .iter()
            .map(|endpoint| timeout(TIMEOUT, self.wait_for_leader(endpoint)));
        let mut calls = FuturesUnordered::from_iter(calls);
        while let Some(outcome) = calls.next().await {
            if let Ok(Some(endpoint)) = outcome {
                return Some(endpoint);
            }
        }
        None
    }

    async fn wait_for_leader(&self, endpoint: &Endpoint) -> Option<Endpoint> {
        let channel = endpoint.connect(Some(&self.credentials)).await.ok()?;
        let mut client = ConsoleClient::new(channel);
        loop {
            let status = client
                .describe_control_plane(DescribeControlPlaneRequest {})
                .await;
            if status
                .ok()?
                .into_inner()
                .members
                .iter()
                .any(ControlPlaneMember::leader)
            {
                return Some(endpoint.clone());
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
