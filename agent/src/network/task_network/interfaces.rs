//! Interface names in the task network. They use a hash of the agent's name to fit the kernel's 15-byte limit.

use roadstead_client::proto::agent::Transport;
use sha2::{Digest as _, Sha256};

use crate::task::ContainerId;

/// Names the interfaces of one agent.
#[derive(Debug, Clone, Copy)]
pub(in crate::network) struct Interfaces {
    /// Distinguishes agents on the same host. Also determines the metric of this agent's routes.
    pub(super) tag: u16,
}

impl Interfaces {
    pub(in crate::network) fn for_agent(agent: &str) -> Self {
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

    /// Returns an nftables pattern that matches the task interfaces and the agent's interface.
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

/// Returns a hash that is stable across versions.
pub(super) fn hash(text: &str) -> u64 {
    Sha256::digest(text)[..8]
        .iter()
        .fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}
