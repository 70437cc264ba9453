//! Chooses a container instance for each new task.
//!
//! The scheduler reads a snapshot and a scratch copy of the reservations, so that placements in one pass account for
//! each other. It reserves nothing itself: `apply` takes the capacity, and rejects stale placements.
//!
//! A task waits if no instance fits, even when instances are idle. An instance does not fit if it lacks CPU, memory, a
//! port or a required attribute, is draining or disconnected, violates a constraint, awaits a critical daemon, or is
//! outside the task's capacity providers, or if the task's volume is elsewhere. `scheduler/filter.rs` defines these
//! reasons, and service events report them. `holds` keeps room for successors, and `places/room.rs` makes room by priority.

pub mod architecture;
pub mod capacity;
pub(crate) mod daemon;
mod filter;
mod holds;
mod places;
pub mod spares;
pub(crate) mod surplus;
mod zone;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use crate::id::{ClusterName, ContainerInstanceId, DeploymentId, ServiceId, VolumeId};
use crate::resources::Resources;
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::placement::constraint::Constraint;
use crate::state::placement::{SpreadField, Strategy};
use crate::state::priority::Priority;
use crate::state::service::{CapacityProvider, Service};
use crate::state::task::{DesiredStatus, Task};
use crate::state::task_definition::{Requirement, TaskDefinition};
use crate::wording::{NO_INSTANCES, SEE_TROUBLESHOOTING, UNABLE_TO_PLACE};
pub use filter::Ineligible;
pub(crate) use filter::lacks_subnet;
pub use holds::room_holders;
pub use places::Places;

/// The tasks that a task is spread against.
#[derive(Debug, Clone, Copy)]
pub enum Kind<'a> {
    /// The tasks of one deployment. Older deployments' tasks are about to stop, so counting them would leave the final
    /// spread uneven.
    Deployment(&'a ServiceId, DeploymentId),
    /// Standalone tasks of a group.
    Group(&'a str),
}

impl Kind<'_> {
    /// Returns the task group name.
    fn group(self) -> Arc<str> {
        match self {
            Self::Deployment(service, _) => format!("service:{}", service.service).into(),
            Self::Group(group) => group.into(),
        }
    }

    /// Returns the instances that have a live task of this group, from any deployment.
    pub(crate) fn occupied<'s>(
        self,
        state: &'s ClusterState,
        cluster: &ClusterName,
    ) -> BTreeSet<&'s ContainerInstanceId> {
        let on = |task: &'s Arc<Task>| &task.container_instance;
        match self {
            Self::Deployment(service, _) => state.live_tasks_of(service).map(on).collect(),
            Self::Group(group) => state.live_tasks_in_group(cluster, group).map(on).collect(),
        }
    }

    /// Counts the tasks with desired status RUNNING on each instance.
    fn counts<'s>(
        self,
        state: &'s ClusterState,
        cluster: &ClusterName,
    ) -> BTreeMap<&'s ContainerInstanceId, usize> {
        let mut counts = BTreeMap::new();
        let mut count = |task: &'s Task| {
            if task.desired_status == DesiredStatus::Running {
                *counts.entry(&task.container_instance).or_default() += 1;
            }
        };
        match self {
            Self::Deployment(service, deployment) => {
                let tasks = state.live_tasks_of(service);
                tasks
                    .filter(|task| task.deployment() == Some(deployment))
                    .for_each(|task| count(task));
            }
            Self::Group(group) => {
                state
                    .live_tasks_in_group(cluster, group)
                    .for_each(|task| count(task));
            }
        }
        counts
    }
}

/// A task's placement requirements, and the tasks that it is spread against.
#[derive(Debug, Clone)]
pub struct Demand<'a> {
    pub cluster: &'a ClusterName,
    pub kind: Kind<'a>,
    pub needed: Resources,
    pub priority: Priority,
    /// The attributes that an instance must have.
    pub required: Vec<Requirement>,
    /// Persistent volumes. Those that already exist are tied to a host.
    pub volumes: Vec<VolumeId>,
    pub strategy: &'a [Strategy],
    /// The allowed capacity providers. If empty, any instance is allowed.
    pub capacity: Vec<&'a CapacityProvider>,
    pub constraints: Vec<&'a Constraint>,
    pub subnets: &'a [String],
    /// The only allowed instance, if the user specified one.
    pub instance: Option<&'a ContainerInstanceId>,
}

