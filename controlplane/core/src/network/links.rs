//! Decides how each two hosts reach each other, by the probes that each has received from the other.
//!
//! A probe goes one way, so the verdict can say which host drops what. A better link counts at once and a worse one only when it
//! lasts. Agents send the probes, but the kernel carries the traffic, so the links of an agent that stalls or restarts stay as they are.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use super::Member;
use crate::id::ContainerInstanceId;
use crate::state::network::{Link, Mode, NetworkChange, Transport};
use crate::{ClusterState, Command, Timestamp};

/// A host probes so many others in a second.
const HOSTS_PER_SECOND: usize = 16;
/// A worse verdict counts after so many rounds of probes. An agent that has just started has heard nobody yet.
const ROUNDS: u32 = 4;
/// An agent without a heartbeat for this long is stalled, and has probably sent no probes either. It sends two a second.
const MAX_REPORT_GAP: Duration = Duration::from_secs(2);

/// The size of the largest probe that a host has lately received from each other one, by each transport.
pub type Received = BTreeMap<(ContainerInstanceId, Transport), u32>;

/// The probe results of one agent session.
#[derive(Debug, Clone, Default)]
pub struct Report {
    received: Received,
    updated_at: Timestamp,
    /// Since when the agent has reported without a gap.
    steady_since: Timestamp,
}

impl Report {
    /// Records a heartbeat. It has results only if they have changed.
    pub fn update(&mut self, received: Option<Received>, now: Timestamp) {
        if !self.is_fresh(now) {
            self.steady_since = now;
        }
        if let Some(received) = received {
            self.received = received;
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
    Duration::from_secs(state.network.hosts.len().div_ceil(HOSTS_PER_SECOND).max(1) as u64)
}

/// Remembers since when links have looked worse than the state says.
#[derive(Debug, Default)]
pub struct Judge {
    worse_since: BTreeMap<(ContainerInstanceId, ContainerInstanceId), Timestamp>,
}

impl Judge {
    /// Returns the changes of links that the reports of the connected agents call for.
    pub fn decide(
        &mut self,
        state: &ClusterState,
        reports: &BTreeMap<ContainerInstanceId, Report>,
        now: Timestamp,
    ) -> Vec<Command> {
        let connected = state.members().filter(|one| one.instance.agent_connected);
        let hosts: Vec<_> = connected
            .filter_map(|one| Some((one, reports.get(&one.instance.id)?)))
            .filter(|(_, report)| report.is_fresh(now))
            .collect();
        let before = std::mem::take(&mut self.worse_since);
        let mut commands = Vec::new();
        for (index, one) in hosts.iter().enumerate() {
            for other in hosts[..index]
                .iter()
                .filter(|other| one.0.can_link_with(&other.0))
            {
                let (known, link) = (state.link(&one.0, &other.0), probed(state, one, other));
                if known == Some(&link) {
                    continue;
                }
                let hosts = (other.0.instance.id.clone(), one.0.instance.id.clone());
                let since = before.get(&hosts).copied().unwrap_or(now);
                let since = since.max(one.1.steady_since).max(other.1.steady_since);
                if worth(&link) > known.and_then(worth)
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
    if settings.mode == Mode::Auto && sizes(Transport::Routes) == (Some(mtu), Some(mtu)) {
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

/// Routes are better than a tunnel, and larger packets than smaller ones.
fn worth(link: &Link) -> Option<(Reverse<Transport>, u32)> {
    match link {
        Link::Up { transport, mtu } => Some((Reverse(*transport), *mtu)),
        Link::Down { .. } => None,
    }
}
