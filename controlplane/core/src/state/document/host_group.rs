//! The machines of a capacity provider that has a driver. Only the leader writes this document, and always before it calls the driver.

use serde::{Deserialize, Serialize};

use super::Document;
use crate::id::{ClusterName, ContainerInstanceId};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::{ClusterState, Timestamp};

const MAX_EVENTS: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostGroup {
    pub cluster: ClusterName,
    pub provider: String,
    pub max_hosts: usize,
    pub machines: Vec<Machine>,
    /// Since when some host has been unneeded without interruption.
    pub surplus_since: Option<Timestamp>,
    /// Since when the leader's settings have had no driver for this provider.
    pub driver_missing_since: Option<Timestamp>,
    pub list_failing_since: Option<Timestamp>,
    /// The last failure to obtain a host.
    pub add_failure: Option<Failure>,
    /// The last failure to remove a host.
    pub remove_failure: Option<String>,
    /// Conditions that the last pass found and that need the operator.
    pub problems: Vec<String>,
    /// Oldest first.
    pub events: Vec<GroupEvent>,
}

/// A machine that the driver lists, or has been asked for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    pub id: String,
    pub phase: Phase,
    /// When the phase began. `Requested` and `Booting` count as one.
    pub since: Timestamp,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub instance: Option<ContainerInstanceId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unlisted_since: Option<Timestamp>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The driver may have been asked for it. It is never asked again.
    Requested,
    /// The driver's `add` failed, but may have created the machine.
    Failed,
    /// Requested and listed, but not yet a container instance.
    Booting,
    /// Listed, but neither requested nor a container instance. It could be anything, so it is not removed.
    Unknown,
    Joined,
    Draining,
    Removing,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub message: String,
    pub at: Timestamp,
    /// Consecutive failures.
    pub count: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupEvent {
    pub at: Timestamp,
    /// The id of a machine.
    pub host: String,
    pub instance: Option<ContainerInstanceId>,
    pub message: String,
}

impl HostGroup {
    #[must_use]
    pub fn new(cluster: ClusterName, provider: String) -> Self {
        Self {
            cluster,
            provider,
            max_hosts: 0,
            machines: Vec::new(),
            surplus_since: None,
            driver_missing_since: None,
            list_failing_since: None,
            add_failure: None,
            remove_failure: None,
            problems: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Returns the name of its document.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}/{}", self.cluster, self.provider)
    }

    /// Returns the capacity providers of a cluster that have a driver. It parses no document.
    pub fn providers<'a>(
        state: &'a ClusterState,
        cluster: &'a ClusterName,
    ) -> impl Iterator<Item = &'a str> {
        let keys = state.documents_of(Self::KIND);
        keys.filter_map(move |(key, _)| key.strip_prefix(cluster.as_str())?.strip_prefix('/'))
    }

    /// Records an event. `predicate` continues a sentence about the machine.
    pub(crate) fn record(&mut self, machine: &Machine, predicate: &str, at: Timestamp) {
        self.events.push(GroupEvent {
            at,
            host: machine.id.clone(),
            instance: machine.instance.clone(),
            message: format!("Host {} {predicate}.", machine.id),
        });
        self.events
            .drain(..self.events.len().saturating_sub(MAX_EVENTS));
    }

    /// Failures at the same instant count once.
    pub(crate) fn fail(&mut self, message: String, at: Timestamp) {
        let count = self.add_failure.as_ref().map_or(1, |last| {
            last.count.saturating_add(u32::from(last.at != at))
        });
        self.add_failure = Some(Failure { message, at, count });
    }

    #[must_use]
    pub fn count(&self, phases: &[Phase]) -> usize {
        self.machines
            .iter()
            .filter(|machine| phases.contains(&machine.phase))
            .count()
    }

    /// Returns the hosts that accept tasks.
    pub(crate) fn ready<'a>(&self, state: &'a ClusterState) -> Vec<&'a ContainerInstance> {
        let hosts = self
            .machines
            .iter()
            .filter_map(|machine| machine.host(state));
        hosts
            .filter(|host| host.cluster == self.cluster && host.takes_tasks())
            .collect()
    }
}

impl Machine {
    pub(crate) fn new(id: String, phase: Phase, since: Timestamp) -> Self {
        Self {
            id,
            phase,
            since,
            instance: None,
            unlisted_since: None,
        }
    }

    pub(crate) fn enter(&mut self, phase: Phase, now: Timestamp) {
        (self.phase, self.since) = (phase, now);
    }

    /// Returns its container instance, unless that is deregistered.
    pub(crate) fn host<'a>(&self, state: &'a ClusterState) -> Option<&'a ContainerInstance> {
        let host = state.container_instances.get(self.instance.as_ref()?)?;
        (host.status != InstanceStatus::Inactive).then_some(&**host)
    }
}
