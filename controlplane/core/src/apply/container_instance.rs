//! Registers, updates and deregisters container instances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::advice::DELETE_AGENT;
use crate::id::{ContainerInstanceId, TaskId};
use crate::state::ClusterState;
use crate::state::container_instance::{
    ContainerInstance, InstanceCondition, InstanceRegistration, InstanceStatus,
};
use crate::state::task::StopCode;
use crate::{Event, Rejection, Timestamp};

const MAX_ATTRIBUTES: usize = 50;
const MAX_ATTRIBUTE_LENGTH: usize = 128;
/// Attribute prefixes reserved for agents to describe a host and its capabilities.
const RESERVED_ATTRIBUTE_PREFIXES: [&str; 2] = ["ecs.", "roadstead."];

fn check_attributes(attributes: &[(String, String)]) -> Result<(), Rejection> {
    let named = |name: &str| {
        let fits =
            |character: char| character.is_ascii_alphanumeric() || "-_./\\".contains(character);
        (1..=MAX_ATTRIBUTE_LENGTH).contains(&name.len()) && name.chars().all(fits)
    };
    for (name, value) in attributes {
        if !named(name) {
            return Err(Rejection::invalid(format!(
                "The name of an attribute must have 1 to {MAX_ATTRIBUTE_LENGTH} letters, digits or any of -_./\\; '{name}' is not valid."
            )));
        }
        if RESERVED_ATTRIBUTE_PREFIXES
            .iter()
            .any(|begin| name.starts_with(begin))
        {
            return Err(Rejection::invalid(format!(
                "Only the agent can set {name}: choose a name that does not begin with {}.",
                RESERVED_ATTRIBUTE_PREFIXES.join(" or ")
            )));
        }
        if value.len() > MAX_ATTRIBUTE_LENGTH || value.chars().any(char::is_control) {
            return Err(Rejection::invalid(format!(
                "The value of attribute {name} may have at most {MAX_ATTRIBUTE_LENGTH} characters, on one line."
            )));
        }
    }
    Ok(())
}

impl ClusterState {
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
                "Container instance {id} was deregistered. To bring the host back, {DELETE_AGENT} there and start \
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
            load: kept.map(|known| known.load).unwrap_or_default(),
            rejected_clone: kept.and_then(|known| known.rejected_clone.clone()),
            configured_cluster,
            tags: kept.map_or_else(Vec::new, |known| known.tags.clone()),
            given_attributes: kept
                .map_or_else(BTreeMap::new, |known| known.given_attributes.clone()),
        };
        self.container_instances
            .insert(id.clone(), Arc::new(instance));
        self.note_routes_changed();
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
        self.note_routes_changed();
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
            InstanceCondition::Load(load) => instance.load = load,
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
                "Attribute {name} is in the settings of the host's agent: remove it there, or override its value here."
            )));
        }
        attributes.extend(added);
        attributes.retain(|name, _| !removed.contains(name));
        if attributes.len() > MAX_ATTRIBUTES {
            return Err(Rejection::invalid(format!(
                "A container instance may be given at most {MAX_ATTRIBUTES} attributes."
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
