//! Finds the instances that a daemon should run on, and those that must wait for a daemon before accepting other tasks.

use std::collections::BTreeSet;

use super::capacity;
use crate::id::{ContainerInstanceId, ServiceId};
use crate::state::ClusterState;
use crate::state::container_instance::ContainerInstance;
use crate::state::keys::ServiceKey;
use crate::state::placement::Constraint;
use crate::state::placement::query::groups_on;
use crate::state::service::{Service, ServiceSpec, ServiceStatus};
use crate::state::task::{HealthStatus, Task};
use crate::state::task_definition::Requirement;

/// The set of instances that a daemon should run on.
#[derive(Debug)]
pub(crate) struct DaemonScope<'a> {
    state: &'a ClusterState,
    id: &'a ServiceId,
    spec: &'a ServiceSpec,
    required: Vec<Requirement>,
    constraints: Vec<&'a Constraint>,
    deleted: bool,
}

impl<'a> DaemonScope<'a> {
    /// Returns `None` for a replica service.
    pub(crate) fn for_service(state: &'a ClusterState, service: &'a Service) -> Option<Self> {
        let mut reach = Self::of_spec(state, &service.id, &service.spec)?;
        reach.deleted = service.status != ServiceStatus::Active;
        let architecture = service.primary().architecture;
        reach.required.extend(architecture.map(Requirement::from));
        Some(reach)
    }

    /// Like `of`, for a service that is about to be created.
    pub(crate) fn of_spec(
        state: &'a ClusterState,
        id: &'a ServiceId,
        spec: &'a ServiceSpec,
    ) -> Option<Self> {
        if !spec.settings.is_daemon() {
            return None;
        }
        let definition = state.task_definitions.get(&spec.task_definition)?;
        Some(Self {
            state,
            id,
            spec,
            required: definition.requirements(),
            constraints: definition.constraints_with(&spec.settings.placement_constraints),
            deleted: false,
        })
    }

    /// Returns whether the daemon targets an instance, regardless of the instance's status.
    pub(crate) fn matches(&self, instance: &ContainerInstance) -> bool {
        // Exclude the daemon's own task, or a query on task groups would start and stop it repeatedly.
        let groups = || {
            let mut groups = groups_on(self.state, instance);
            groups.retain(|group| group.strip_prefix("service:") != Some(self.id.service.as_str()));
            groups
        };
        let holds = |constraint: &&Constraint| match constraint {
            Constraint::DistinctInstance | Constraint::SameInstance => true,
            Constraint::MemberOf(query) => query.matches_with(instance, &groups),
        };
        let managed = self.spec.settings.managed_daemon();
        !self.deleted
            && instance.cluster == self.id.cluster
            && managed.is_none_or(|daemon| daemon.covers(instance.attribute(capacity::ATTRIBUTE)))
            && self
                .required
                .iter()
                .all(|requirement| requirement.met_by(instance))
            && self.constraints.iter().all(holds)
    }

    /// Returns the instances that should have a task now. Their number is the desired count.
    pub(crate) fn instances(&self) -> impl Iterator<Item = &'a ContainerInstance> {
        let all = self.state.container_instances.values().map(AsRef::as_ref);
        all.filter(|instance| self.includes(instance))
    }

    pub(crate) fn count(&self) -> u32 {
        u32::try_from(self.instances().count()).unwrap_or(u32::MAX)
    }

    /// Returns whether a task is on one of these instances. Only those count towards floor and ceiling.
    pub(crate) fn counts(&self, task: &Task) -> bool {
        let instance = self.state.container_instances.get(&task.container_instance);
        instance.is_some_and(|instance| self.includes(instance))
    }

    fn includes(&self, instance: &ContainerInstance) -> bool {
        instance.takes_daemons() && self.matches(instance)
    }
}

/// Returns the instances on which a critical daemon is not up.
pub(super) fn awaiting(state: &ClusterState) -> BTreeSet<&ContainerInstanceId> {
    let mut awaiting = BTreeSet::new();
    let critical = state
        .services
        .find(ServiceKey::Daemon)
        .filter(|service| service.is_critical());
    for reach in critical.filter_map(|service| DaemonScope::for_service(state, service)) {
        let tasks = state
            .live_tasks_of(reach.id)
            .filter(|task| is_up(state, task));
        let served: BTreeSet<_> = tasks.map(|task| &task.container_instance).collect();
        let all = reach.instances().map(|instance| &instance.id);
        awaiting.extend(all.filter(|id| !served.contains(id)));
    }
    awaiting
}

/// Returns whether a task runs and passes its health checks, if it has any.
fn is_up(state: &ClusterState, task: &Task) -> bool {
    let definition = state.task_definitions.get(&task.task_definition);
    let checked = definition.is_some_and(|definition| definition.is_checked());
    task.is_running() && (!checked || task.health == HealthStatus::Healthy)
}
