//! Keeps two services of a project from writing to the same data at once, unless one file has declared both as its writers.
//!
//! When a file renames a database, or gives its volume to another service, the old task must end before the new one starts. The project's
//! record has the groups of writers that its files have declared. Tasks outside these groups, such as those of the ECS API, are not affected.
//!
//! A service that has stopped for a job of its release stays stopped in the same way.

use std::collections::{BTreeMap, BTreeSet};

use crate::ClusterState;
use crate::id::{ClusterName, ContainerInstanceId};
use crate::state::document;
use crate::state::document::project::{self, Project, Writers};
use crate::state::keys::ServiceKey;
use crate::state::release::{Kind, Release, Status};
use crate::state::service::{Service, ServiceStatus};
use crate::state::task::{DesiredStatus, Task};
use crate::state::task_definition::TaskDefinition;

/// Returns whether both services are writers of this data, and no group has both.
#[must_use]
pub fn are_exclusive(groups: &[&Writers], data: &str, services: [&str; 2]) -> bool {
    let has = |services: &[&str]| {
        let mut groups = groups.iter().filter(|group| group.data == data);
        groups.any(|group| services.iter().all(|name| group.services.contains(*name)))
    };
    has(&services[..1]) && has(&services[1..]) && !has(&services)
}

fn groups(project: &Project) -> Vec<&Writers> {
    Vec::from_iter(project.writers.iter().chain(&project.known_writers))
}

/// Returns a project's groups without the services that no longer write to their data.
///
/// In a project without groups, which an older version has deployed, the services that write to the same data count as declared together.
#[must_use]
pub fn known(state: &ClusterState, cluster: &ClusterName, project: &Project) -> BTreeSet<Writers> {
    let mut actual = BTreeMap::<&str, BTreeSet<String>>::new();
    // A deleted service is inactive before its tasks have stopped.
    let services = state
        .services
        .find(ServiceKey::Project(project.name.clone()))
        .filter(|service| service.id.cluster == *cluster);
    for service in services {
        let deployments = service.deployments.iter();
        let deployed = deployments.filter(|_| service.status == ServiceStatus::Active);
        let running = state
            .live_tasks_of(&service.id)
            .map(|task| &task.task_definition);
        let revisions = BTreeSet::from_iter(
            deployed
                .map(|deployment| &deployment.task_definition)
                .chain(running),
        );
        let definitions = revisions
            .into_iter()
            .filter_map(|id| state.task_definitions.get(id));
        for data in definitions.flat_map(|definition| definition.content.written_data()) {
            actual
                .entry(data)
                .or_default()
                .insert(service.id.service.to_string());
        }
    }
    let group = |data: &str, services| Writers {
        data: data.to_owned(),
        services,
    };
    if groups(project).is_empty() {
        return actual
            .into_iter()
            .map(|(data, services)| group(data, services))
            .collect();
    }
    let remaining = groups(project).into_iter().filter_map(|declared| {
        let services = &declared.services & actual.get(declared.data.as_str())?;
        (!services.is_empty()).then(|| group(&declared.data, services))
    });
    remaining.collect()
}

/// Why a service's task cannot start yet.
#[derive(Debug)]
pub(crate) enum Conflict<'a> {
    /// A task of another service must end first.
    Service {
        task: &'a Task,
        service: &'a str,
        data: &'a str,
    },
    /// The service has stopped for a job of its release.
    Job,
}

impl Conflict<'_> {
    /// Returns the service's problem. Waiting for a job, or for a task that is already stopping, is none.
    pub(crate) fn problem(&self) -> Option<String> {
        matches!(self, Self::Service { task, .. } if task.desired_status == DesiredStatus::Running)
            .then(|| self.to_string())
    }
}

impl std::fmt::Display for Conflict<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self::Service {
            task,
            service,
            data,
        } = self
        else {
            return formatter.write_str("waits for a job that writes to its data");
        };
        write!(
            formatter,
            "is unable to start a task, because task {} of service {service} writes to {}, and the project has not declared both services together. \
             Delete or stop service {service}.",
            task.id,
            describe(data),
        )
    }
}