impl<'a> Demand<'a> {
    /// Returns the requirements of a service's task, for a deployment of `definition`.
    #[must_use]
    pub fn of_service(
        state: &'a ClusterState,
        service: &'a Service,
        deployment: DeploymentId,
        definition: &'a TaskDefinition,
    ) -> Self {
        let (cluster, settings) = (&service.id.cluster, &service.spec.settings);
        Self {
            cluster,
            kind: Kind::Deployment(&service.id, deployment),
            needed: definition.reservation(),
            priority: state.service_priority(service),
            required: service.requirements(deployment, definition),
            volumes: definition.shared_volumes(cluster, None),
            strategy: &service.spec.placement_strategy,
            capacity: capacity::groups(
                state,
                cluster,
                settings.launch_type,
                &settings.capacity_providers,
            ),
            constraints: definition.constraints_with(&settings.placement_constraints),
            subnets: settings.subnets(),
            instance: None,
        }
    }

    /// Returns the requirements of another task like this one. A `RunTask` request's placement rules are only available
    /// while the task awaits placement.
    pub(crate) fn of_task(state: &'a ClusterState, task: &'a Task) -> Option<Self> {
        let definition = state.task_definitions.get(&task.task_definition)?;
        if let Some((service, of)) = state.service_of(task).zip(task.service.as_ref()) {
            return Some(Self {
                volumes: state.volumes_of(task),
                ..Self::of_service(state, service, of.deployment, definition)
            });
        }
        let placement = task.settings.placement.as_deref();
        Some(Self {
            cluster: &task.cluster,
            kind: Kind::Group(&task.group),
            needed: Resources {
                gpu_ids: BTreeSet::new(),
                ..task.reserved.clone()
            },
            priority: state.task_priority(task),
            required: task.sized(definition).requirements(),
            volumes: state.volumes_of(task),
            strategy: placement.map_or(&[], |rules| rules.strategy.as_slice()),
            capacity: placement
                .into_iter()
                .flat_map(|rules| &rules.capacity_providers)
                .collect(),
            constraints: definition
                .constraints_with(placement.map_or(&[], |rules| rules.constraints.as_slice())),
            subnets: &task.settings.subnets,
            instance: None,
        })
    }
}

/// A placement failure, listing each of the cluster's instances and why it does not fit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoPlacement(pub Vec<(ContainerInstanceId, Ineligible)>);

impl fmt::Display for NoPlacement {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{UNABLE_TO_PLACE} no container instance met all of its requirements."
        )?;
        match self.0.iter().max_by_key(|(_, ineligible)| *ineligible) {
            None => {
                write!(formatter, " Reason: {NO_INSTANCES}")
            }
            Some((instance, ineligible)) => {
                write!(
                    formatter,
                    " The closest matching (container-instance {instance}) {ineligible}."
                )?;
                formatter.write_str(SEE_TROUBLESHOOTING)
            }
        }
    }
}

/// Capacity during one pass: the snapshot's capacity minus the pass's own placements.
#[derive(Debug)]
pub struct Scratch<'a> {
    state: &'a ClusterState,
    taken: BTreeMap<&'a ContainerInstanceId, Resources>,
    /// The group of each task that the pass has placed.
    placed: BTreeMap<&'a ContainerInstanceId, Vec<Arc<str>>>,
    /// The instances on which a critical daemon has yet to run.
    awaiting: OnceCell<BTreeSet<&'a ContainerInstanceId>>,
    /// The volumes that the placed tasks will create.
    new_volumes: BTreeSet<VolumeId>,
    holds: OnceCell<holds::Holds<'a>>,
    expected: places::room::Expected<'a>,
    /// See [`Scratch::breadth`].
    breadths: BTreeMap<(ClusterName, SpreadField, Vec<String>), usize>,
}

impl<'a> Scratch<'a> {
    /// Begins a pass over `state`.
    #[must_use]
    pub fn new(state: &'a ClusterState) -> Self {
        Self {
            state,
            taken: BTreeMap::new(),
            placed: BTreeMap::new(),
            awaiting: OnceCell::new(),
            new_volumes: BTreeSet::new(),
            holds: OnceCell::new(),
            expected: places::room::Expected::default(),
            breadths: BTreeMap::new(),
        }
    }

