//! Container instances: the hosts, as their agents register them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use imbl::ordmap::DiffItem;
use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::Timestamp;
use crate::id::{ClusterName, ContainerInstanceId, ServiceName};
use crate::resources::Resources;

/// Whether an instance accepts tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceStatus {
    Active,
    /// Accepts no new tasks, and service tasks move elsewhere.
    Draining,
    /// Deregistered, but can still be described for a while.
    Inactive,
}

/// The host details that an agent sends when it registers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRegistration {
    pub id: ContainerInstanceId,
    pub cluster: ClusterName,
    pub host_name: String,
    /// The address at which its tasks' host ports are reachable.
    pub address: String,
    pub agent_version: String,
    /// The host's resources. `ports` lists the ports that tasks may not use.
    pub registered: Resources,
    pub attributes: BTreeMap<String, String>,
    /// Processes in the same namespace share the host's ports. Empty if the agent does not report it.
    #[serde(default)]
    pub network_namespace: String,
}

/// A host and its reserved resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerInstance {
    pub id: ContainerInstanceId,
    pub cluster: ClusterName,
    pub host_name: String,
    pub address: String,
    pub agent_version: String,
    pub registered: Resources,
    pub attributes: BTreeMap<String, String>,
    /// Processes in the same namespace share the host's ports. Empty if the agent does not report it.
    #[serde(default)]
    pub network_namespace: String,
    pub status: InstanceStatus,
    pub agent_connected: bool,
    pub registered_at: Timestamp,
    pub connection_changed_at: Timestamp,
    /// Invariant: the sum over the tasks placed here that have not stopped.
    pub reserved: Resources,
    /// The state version at which the agent's desired tasks last changed.
    pub desired_version: u64,
    /// User-defined attributes, which override the agent's.
    #[serde(default)]
    pub given_attributes: BTreeMap<String, String>,
    /// The critical daemons whose failure drained the instance. It becomes active again once all have recovered. Empty
    /// if a user drained it.
    #[serde(default)]
    pub drained_by: BTreeSet<ServiceName>,
    /// Whether its agent reports a nearly full disk. It then gets no new tasks, except those of daemons.
    #[serde(default)]
    pub disk_pressure: bool,
    #[serde(default, skip_serializing_if = "HostLoad::is_default")]
    pub load: HostLoad,
    /// The last agent that was rejected because it claimed this instance from another address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejected_clone: Option<RejectedClone>,
    /// The cluster in its agent's settings, once `ctl instance move` has overridden that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configured_cluster: Option<ClusterName>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<(String, String)>,
}

/// An agent's measurements, as far as placement needs them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostLoad {
    /// How much more memory its tasks use than they reserve, in coarse steps.
    pub excess_memory_mib: u32,
    pub shortage: Option<Shortage>,
}

impl HostLoad {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// A resource that a host has nearly used up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Shortage {
    Memory,
    Processes,
    /// Entries of the kernel's connection tracking table. This alone does not keep tasks away.
    Connections,
}

/// An agent that has the identity of an instance, but another address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedClone {
    pub address: String,
    pub first_seen_at: Timestamp,
    pub seen_at: Timestamp,
}

impl RejectedClone {
    /// A clone keeps trying to register, and is recorded again at most this often.
    pub const RECORDED_EVERY: Duration = Duration::from_secs(30);

    /// Returns whether the clone is probably still running.
    #[must_use]
    pub fn is_recent(&self, now: Timestamp) -> bool {
        now.since(self.seen_at) < 2 * Self::RECORDED_EVERY
    }
}

/// Something that the leader has learned about an instance.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceCondition {
    DiskPressure(bool),
    Cloned(RejectedClone),
    Load(HostLoad),
}

/// An agent that stalls for less than this keeps its instance, even while a clone is trying to register.
pub const SILENT_BEFORE_MOVING: Duration = Duration::from_secs(15);
/// Longer than a new leader takes to notice that the old address of a moved host is silent.
const CERTAIN_OVERLAP: Duration = Duration::from_secs(30);

impl ContainerInstance {
    /// Returns whether the instance accepts new tasks.
    #[must_use]
    pub fn takes_tasks(&self) -> bool {
        self.status == InstanceStatus::Active && self.agent_connected
    }

    /// Returns whether it is active, or will be again when its critical daemons have recovered.
    #[must_use]
    pub fn is_in_service(&self) -> bool {
        self.status == InstanceStatus::Active || !self.drained_by.is_empty()
    }

    /// Returns whether the instance accepts new daemon tasks.
    #[must_use]
    pub fn takes_daemons(&self) -> bool {
        self.is_in_service() && self.agent_connected
    }

