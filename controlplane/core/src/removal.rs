//! Decides the next step in the deletion of a project, and which previews have expired.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::id::ClusterName;
use crate::state::document::DueTimes;
use crate::state::document::project::{self, Project, ResourceKind};
use crate::state::release::{Declarations, ProjectId};
use crate::state::service::Service;
use crate::state::task::Task;
use crate::{ClusterState, Timestamp, stopping};

/// An election can disconnect every host for a moment. A host that stays away may never report that its tasks have stopped.
const RECONNECT_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug, PartialEq, Eq)]
pub enum Next {
    /// A running release would create resources again.
    DeleteReleases,
    /// Delete the schedules, tasks and services, except for these services, which a live task still needs.
    StopWorkloads { needed: BTreeSet<String> },
    /// No task uses the remaining resources.
    DeleteRest,
}

#[must_use]
pub fn next(
    state: &ClusterState,
    cluster: &ClusterName,
    project: &Project,
    now: Timestamp,
) -> Next {
    if !state.releases_of(cluster, &project.name).is_empty() {
        return Next::DeleteReleases;
    }

    let tasks = tasks(state, cluster, project).filter(|task| {
        let host = state.container_instances.get(&task.container_instance);
        host.is_some_and(|host| {
            host.agent_connected || now.distance(host.connection_changed_at) < RECONNECT_TIMEOUT
        })
    });
    let live = BTreeSet::from_iter(tasks.map(workload));
    let services = Vec::from_iter(project::services(state, cluster, &project.name));
    if live.is_empty() && services.is_empty() {
        return Next::DeleteRest;
    }

    let declarations = state
        .declarations
        .get(&ProjectId::new(cluster, &project.name));
    let mut needed = declarations.map_or_else(BTreeSet::new, |all| dependencies(all, &live));

    // Files often omit `depends_on`, so services with data stop last in any case.
    let stores = services.iter().filter(|service| has_data(state, service));
    let with_stores = &needed
        | &stores
            .map(|service| service.id.service.to_string())
            .collect();
    if !live.is_subset(&with_stores) {
        needed = with_stores;
    } else if live.is_subset(&needed) {
        // The remaining services need each other.
        needed.clear();
    }
    Next::StopWorkloads { needed }
}

/// Returns the name of a task's service, or the family of a job.
fn workload(task: &Task) -> String {
    task.service_id().map_or_else(
        || task.task_definition.family.to_string(),
        |id| id.service.to_string(),
    )
}

/// Includes indirect dependencies, such as the database of a migration that has finished.
fn dependencies(declarations: &Declarations, workloads: &BTreeSet<String>) -> BTreeSet<String> {
    let (mut needed, mut queue) = (BTreeSet::new(), Vec::from_iter(workloads));
    while let Some(name) = queue.pop() {
        let direct = declarations.depends_on.get(name).into_iter().flatten();
        queue.extend(direct.filter(|dependency| needed.insert((*dependency).clone())));
    }
    needed
}

fn has_data(state: &ClusterState, service: &Service) -> bool {
    let definition = state.task_definitions.get(&service.spec.task_definition);
    definition.is_some_and(|definition| definition.content.writes_to_shared_volume())
}

/// Returns the live tasks of a project's services, jobs and schedules.
pub fn tasks<'a>(
    state: &'a ClusterState,
    cluster: &'a ClusterName,
    project: &'a Project,
) -> impl Iterator<Item = &'a Task> {
    let families = BTreeSet::from_iter(project.names(ResourceKind::TaskDefinition));
    let hosts = state.container_instances.keys();
    let live = hosts
        .flat_map(|host| state.live_tasks_on(host))
        .map(AsRef::as_ref);

    live.filter(move |task: &&Task| {
        let service = task.service_id().and_then(|id| state.services.get(&id));
        task.cluster == *cluster
            && match service {
                Some(service) => project::owner(service) == Some(&project.name),
                None => families.contains(task.task_definition.family.as_str()),
            }
    })
}

/// Returns the longest time that a live task of the project may take after its stop signal.
#[must_use]
pub fn stop_timeout(state: &ClusterState, cluster: &ClusterName, project: &Project) -> Duration {
    let timeouts =
        tasks(state, cluster, project).map(|task| stopping::stop_timeouts(state, task).sum());
    timeouts.max().unwrap_or(Duration::ZERO)
}

/// Returns the expired previews that no user is deleting already.
pub fn expired_previews(
    state: &ClusterState,
    times: &mut DueTimes,
    now: Timestamp,
) -> Vec<ProjectId> {
    let expired = times.due(state, now, |project: Project| {
        project.expires_at_ms.map(Timestamp)
    });
    let expired = expired.iter().filter_map(|key| ProjectId::from_key(key));
    expired
        .filter(|id| !state.removals.contains_key(id))
        .collect()
}