/// Returns whether a release keeps a service stopped: from its stop for a job until its own step, or until the release fails.
fn yields_to_job(state: &ClusterState, service: &Service, project: &str) -> bool {
    let releases = state.releases_of(&service.id.cluster, project);
    let Some((newest, earlier)) = releases
        .split_last()
        .filter(|(newest, _)| newest.status == Status::Running)
    else {
        return false;
    };
    let name = service.id.service.as_str();
    let has_stopped = state
        .live_tasks_of(&service.id)
        .all(|task| task.desired_status == DesiredStatus::Stopped);
    let is_due = |release: &Release| {
        let mut steps = release
            .steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.kind == Kind::Job);
        steps.any(|(index, job)| {
            (job.outcome.is_some() || index == release.next && has_stopped)
                && release.yielding_to(job).any(|other| other == name)
        })
    };

    // The job of a superseded release continues, and the next release takes over the service's step.
    let is_inherited = newest.job.as_ref().is_some_and(|job| job.step.is_none())
        || newest.pending_services().any(|step| step.name == name);
    is_due(newest)
        || is_inherited
            && earlier
                .last()
                .is_some_and(|last| last.status == Status::Superseded && is_due(last))
}

fn describe(data: &str) -> String {
    let kind = if data.starts_with('/') {
        "host path"
    } else {
        "volume"
    };
    format!("{kind} {data}")
}

fn record(state: &ClusterState, cluster: &ClusterName, name: &str) -> Option<Project> {
    // `health::unreadable` reports a damaged record. Blocking all its services would turn that into an outage.
    document::find(state, &project::key(cluster, name)).ok()?
}

/// Returns a task on a host that keeps a service from starting this revision there.
pub(crate) fn conflict<'a>(
    state: &'a ClusterState,
    service: &Service,
    definition: &TaskDefinition,
    host: &ContainerInstanceId,
) -> Option<Conflict<'a>> {
    let (owner, own) = (project::owner(service)?, service.id.service.as_str());
    let written = definition.content.written_data();
    if written.is_empty() {
        return None;
    }
    if yields_to_job(state, service, owner) {
        return Some(Conflict::Job);
    }

    let mut sharers = Vec::new();
    for task in state
        .live_tasks_on(host)
        .filter(|task| task.cluster == service.id.cluster)
    {
        let other = task
            .service
            .as_ref()
            .map(|of| of.name.as_str())
            .filter(|other| *other != own);
        if let Some((service, definition)) =
            other.zip(state.task_definitions.get(&task.task_definition))
        {
            let common = definition
                .content
                .written_data()
                .into_iter()
                .filter(|data| written.contains(*data));
            sharers.extend(common.map(|data| (task, service, data)));
        }
    }
    sharers.first()?;
    let project = record(state, &service.id.cluster, owner)?;
    sharers
        .into_iter()
        .find(|&(_, other, data)| are_exclusive(&groups(&project), data, [own, other]))
        .map(|(task, service, data)| Conflict::Service {
            task,
            service,
            data,
        })
}

/// Explains why a service of the newest file could never start: a service that the file no longer has would keep running.
#[must_use]
pub fn leftover(state: &ClusterState, cluster: &ClusterName, name: &str) -> Option<String> {
    let project = record(state, cluster, name)?;
    let running = project::services(state, cluster, name).filter(|service| {
        service.status == ServiceStatus::Active && service.spec.desired_count > 0
    });
    let running = Vec::from_iter(running.filter_map(|service| {
        let definition = state.task_definitions.get(&service.spec.task_definition)?;
        Some((
            service.id.service.as_str(),
            definition.content.written_data(),
        ))
    }));
    project.writers.iter().find_map(|Writers { data, services }| {
        let writers = running.iter().filter(|(_, written)| written.contains(data.as_str()));
        let (declared, others): (Vec<_>, Vec<_>) = writers.map(|(name, _)| *name).partition(|name| services.contains(*name));
        let mut pairs = declared.iter().flat_map(|new| others.iter().map(move |old| [*new, *old]));
        let [new, old] = pairs.find(|pair| are_exclusive(&groups(&project), data, *pair))?;
        Some(format!(
            "Service {new} would write to {} while service {old}, which is not in the file, still does. If {new} replaces {old}, pass --prune. \
             To share the data, deploy both services together.",
            describe(data)
        ))
    })
}
