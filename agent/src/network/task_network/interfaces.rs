//! The names of an agent's interfaces in the task network. The kernel takes 15 bytes, so they begin with a hash of the agent's name.

use roadstead_client::proto::agent::Transport;
use sha2::{Digest as _, Sha256};

use crate::runtime::ContainerId;

/// Names the interfaces of one agent.
#[derive(Debug, Clone, Copy)]
pub(in crate::network) struct Interfaces {
    /// Tells the agents of a machine apart; also the metric of this one's routes.
    pub(super) tag: u16,
}

impl Interfaces {
    pub(in crate::network) fn of(agent: &str) -> Self {
        Self {
            tag: (hash(agent) >> 48) as u16,
        }
    }

    /// Returns the host's end of a task's veth pair.
    pub(in crate::network) fn of_task(self, id: &ContainerId) -> String {
        self.named(&format!("t{:08x}", hash(&id.to_string()) >> 32))
    }

    /// Returns the host's end of the veth pair to the agent's own namespace.
    pub(super) fn of_agent(self) -> String {
        self.named("tagent")
    }

    /// Returns a pattern for nftables that covers both kinds.
    pub(in crate::network) fn of_tasks(self) -> String {
        self.named("t*")
    }

    pub(super) fn of_tunnel(self, transport: Transport) -> String {
        self.named(if transport == Transport::Wireguard {
            "wg"
        } else {
            "vxlan"
        })
    }

    fn named(self, end: &str) -> String {
        format!("rs{:04x}{end}", self.tag)
    }
}

/// Returns a number for a text that is the same in every version.
pub(super) fn hash(text: &str) -> u64 {
    Sha256::digest(text)[..8]
        .iter()
        .fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}
