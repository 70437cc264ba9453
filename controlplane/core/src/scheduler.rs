//! Chooses a container instance for each task that shall start.
//!
//! Reads a snapshot and a scratch copy of what is reserved, so that the choices of one pass count
//! each other. It does not reserve: capacity is taken by `apply`, which rejects what came too late.
//!
//! A task waits when no instance fits, however idle: it lacks CPU, memory or a port, drains, is disconnected, lacks an attribute that the
//! task requires, breaks a constraint, waits for a critical daemon, is in no capacity provider of the task, or another one has the task's
//! volume. `scheduler/filter.rs` has these reasons, and the events of the service say it.

pub mod architecture;
pub mod capacity;
mod constraint;
pub(crate) mod daemon;
mod filter;
mod places;
mod query;
pub(crate) mod surplus;
mod zone;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::id::{ClusterName, ContainerInstanceId, DeploymentId, ServiceId, VolumeId};
use crate::resources::Resources;
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::service::{CapacityProvider, SEE_TROUBLESHOOTING, Service};
use crate::state::task::{DesiredStatus, Task};
use crate::state::task_definition::{Requirement, TaskDefinition};

pub use constraint::{Constraint, check_constraints};
pub use filter::Unfit;
pub(crate) use filter::lacks_subnet;
pub use places::Places;
pub use query::{Query, QueryError};

/// How instances that fit are put in order: "Amazon ECS task placement strategies".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Strategy {
    /// Evenly over the values of a field.
    Spread(SpreadField),
    /// Where the least of it is left.
    Binpack(BinpackField),
    /// In an order that differs from one state to the next.
    Random,
}

/// What `spread` counts by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SpreadField {
    Instance,
    Attribute(String),
}

impl SpreadField {
    /// Returns the value that an instance has. Those without the attribute count together, as one more value.
    pub(crate) fn of<'a>(&self, instance: &'a ContainerInstance) -> Option<&'a str> {
        match self {
            Self::Instance => Some(instance.id.as_str()),
            Self::Attribute(name) => instance.attribute(name),
        }
    }
}

/// What `binpack` fills up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BinpackField {
    Cpu,
    Memory,
}

impl BinpackField {
    /// Returns how much of it an instance has beside what is `reserved`.
    fn left(self, instance: &ContainerInstance, reserved: &Resources) -> usize {
        let amount = |of: &Resources| match self {
            Self::Cpu => of.cpu_units,
            Self::Memory => of.memory_mib,
        };
        amount(&instance.registered).saturating_sub(amount(reserved)) as usize
    }
}

/// Returns ECS's default: evenly over the zones, then over the instances.
#[must_use]
pub fn default_strategy() -> Vec<Strategy> {
    vec![
        Strategy::Spread(SpreadField::Attribute("ecs.availability-zone".to_owned())),
        Strategy::Spread(SpreadField::Instance),
    ]
}

/// The tasks that a task is spread against.
#[derive(Debug, Clone, Copy)]
pub enum Kind<'a> {
    /// Those of one deployment of a service: those of older ones are about to go, and a rollout that counted them would
    /// end as uneven as it was on its way.
    Deployment(&'a ServiceId, DeploymentId),
    /// Standalone tasks of a group.
    Group(&'a str),
}

impl Kind<'_> {
    /// Returns the group that its tasks have.
    fn group(self) -> Arc<str> {
        match self {
            Self::Deployment(service, _) => format!("service:{}", service.service).into(),
            Self::Group(group) => group.into(),
        }
    }

    /// Returns the instances with a task of its group that has not stopped, of whichever deployment.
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

    /// Counts the tasks that shall run on each instance.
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
                let of = |task: &Task| task.service.as_ref().map(|of| of.deployment);
                tasks
                    .filter(|task| of(task) == Some(deployment))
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

/// What a task needs, and whom it is spread against.
#[derive(Debug, Clone)]
pub struct Demand<'a> {
    pub cluster: &'a ClusterName,
    pub kind: Kind<'a>,
    pub needed: Resources,
    /// The attributes that an instance must have.
    pub required: Vec<Requirement>,
    /// Volumes that outlive their tasks; those that exist have a host.
    pub volumes: Vec<VolumeId>,
    pub strategy: &'a [Strategy],
    /// The capacity providers that an instance must be in one of; none means any instance.
    pub capacity: Vec<&'a CapacityProvider>,
    pub constraints: Vec<&'a Constraint>,
    pub subnets: &'a [String],
    /// The one instance that it may go to, if a user has chosen one.
    pub instance: Option<&'a ContainerInstanceId>,
}