    /// Ignores held room, which takes a scan of all services to find. For estimates that start and stop no task.
    pub(crate) fn without_holds(state: &'a ClusterState) -> Self {
        Self {
            holds: OnceCell::from(holds::Holds::new()),
            ..Self::new(state)
        }
    }

    /// Returns a way to claim room for tasks that cannot start yet.
    pub fn claims<'p>(&'p mut self, demand: &'p Demand<'p>) -> Places<'p, 'a> {
        Places::unranked(self, demand)
    }

    /// Returns a source of successive placements for identical tasks.
    pub fn places<'p>(&'p mut self, demand: &'p Demand<'p>) -> Places<'p, 'a> {
        Places::new(self, demand)
    }

    /// Returns the instances that do not fit, each with its reason.
    pub(crate) fn ineligible<'p>(&'p mut self, demand: &'p Demand<'p>) -> NoPlacement {
        Places::unranked(self, demand).nowhere()
    }

    /// Takes capacity for a daemon task on a specific instance.
    pub(crate) fn take_on(
        &mut self,
        instance: &ContainerInstanceId,
        kind: Kind<'_>,
        needed: &Resources,
    ) -> Result<(), Ineligible> {
        let instance = self
            .state
            .container_instances
            .get(instance)
            .ok_or(Ineligible::Inactive)?;
        self.fits_in_place(instance, kind, &Resources::default(), needed)?;
        self.end_hold(instance, |hold| hold.is_for(kind));
        self.take(instance, kind.group(), needed);
        Ok(())
    }

    /// Checks that `needed` would fit on an instance after releasing `freed`.
    pub(crate) fn fits_in_place(
        &self,
        instance: &ContainerInstance,
        kind: Kind<'_>,
        freed: &Resources,
        needed: &Resources,
    ) -> Result<(), Ineligible> {
        let mut reserved = self.reserved(instance).clone();
        reserved.release(freed);
        for hold in self.holds_on(instance) {
            if !hold.is_for(kind) {
                reserved.reserve(&hold.room);
            }
        }
        filter::lack(self.state, instance, &reserved, needed).map_or(Ok(()), Err)
    }

    /// Counts the distinct values of `field` among a cluster's instances that accept tasks and meet `constraints`.
    pub(crate) fn breadth(
        &mut self,
        cluster: &ClusterName,
        field: &SpreadField,
        constraints: &[&Constraint],
    ) -> usize {
        let queries = || {
            constraints
                .iter()
                .filter_map(|constraint| constraint.query())
        };
        let texts = queries().map(|query| query.as_str().to_owned()).collect();
        let known = self.breadths.entry((cluster.clone(), field.clone(), texts));
        *known.or_insert_with(|| {
            let cluster = self.state.host_cluster(cluster);
            let ready = self.state.container_instances.values().filter(|instance| {
                instance.cluster == *cluster
                    && instance.takes_tasks()
                    && queries().all(|query| query.matches(self.state, instance))
            });
            let values: BTreeSet<_> = ready.map(|instance| field.of(instance)).collect();
            values.len()
        })
    }

    /// Returns whether a critical daemon has yet to run on an instance.
    pub(crate) fn awaits_daemon(&self, instance: &ContainerInstance) -> bool {
        let awaiting = self.awaiting.get_or_init(|| daemon::awaiting(self.state));
        awaiting.contains(&instance.id)
    }

    fn exceeds_volume_limit(&self, volumes: &[VolumeId]) -> bool {
        volumes
            .iter()
            .any(|id| !self.state.volumes.contains_key(id))
            && self
                .state
                .check_volume_limit(volumes.iter().chain(&self.new_volumes))
                .is_err()
    }

    fn placed<'s>(&'s self, instance: &'s ContainerInstance) -> &'s [Arc<str>] {
        self.placed.get(&instance.id).map_or(&[], Vec::as_slice)
    }

    fn reserved<'s>(&'s self, instance: &'s ContainerInstance) -> &'s Resources {
        self.taken.get(&instance.id).unwrap_or(&instance.reserved)
    }

    fn take(&mut self, instance: &'a ContainerInstance, group: Arc<str>, needed: &Resources) {
        self.placed.entry(&instance.id).or_default().push(group);
        let reserved = self.taken.entry(&instance.id);
        reserved
            .or_insert_with(|| instance.reserved.clone())
            .reserve(needed);
    }
}

#[cfg(test)]
pub(crate) mod tests;
