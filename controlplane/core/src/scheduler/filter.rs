//! Whether an instance can take a task, and why not.

use std::fmt;

use crate::resources::{ResourceShortage, Resources};
use crate::state::ClusterState;
use crate::state::container_instance::{ContainerInstance, InstanceStatus, Shortage};
use crate::state::limits::MAX_VOLUMES;
use crate::state::task_definition::Requirement;
use crate::wording::AGENT_ERROR;

/// Why an instance does not fit. Ordered by how close it came to fitting, closest last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ineligible {
    /// Deregistered, and treated as absent.
    Inactive,
    /// The task needs a new volume, but the control plane has reached its volume limit.
    VolumeLimit,
    /// Not in any of the task's capacity providers.
    OtherCapacityProvider,
    /// Not in the zone of any of the task's subnets.
    OtherZone,
    /// Does not match a `memberOf` expression.
    MemberOf,
    /// Another host has a volume that the task needs.
    VolumeElsewhere,
    /// The `sameInstance` constraint keeps the service on another host.
    PinnedElsewhere,
    Draining,
    AgentDisconnected,
    /// Its disk is nearly full.
    DiskPressure,
    /// The task has security groups, and the host has no subnet in the task network.
    NoSecurityGroups,
    /// The platform differs, or the agent lacks a capability that the task definition requires.
    MissingAttribute(Requirement),
    /// It has a task of the same service or group already.
    DistinctInstance,
    Lacks(ResourceShortage),
    /// Its agent reports that memory or processes are running out.
    Short(Shortage),
    /// Its tasks use the memory that they have not reserved.
    MemoryInUse,
    /// The free room is held for the successor of another task.
    Held(ResourceShortage),
    /// A load balancer on the same host listens on a port that the task needs.
    PortOfListener(u16),
    /// A critical daemon has to run there first.
    AwaitsDaemon,
}

impl Ineligible {
    /// Returns whether other tasks take up the room.
    pub(crate) fn is_full(self) -> bool {
        matches!(self, Self::Lacks(_) | Self::MemoryInUse | Self::Held(_))
    }

    /// Returns the reason of a `RunTask` failure.
    #[must_use]
    pub fn failure_reason(self) -> &'static str {
        match self {
            Self::Inactive => "INACTIVE",
            Self::OtherCapacityProvider => "CAPACITY",
            Self::VolumeElsewhere | Self::VolumeLimit => "VOLUME",
            Self::OtherZone => "LOCATION",
            Self::PinnedElsewhere => "SameInstance placement constraint unsatisfied.",
            Self::Draining => "DRAINING",
            Self::DiskPressure => "RESOURCE:DISK",
            Self::NoSecurityGroups => "RESOURCE:ENI",
            Self::AgentDisconnected => "AGENT",
            Self::MissingAttribute(_) => "ATTRIBUTE",
            Self::MemberOf => "MemberOf placement constraint unsatisfied.",
            Self::DistinctInstance => "DistinctInstance placement constraint unsatisfied.",
            Self::AwaitsDaemon => "DAEMON",
            Self::Lacks(ResourceShortage::Gpu) => "RESOURCE:GPU",
            Self::Lacks(ResourceShortage::Cpu) => "RESOURCE:CPU",
            Self::Lacks(ResourceShortage::Memory) | Self::MemoryInUse | Self::Short(_) => {
                "RESOURCE:MEMORY"
            }
            Self::Held(lack) => Self::Lacks(lack).failure_reason(),
            Self::Lacks(ResourceShortage::Ports) | Self::PortOfListener(_) => "RESOURCE:PORTS",
        }
    }

    /// Returns extra detail for the failure reason.
    #[must_use]
    pub fn detail(self) -> Option<String> {
        match self {
            Self::MissingAttribute(required) => Some(format!("there is no attribute {required}")),
            Self::OtherCapacityProvider => {
                Some("it is in none of the capacity providers of the task".to_owned())
            }
            Self::VolumeElsewhere => {
                Some("another container instance has a volume that the task needs".to_owned())
            }
            Self::PortOfListener(port) => Some(format!(
                "a load balancer on this host listens on port {port}"
            )),
            Self::AwaitsDaemon => Some("a critical daemon does not run there yet".to_owned()),
            Self::VolumeLimit
            | Self::DiskPressure
            | Self::OtherZone
            | Self::NoSecurityGroups
            | Self::Short(_)
            | Self::MemoryInUse
            | Self::Held(_) => Some(format!("it {self}")),
            Self::MemberOf
            | Self::PinnedElsewhere
            | Self::DistinctInstance
            | Self::Inactive
            | Self::Draining
            | Self::AgentDisconnected
            | Self::Lacks(_) => None,
        }
    }
}