impl<'a> Demand<'a> {
    /// Returns what a task of a service needs, in a deployment of this definition.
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

    /// Returns what another task like this one would need. The placement rules of a `RunTask` request are known only while the task waits.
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
            required: definition.requirements(),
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

/// Nothing fits: each instance of the cluster with the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Nowhere(pub Vec<(ContainerInstanceId, Unfit)>);

impl fmt::Display for Nowhere {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(
            "was unable to place a task because no container instance met all of its requirements.",
        )?;
        match self.0.iter().max_by_key(|(_, unfit)| *unfit) {
            None => {
                formatter.write_str(" Reason: No Container Instances were found in your cluster.")
            }
            Some((instance, unfit)) => {
                write!(
                    formatter,
                    " The closest matching (container-instance {instance}) {unfit}."
                )?;
                formatter.write_str(SEE_TROUBLESHOOTING)
            }
        }
    }
}

/// The capacity as one pass sees it: the snapshot's, less what the pass has given away.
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
            breadths: BTreeMap::new(),
        }
    }

    /// Returns the places for tasks that need and are the same, to be taken one after the other.
    pub fn places<'p>(&'p mut self, demand: &'p Demand<'p>) -> Places<'p, 'a> {
        Places::new(self, demand)
    }

    /// Returns the instances that do not fit, each with its reason.
    pub(crate) fn unfit<'p>(&'p mut self, demand: &'p Demand<'p>) -> Nowhere {
        Places::unranked(self, demand).nowhere()
    }

    /// Takes room for the task of a daemon, which has no choice of instances.
    pub(crate) fn take_on(
        &mut self,
        instance: &ContainerInstanceId,
        kind: Kind<'_>,
        needed: &Resources,
    ) -> Result<(), Unfit> {
        let instance = self
            .state
            .container_instances
            .get(instance)
            .ok_or(Unfit::Inactive)?;
        self.fits_in_place(instance, &Resources::default(), needed)?;
        self.take(instance, kind.group(), needed);
        Ok(())
    }

    /// Tells why an instance would have no room for `needed` even with `freed` given back.
    pub(crate) fn fits_in_place(
        &self,
        instance: &ContainerInstance,
        freed: &Resources,
        needed: &Resources,
    ) -> Result<(), Unfit> {
        let mut reserved = self.reserved(instance).clone();
        reserved.release(freed);
        filter::lack(self.state, instance, &reserved, needed).map_or(Ok(()), Err)
    }

    /// Returns how many values of a field the instances of a cluster have that take tasks and meet these constraints.
    pub(crate) fn breadth(
        &mut self,
        cluster: &ClusterName,
        field: &SpreadField,
        constraints: &[&Constraint],
    ) -> usize {
        let queries = || constraints.iter().filter_map(|one| one.query());
        let texts = queries().map(|query| query.as_str().to_owned()).collect();
        let known = self.breadths.entry((cluster.clone(), field.clone(), texts));
        *known.or_insert_with(|| {
            let cluster = self.state.host_cluster(cluster);
            let ready = self.state.container_instances.values().filter(|one| {
                one.cluster == *cluster
                    && one.takes_tasks()
                    && queries().all(|query| query.matches(self.state, one))
            });
            let values: BTreeSet<_> = ready.map(|one| field.of(one)).collect();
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
mod tests;
