//! Chooses the link between each pair of hosts, based on the probes that each receives from the other.
//!
//! Probes are one-way, so the result can identify which host drops packets. A better link takes effect immediately, and
//! a worse one only if it persists. Agents send the probes but the kernel carries the traffic, so links are left
//! unchanged when an agent stalls or restarts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::Member;
use crate::id::ContainerInstanceId;
use crate::state::network::{Link, MESH_HOSTS, Mode, NetworkChange, Transport};
use crate::{ClusterState, Command, Timestamp};

/// Number of peers that a host probes per second.
const HOSTS_PER_SECOND: usize = 16;
/// Probe rounds before a link is downgraded. An agent that has just started has not received any probes yet.
const ROUNDS: u32 = 4;
/// An agent without a heartbeat for this long is stalled, and has probably sent no probes either. It sends two a second.
const MAX_REPORT_GAP: Duration = Duration::from_secs(2);

/// Size of the largest probe recently received, by sender and transport.
pub type ReceivedProbes = BTreeMap<(ContainerInstanceId, Transport), u32>;

/// The probe results of one agent session.
#[derive(Debug, Clone, Default)]
pub struct Report {
    received: Arc<ReceivedProbes>,
    updated_at: Timestamp,
    /// Start of the agent's current run of uninterrupted reports.
    steady_since: Timestamp,
}

impl Report {
    /// Records a heartbeat, which only includes results if they have changed.
    pub fn update(&mut self, received: Option<ReceivedProbes>, now: Timestamp) {
        if !self.is_fresh(now) {
            self.steady_since = now;
        }
        if let Some(received) = received {
            self.received = Arc::new(received);
        }
        self.updated_at = now;
    }

    fn is_fresh(&self, now: Timestamp) -> bool {
        now.distance(self.updated_at) < MAX_REPORT_GAP
    }
}

/// Returns the time between two rounds of probes.
#[must_use]
pub fn probe_interval(state: &ClusterState) -> Duration {
    Duration::from_secs(
        state
            .network
            .hosts
            .len()
            .min(MESH_HOSTS)
            .div_ceil(HOSTS_PER_SECOND)
            .max(1) as u64,
    )
}

/// Tracks how long links have been probing worse than their recorded state.
#[derive(Debug, Default)]
pub struct LinkEvaluator {
    worse_since: BTreeMap<(ContainerInstanceId, ContainerInstanceId), Timestamp>,
}

impl LinkEvaluator {
    /// Returns the link changes implied by the connected agents' reports.
    pub fn decide(
        &mut self,
        state: &ClusterState,
        reports: &BTreeMap<ContainerInstanceId, Report>,
        now: Timestamp,
    ) -> Vec<Command> {
        let connected = state
            .members()
            .filter(|member| member.instance.agent_connected);
        let hosts: Vec<_> = connected
            .filter_map(|member| Some((member, reports.get(&member.instance.id)?)))
            .filter(|(_, report)| report.is_fresh(now))
            .collect();
        let before = std::mem::take(&mut self.worse_since);
        let mut commands = Vec::new();
        for (index, one) in hosts.iter().enumerate() {
            for other in hosts[..index]
                .iter()
                .filter(|other| one.0.probes(&other.0) && one.0.can_link_with(&other.0))
            {
                let (known, link) = (state.link(&one.0, &other.0), probed(state, one, other));
                if known.as_ref() == Some(&link) {
                    continue;
                }
                let hosts = (other.0.instance.id.clone(), one.0.instance.id.clone());
                let since = before.get(&hosts).copied().unwrap_or(now);
                let since = since.max(one.1.steady_since).max(other.1.steady_since);
                if worth(&link) > known.as_ref().and_then(worth)
                    || now.distance(since) >= probe_interval(state) * ROUNDS
                {
                    let settings = state.network.settings;
                    commands.push(Command::ChangeNetwork(NetworkChange::SetLink {
                        hosts,
                        link,
                        settings,
                    }));
                } else {
                    self.worse_since.insert(hosts, since);
                }
            }
        }
        commands
    }
}

fn probed(
    state: &ClusterState,
    (one, at_one): &(Member, &Report),
    (other, at_other): &(Member, &Report),
) -> Link {
    let sizes = |transport| {
        let size = |at: &Report, from: &Member| {
            at.received
                .get(&(from.instance.id.clone(), transport))
                .copied()
        };
        (size(at_one, other), size(at_other, one))
    };
    let settings = state.network.settings;
    let mtu = one.facts.mtu.min(other.facts.mtu);
    if settings.mode == Mode::Auto
        && one.meshes_with(other)
        && sizes(Transport::Routes) == (Some(mtu), Some(mtu))
    {
        return Link::Up {
            transport: Transport::Routes,
            mtu,
        };
    }
    let (transport, _) = settings.tunnel();
    let dropped_at = match sizes(transport) {
        (Some(there), Some(back)) => {
            return Link::Up {
                transport,
                mtu: there.min(back),
            };
        }
        (None, Some(_)) => Some(one.instance.id.clone()),
        (Some(_), None) => Some(other.instance.id.clone()),
        (None, None) => None,
    };
    Link::Down { dropped_at }
}

/// Ranks a link: direct routing beats a tunnel, and then a larger MTU wins.
fn worth(link: &Link) -> Option<(Reverse<Transport>, u32)> {
    match link {
        Link::Up { transport, mtu } => Some((Reverse(*transport), *mtu)),
        Link::Down { .. } => None,
    }
}
