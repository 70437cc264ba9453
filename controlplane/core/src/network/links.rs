//! Decides how each two hosts reach each other, by the probes that each has received from the other.
//!
//! A probe goes one way, so the verdict can say which host drops what. A better link counts at once and a worse one only when it
//! lasts. While an agent is away its links stay as they are: the kernel carries them without it.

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

/// The size of the largest probe that a host has lately received from each other one, by each transport.
pub type Received = BTreeMap<(ContainerInstanceId, Transport), u32>;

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
        reports: &BTreeMap<ContainerInstanceId, Received>,
        now: Timestamp,
    ) -> Vec<Command> {
        let connected = state.members().filter(|one| one.instance.agent_connected);
        let hosts: Vec<_> = connected
            .filter_map(|one| Some((one, reports.get(&one.instance.id)?)))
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
                if worth(&link) > known.and_then(worth)
                    || now.since(since) >= probe_interval(state) * ROUNDS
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
    (one, at_one): &(Member, &Received),
    (other, at_other): &(Member, &Received),
) -> Link {
    let sizes = |transport| {
        let size =
            |at: &Received, from: &Member| at.get(&(from.instance.id.clone(), transport)).copied();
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
