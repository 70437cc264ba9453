//! Container instances: the hosts, as their agents register them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use imbl::ordmap::DiffItem;
use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::task::StopCode;
use crate::id::{ClusterName, ContainerInstanceId, ServiceName, TaskId};
use crate::resources::Resources;
use crate::{Event, Rejection, Timestamp};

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
    /// The last agent that was rejected because it claimed this instance from another address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejected_clone: Option<RejectedClone>,
    /// The cluster in its agent's settings, once `ctl instance move` has overridden that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub configured_cluster: Option<ClusterName>,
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
}

/// An agent that stalls for less than this keeps its instance, even while a clone is trying to register.
pub const SILENT_BEFORE_MOVING: Duration = Duration::from_secs(15);
/// Longer than a new leader takes to notice that the old address of a moved host is silent.
const CERTAIN_OVERLAP: Duration = Duration::from_secs(30);

const MOST_ATTRIBUTES: usize = 50;
const LONGEST_ATTRIBUTE: usize = 128;
/// Attribute prefixes reserved for agents to describe a host and its capabilities.
const OF_AGENTS: [&str; 2] = ["ecs.", "roadstead."];

fn check_attributes(attributes: &[(String, String)]) -> Result<(), Rejection> {
    let named = |name: &str| {
        let fits = |one: char| one.is_ascii_alphanumeric() || "-_./\\".contains(one);
        (1..=LONGEST_ATTRIBUTE).contains(&name.len()) && name.chars().all(fits)
    };
    for (name, value) in attributes {
        if !named(name) {
            return Err(Rejection::invalid(format!(
                "The name of an attribute has 1 to {LONGEST_ATTRIBUTE} letters, digits and characters of -_./\\; '{name}' has others."
            )));
        }
        if OF_AGENTS.iter().any(|begin| name.starts_with(begin)) {
            return Err(Rejection::invalid(format!(
                "Only the agent says what {name} is: choose a name that does not begin with {}.",
                OF_AGENTS.join(" or ")
            )));
        }
        if value.len() > LONGEST_ATTRIBUTE || value.chars().any(char::is_control) {
            return Err(Rejection::invalid(format!(
                "The value of attribute {name} may have at most {LONGEST_ATTRIBUTE} characters, on one line."
            )));
        }
    }
    Ok(())
}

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
    #[must_use]
    pub fn is_connected(&self, host: &ContainerInstanceId) -> bool {
        self.container_instances
            .get(host)
            .is_some_and(|host| host.agent_connected)
    }

    /// Returns a host's name, or its ID if the host is forgotten.
    #[must_use]
    pub fn host_name<'a>(&'a self, host: &'a ContainerInstanceId) -> &'a str {
        self.container_instances
            .get(host)
            .map_or(host.as_str(), |host| &host.host_name)
    }

    /// Returns the instances whose agents need an update, skipping structure that the two states share.
    pub fn instances_to_tell_since<'a>(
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

    pub(super) fn register_container_instance(
        &mut self,
        mut registration: InstanceRegistration,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let id = registration.id.clone();
        let known = self.container_instances.get(&id);
        let moved = known.filter(|known| known.configured_cluster.is_some());
        let configured_cluster =
            moved.map(|known| std::mem::replace(&mut registration.cluster, known.cluster.clone()));
        self.active_cluster(&registration.cluster)?;
        if known.is_some_and(|known| known.cluster != registration.cluster) {
            return Err(Rejection::client(format!(
                "Container instance {id} is registered in another cluster. Deregister it there first."
            )));
        }
        if known.is_some_and(|known| known.status == InstanceStatus::Inactive) {
            return Err(Rejection::client(format!(
                "Container instance {id} was deregistered. To bring the host back, run `ctl agent delete` there and start \
                 its agent again: it registers as a new instance."
            )));
        }
        // A host that registers again keeps its status and tasks.
        let kept = known;
        let instance = ContainerInstance {
            status: kept.map_or(InstanceStatus::Active, |known| known.status),
            registered_at: kept.map_or(at, |known| known.registered_at),
            reserved: kept.map(|known| known.reserved.clone()).unwrap_or_default(),
            agent_connected: true,
            connection_changed_at: at,
            desired_version: self.version,
            id: registration.id,
            cluster: registration.cluster,
            host_name: registration.host_name,
            address: registration.address,
            agent_version: registration.agent_version,
            registered: registration.registered,
            attributes: registration.attributes,
            network_namespace: registration.network_namespace,
            drained_by: kept.map_or_else(BTreeSet::new, |known| known.drained_by.clone()),
            disk_pressure: kept.is_some_and(|known| known.disk_pressure),
            rejected_clone: kept.and_then(|known| known.rejected_clone.clone()),
            configured_cluster,
            given_attributes: kept
                .map_or_else(BTreeMap::new, |known| known.given_attributes.clone()),
        };
        self.container_instances
            .insert(id.clone(), Arc::new(instance));
        self.routing_version = self.version;
        Ok(vec![Event::ContainerInstanceRegistered(id)])
    }

    pub(super) fn set_agent_connected(
        &mut self,
        id: &ContainerInstanceId,
        connected: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let instance = self.usable_instance(id)?;
        if instance.agent_connected == connected {
            return Ok(Vec::new());
        }
        instance.agent_connected = connected;
        instance.connection_changed_at = at;
        // Update routing: targets are checked more closely while their agent is disconnected.
        self.routing_version = self.version;
        Ok(vec![Event::ContainerInstanceChanged(id.clone())])
    }

    pub(super) fn report_instance_condition(
        &mut self,
        id: &ContainerInstanceId,
        condition: InstanceCondition,
    ) -> Result<Vec<Event>, Rejection> {
        let instance = self.usable_instance(id)?;
        match condition {
            InstanceCondition::DiskPressure(pressure) => instance.disk_pressure = pressure,
            InstanceCondition::Cloned(clone) => instance.rejected_clone = Some(clone),
        }
        Ok(vec![Event::ContainerInstanceChanged(id.clone())])
    }

    pub(super) fn set_container_instance_status(
        &mut self,
        id: &ContainerInstanceId,
        status: InstanceStatus,
    ) -> Result<Vec<Event>, Rejection> {
        if status == InstanceStatus::Inactive {
            return Err(Rejection::invalid(
                "Container instance status should be one of [ACTIVE,DRAINING]",
            ));
        }
        let instance = self.usable_instance(id)?;
        if instance.status == status && instance.drained_by.is_empty() {
            return Ok(Vec::new());
        }
        instance.status = status;
        instance.drained_by.clear();
        self.forget_move_failures(id);
        Ok(vec![Event::ContainerInstanceChanged(id.clone())])
    }

    pub(super) fn change_attributes(
        &mut self,
        id: &ContainerInstanceId,
        added: Vec<(String, String)>,
        removed: &[String],
    ) -> Result<Vec<Event>, Rejection> {
        check_attributes(&added)?;
        let instance = self.usable_instance(id)?;
        let mut attributes = instance.given_attributes.clone();
        let of_agent = |name: &&String| {
            instance.attributes.contains_key(*name) && !attributes.contains_key(*name)
        };
        if let Some(name) = removed.iter().find(of_agent) {
            return Err(Rejection::invalid(format!(
                "Attribute {name} is in the settings of the host's agent: take it out there, or give it another value here."
            )));
        }
        attributes.extend(added);
        attributes.retain(|name, _| !removed.contains(name));
        if attributes.len() > MOST_ATTRIBUTES {
            return Err(Rejection::invalid(format!(
                "A container instance may be given at most {MOST_ATTRIBUTES} attributes."
            )));
        }
        if attributes == instance.given_attributes {
            return Ok(Vec::new());
        }
        instance.given_attributes = attributes;
        Ok(vec![Event::ContainerInstanceChanged(id.clone())])
    }

    pub(super) fn deregister_container_instance(
        &mut self,
        id: &ContainerInstanceId,
        force: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        self.usable_instance(id)?;
        let orphans: Vec<TaskId> = self.live_tasks_on(id).map(|task| task.id.clone()).collect();
        if !force {
            // Every reason is given, because force overrides all of them.
            let reasons = [
                (!orphans.is_empty()).then(|| {
                    "Found running tasks on the instance. Stop them, or deregister with force."
                        .to_owned()
                }),
                self.stranded_volumes(id),
                self.check_snapshots_are_expendable(id)
                    .err()
                    .map(|rejection| rejection.message),
            ];
            let reasons = Vec::from_iter(reasons.into_iter().flatten());
            if !reasons.is_empty() {
                return Err(Rejection::invalid(reasons.join(" ")));
            }
        }
        self.forget_storage_on(id);
        self.fence_lost_writers(id);
        let mut events = vec![Event::ContainerInstanceDeregistered(id.clone())];
        // Drain first, so that stopping a critical daemon is not mistaken for a failure.
        self.set_container_instance_status(id, InstanceStatus::Draining)?;
        for task in orphans {
            let reason = "Container instance deregistration forced by user";
            events.extend(self.end_task(&task, StopCode::UserInitiated, reason, at));
        }
        let instance = self.usable_instance(id)?;
        instance.status = InstanceStatus::Inactive;
        instance.drained_by.clear();
        instance.agent_connected = false;
        instance.connection_changed_at = at;
        Ok(events)
    }

    /// Returns the instance, unless it is unknown or deregistered.
    pub(super) fn usable_instance(
        &mut self,
        id: &ContainerInstanceId,
    ) -> Result<&mut ContainerInstance, Rejection> {
        self.container_instances
            .get_mut(id)
            .filter(|instance| instance.status != InstanceStatus::Inactive)
            .map(Arc::make_mut)
            .ok_or_else(|| Rejection::client("The referenced container instance was not found."))
    }
}
