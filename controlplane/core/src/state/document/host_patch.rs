//! The progress of the newest `ctl host patch`.

use serde::{Deserialize, Serialize};

use crate::id::{ContainerInstanceId, ServiceId};
use crate::{ClusterState, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostPatch {
    /// An agent runs each command once for an ID. A resumed run gets a new one.
    pub id: String,
    pub hosts: Vec<ContainerInstanceId>,
    /// The number of finished hosts. The fields below describe the next one.
    pub done: usize,
    pub phase: Phase,
    pub since: Timestamp,
    /// For each phase.
    pub timeout_seconds: u32,
    /// Whether this run has drained the host.
    pub reactivates: bool,
    /// The IDs of the host's roles. The leader forgets a silent load balancer, which must still return.
    pub roles: Vec<String>,
    /// The services that had a healthy task on the host.
    pub services: Vec<ServiceId>,
    pub waiting: Option<String>,
    pub failure: Option<String>,
    pub is_cancelled: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    Checking,
    Draining,
    /// Only for a host with a load balancer.
    Withdrawing,
    Updating,
    Rebooting,
    Rejoining,
    Recovering,
}

impl Phase {
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::Checking => "checking the cluster",
            Self::Draining => "draining",
            Self::Withdrawing => "moving clients to other load balancers",
            Self::Updating => "updating",
            Self::Rebooting => "rebooting",
            Self::Rejoining => "waiting for its roles",
            Self::Recovering => "waiting for its services",
        }
    }
}

impl HostPatch {
    pub const NAME: &str = "newest";

    #[must_use]
    pub fn newest(state: &ClusterState) -> Option<Self> {
        super::readable(state).pop()
    }

    #[must_use]
    pub fn is_running(state: &ClusterState) -> bool {
        Self::newest(state).is_some_and(|run| run.current().is_some())
    }

    /// Returns the host that is being patched, unless the run has ended or failed.
    #[must_use]
    pub fn current(&self) -> Option<&ContainerInstanceId> {
        self.hosts.get(self.done).filter(|_| self.failure.is_none())
    }

    /// Returns the host whose outage is planned.
    #[must_use]
    pub fn rebooting(&self) -> Option<&ContainerInstanceId> {
        self.current()
            .filter(|_| matches!(self.phase, Phase::Rebooting | Phase::Rejoining))
    }
}