impl fmt::Display for Ineligible {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Inactive => "is deregistered",
            Self::VolumeLimit => {
                return write!(
                    formatter,
                    "cannot create the task's volume, because the control plane has reached its limit of {MAX_VOLUMES} volumes"
                );
            }
            Self::OtherCapacityProvider => "is in none of the capacity providers of your task",
            Self::VolumeElsewhere => "does not have a volume that your task needs",
            Self::PinnedElsewhere => {
                "is not the instance that the sameInstance placement constraint keeps the service on"
            }
            Self::Draining => "is draining",
            Self::OtherZone => "is not in the availability zone of any of the task's subnets",
            Self::DiskPressure => "is low on disk space",
            Self::Short(Shortage::Memory) => "is low on memory",
            Self::Short(Shortage::Processes) => "is close to its limit of processes",
            Self::Short(Shortage::Connections) => "is close to its limit of connections",
            Self::MemoryInUse => "has insufficient memory available, because its tasks use more than they reserve",
            Self::Held(lack) => return write!(formatter, "{}, because it holds room for a task that restarts", Self::Lacks(*lack)),
            Self::NoSecurityGroups => {
                "has no subnet in the task network, so it cannot enforce security groups"
            }
            Self::MemberOf => "does not satisfy a memberOf placement constraint",
            Self::DistinctInstance => {
                "already has a task that the distinctInstance placement constraint keeps apart"
            }
            Self::AwaitsDaemon => "is waiting for a critical daemon to run",
            Self::AgentDisconnected => AGENT_ERROR,
            Self::MissingAttribute(required) => {
                write!(formatter, "is missing an attribute required by your task: {required}")?;
                return formatter.write_str(required.origin());
            }
            Self::Lacks(ResourceShortage::Gpu) => "has insufficient GPU resource available",
            Self::Lacks(ResourceShortage::Cpu) => "has insufficient CPU units available",
            Self::Lacks(ResourceShortage::Memory) => "has insufficient memory available",
            Self::Lacks(ResourceShortage::Ports) => "is already using a port required by your task",
            Self::PortOfListener(port) => {
                return write!(
                    formatter,
                    "is already using a port required by your task: a load balancer there listens on {port}"
                );
            }
        })
    }
}

/// Returns why `instance` cannot run a task with the `needed` resources and `required` attributes, given that
/// `reserved` is in use. Returns `None` if the task fits.
pub(super) fn ineligible(
    state: &ClusterState,
    instance: &ContainerInstance,
    reserved: &Resources,
    needed: &Resources,
    required: &[Requirement],
) -> Option<Ineligible> {
    let missing = required
        .iter()
        .find(|requirement| !requirement.met_by(instance));
    match instance.status {
        InstanceStatus::Inactive => Some(Ineligible::Inactive),
        InstanceStatus::Draining => Some(Ineligible::Draining),
        InstanceStatus::Active if !instance.agent_connected => Some(Ineligible::AgentDisconnected),
        InstanceStatus::Active => match missing {
            Some(required) => Some(Ineligible::MissingAttribute(*required)),
            None if lacks_subnet(state, instance, required) => Some(Ineligible::NoSecurityGroups),
            None => lack(state, instance, reserved, needed),
        },
    }
}

/// Returns whether a task in `awsvpc` mode would run on `instance` without its security groups.
///
/// A control plane in which no host has joined the task network predates security groups.
pub(crate) fn lacks_subnet(
    state: &ClusterState,
    instance: &ContainerInstance,
    required: &[Requirement],
) -> bool {
    required.iter().any(Requirement::is_task_address)
        && state.member(&instance.id).is_none()
        && state
            .network
            .hosts
            .values()
            .any(|host| host.facts.is_some())
}

/// Returns the resource or the port that `instance`, with `reserved` taken, lacks for `needed`.
pub(super) fn lack(
    state: &ClusterState,
    instance: &ContainerInstance,
    reserved: &Resources,
    needed: &Resources,
) -> Option<Ineligible> {
    let lack = reserved
        .lack(&state.capacity_of(instance), needed)
        .map(Ineligible::Lacks);
    lack.or_else(|| {
        state
            .port_of_listener(instance, needed)
            .map(Ineligible::PortOfListener)
    })
}