    /// Returns whether an agent that registers as this instance from `address` must be treated as a clone.
    ///
    /// A host whose address has changed looks the same, until its old address has been silent for a while.
    #[must_use]
    pub fn is_cloned_at(&self, address: &str, now: Timestamp) -> bool {
        let may_be_alive =
            self.agent_connected || now.since(self.connection_changed_at) < SILENT_BEFORE_MOVING;
        // A clone that has run beside the original must not take over while the original reboots.
        let ran_beside = self.clone_at(address, now).is_some_and(|clone| {
            self.connection_changed_at.since(clone.first_seen_at) > CERTAIN_OVERLAP
        });
        self.status != InstanceStatus::Inactive
            && self.address != address
            && (may_be_alive || ran_beside)
    }

    /// Returns the rejected clone at this address, while it keeps trying to register.
    #[must_use]
    pub fn clone_at(&self, address: &str, now: Timestamp) -> Option<&RejectedClone> {
        let clone = self.rejected_clone.as_ref();
        clone.filter(|clone| clone.address == address && clone.is_recent(now))
    }

    /// Returns the value of a custom or built-in attribute.
    #[must_use]
    pub fn attribute(&self, name: &str) -> Option<&str> {
        // Host names need not be unique.
        if name == "roadstead.instance-id" {
            return Some(self.id.as_str());
        }
        let given = self.given_attributes.get(name);
        given
            .or_else(|| self.attributes.get(name))
            .map(String::as_str)
    }

    /// Returns all its attributes by name.
    #[must_use]
    pub fn all_attributes(&self) -> BTreeMap<&str, &str> {
        let both = self.attributes.iter().chain(&self.given_attributes);
        both.map(|(name, value)| (name.as_str(), value.as_str()))
            .collect()
    }
}

impl ClusterState {
    /// Returns the resources that tasks can reserve on a host.
    #[must_use]
    pub fn capacity_of<'a>(&self, host: &'a ContainerInstance) -> Cow<'a, Resources> {
        let mut capacity = Cow::Borrowed(&host.registered);
        if let Some(percent) = self.settings.cpu_overcommit_percent {
            capacity.to_mut().cpu_units = host.registered.cpu_units.saturating_mul(percent) / 100;
        }
        capacity
    }

    /// Returns the memory with which a host registers. One that an earlier version has registered without a reserve keeps its
    /// capacity, because its tasks and their rollouts may need all of it.
    #[must_use]
    pub fn memory_after_reserve(
        &self,
        host: &ContainerInstanceId,
        total_mib: u32,
        reserve_mib: u32,
    ) -> u32 {
        // The total varies a little with the kernel.
        let has_no_reserve = self
            .container_instances
            .get(host)
            .is_some_and(|known| known.registered.memory_mib.abs_diff(total_mib) < reserve_mib / 2);
        if has_no_reserve {
            total_mib
        } else {
            total_mib.saturating_sub(reserve_mib)
        }
    }

    #[must_use]
    pub fn is_connected(&self, host: &ContainerInstanceId) -> bool {
        self.container_instances
            .get(host)
            .is_some_and(|host| host.agent_connected)
    }

    /// Returns the registered instances on the host that has this address or DNS name.
    pub fn agents_at<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a ContainerInstance> {
        self.registered_hosts().filter(move |agent| {
            host == agent.address || host.split('.').next() == Some(&agent.host_name)
        })
    }

    /// Returns the instances of all clusters that are not deregistered.
    pub fn registered_hosts(&self) -> impl Iterator<Item = &ContainerInstance> {
        let hosts = self.container_instances.values().map(|host| &**host);
        hosts.filter(|host| host.status != InstanceStatus::Inactive)
    }

    /// Returns a host's name, or its ID if the host is forgotten.
    #[must_use]
    pub fn host_name<'a>(&'a self, host: &'a ContainerInstanceId) -> &'a str {
        self.container_instances
            .get(host)
            .map_or(host.as_str(), |host| &host.host_name)
    }

    /// Returns the instances whose agents need an update, skipping structure that the two states share.
    pub fn instances_to_notify_since<'a>(
        &'a self,
        before: &'a Self,
    ) -> impl Iterator<Item = &'a ContainerInstanceId> {
        let changes = before.container_instances.diff(&self.container_instances);
        changes.filter_map(|change| match change {
            DiffItem::Update { old, new } => {
                (old.1.desired_version != new.1.desired_version).then_some(new.0)
            }
            DiffItem::Add(id, _) | DiffItem::Remove(id, _) => Some(id),
        })
    }
}
