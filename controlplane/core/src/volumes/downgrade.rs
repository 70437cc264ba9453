//! Tells whether an earlier revision of a service may get its data back.

use std::collections::BTreeSet;

use crate::ClusterState;
use crate::id::TaskDefinitionId;
use crate::state::document::project::{self, WEB_PORTS};
use crate::state::keys::ReleaseKey;
use crate::state::release::{Kind, Release};
use crate::state::service::Service;
use crate::state::task::StopCode;

/// Returns whether a project's database must stay stopped after a failed deployment, because `previous` may not read its files.
pub(crate) fn is_unsafe(
    state: &ClusterState,
    service: &Service,
    previous: &TaskDefinitionId,
) -> bool {
    let (id, current) = (&service.id, &service.spec.task_definition);
    // Otherwise, tasks of the older image are still using the files.
    let has_stopped_first = service
        .spec
        .deployment_configuration
        .minimum_healthy_percent
        == 0
        && state
            .task_definitions
            .get(current)
            .is_some_and(|definition| !definition.content.has_replica_volumes());
    let project =
        project::owner(service).filter(|_| state.settings.has_safe_defaults && has_stopped_first);
    let Some(project) = project.filter(|_| is_shared(state, previous, current)) else {
        return false;
    };

    // Stopped tasks are forgotten, so only evidence that the older revision was the last to run makes it safe.
    let tasks = state.known_tasks_of(id);
    let last = tasks
        .filter(|task| task.stop_code != Some(StopCode::TaskFailedToStart))
        .max_by_key(|task| task.created_at);
    let applications = application_images(state, &state.releases_of(&id.cluster, project));
    (last.is_none_or(|task| task.task_definition != *previous || service.is_primary(task))
        || follows_job(state, service, current))
        && is_downgrade(state, service, previous, &applications)
}

/// Returns the images that do not convert their own data, so that an older one can follow them.
pub(crate) fn application_images<'a>(
    state: &'a ClusterState,
    history: &[&Release],
) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    for release in history {
        for step in release
            .applied_steps()
            .filter(|step| matches!(step.kind, Kind::Service | Kind::Job))
        {
            let Some(revision) = step
                .outcome
                .as_ref()
                .and_then(|outcome| outcome.revision.as_ref())
            else {
                continue;
            };
            let service = state.services.get(&release.id.service(&step.name));
            let is_web = service.is_some_and(|service| is_web_application(state, service));
            let is_stateless = step.kind == Kind::Job || written(state, revision).is_empty();
            let images = images(state, revision).into_iter();
            found.extend(
                images
                    .filter(|image| is_web || is_stateless && is_built(state, image))
                    .map(program),
            );
        }
    }
    found
}

/// `ctl up` deploys the images that it builds by digest, and all versions of one are the same program.
fn program(image: &str) -> &str {
    image.split('@').next().unwrap_or(image)
}

/// Returns whether `previous` would run another image than the service does now, apart from the application's.
pub(crate) fn is_downgrade(
    state: &ClusterState,
    service: &Service,
    previous: &TaskDefinitionId,
    applications: &BTreeSet<&str>,
) -> bool {
    let current = &service.spec.task_definition;
    // A tag such as `latest` may have moved.
    let source = service
        .primary()
        .source
        .and_then(|id| service.find_deployment(id));
    let digests = match source.filter(|_| previous == current && state.settings.has_safe_defaults) {
        Some(source) => &source.images,
        None if previous == current => &[][..],
        None => service.rollback_images(previous),
    };
    let has_moved = digests.iter().any(|earlier| {
        let mut resolved = service.primary().images.iter();
        resolved.any(|image| {
            (&image.container, &image.architecture) == (&earlier.container, &earlier.architecture)
                && image != earlier
        })
    });
    let earlier = images(state, previous);
    database_images(state, current, applications).any(|image| has_moved || !earlier.contains(image))
}

pub(crate) fn database_images<'a>(
    state: &'a ClusterState,
    revision: &TaskDefinitionId,
    applications: &BTreeSet<&str>,
) -> impl Iterator<Item = &'a str> {
    images(state, revision)
        .into_iter()
        .filter(|image| !applications.contains(program(image)))
}

/// A single task of a public image with a volume may have an embedded database, as Gitea and Grafana do.
fn is_web_application(state: &ClusterState, service: &Service) -> bool {
    let Some(definition) = state.task_definitions.get(&service.spec.task_definition) else {
        return false;
    };
    let serves_web = service.spec.load_balancers.iter().any(|balancer| {
        let group = state.target_groups.get(&balancer.target_group);
        WEB_PORTS.contains(&balancer.container_port)
            || group.is_some_and(|group| group.spec.protocol.is_http())
    });
    let is_own = images(state, &definition.id)
        .iter()
        .all(|image| is_built(state, image));
    let shares_data = service.spec.desired_count > 1 && !definition.content.has_replica_volumes();
    let data = definition.content.written_data();

    // No web server reads a database's files, but nginx serves those of PHP-FPM.
    let fronts = state
        .fronts_of(service)
        .filter(|front| state.serves_http(front));
    let mut definitions =
        fronts.filter_map(|front| state.task_definitions.get(&front.spec.task_definition));
    let is_served = !data.is_empty()
        && definitions.any(|front| data.is_subset(&front.content.shared_volumes().collect()));
    is_served || serves_web && (is_own || shares_data || data.is_empty())
}

fn is_built(state: &ClusterState, image: &str) -> bool {
    image.contains('@') && state.registry.settings.own_image(image).is_some()
}

/// Returns whether a release deployed this revision after a job that had the service's data to itself, and so may have converted it.
fn follows_job(state: &ClusterState, service: &Service, revision: &TaskDefinitionId) -> bool {
    let releases = state.releases.find(ReleaseKey::Revision(revision.clone()));
    releases.into_iter().any(|release| {
        let is_job = |name: &String| {
            release
                .applied_steps()
                .any(|step| step.kind == Kind::Job && step.name == *name)
        };
        release.applied_steps().any(|step| {
            step.name == service.id.service.as_str()
                && step
                    .outcome
                    .iter()
                    .any(|outcome| outcome.revision.as_ref() == Some(revision))
                && step.waits_for.iter().any(is_job)
        })
    })
}

/// Returns whether a container of this revision or the job before it has started, or may be starting right now.
pub(crate) fn has_run(
    state: &ClusterState,
    service: &Service,
    revision: &TaskDefinitionId,
) -> bool {
    let mut tasks = state.tasks.values();
    service.completed.contains(revision)
        || follows_job(state, service, revision)
        || tasks.any(|task| {
            task.task_definition == *revision && task.stop_code != Some(StopCode::TaskFailedToStart)
        })
}

pub(crate) fn is_shared(
    state: &ClusterState,
    one: &TaskDefinitionId,
    other: &TaskDefinitionId,
) -> bool {
    !written(state, one).is_disjoint(&written(state, other))
}

/// Returns whether each revision writes to a place that the other does not have.
pub(crate) fn is_replaced(
    state: &ClusterState,
    one: &TaskDefinitionId,
    other: &TaskDefinitionId,
) -> bool {
    let (one, other) = (written(state, one), written(state, other));
    !one.is_subset(&other) && !other.is_subset(&one)
}

fn written<'a>(state: &'a ClusterState, revision: &TaskDefinitionId) -> BTreeSet<&'a str> {
    let definition = state.task_definitions.get(revision);
    definition.map_or_else(BTreeSet::new, |definition| {
        definition.content.written_data()
    })
}

/// Returns the images of a revision's containers.
#[must_use]
pub fn images<'a>(state: &'a ClusterState, revision: &TaskDefinitionId) -> BTreeSet<&'a str> {
    let definition = state.task_definitions.get(revision).into_iter();
    let containers = definition.flat_map(|definition| &definition.content.containers);
    containers
        .map(|container| container.image.as_str())
        .collect()
}
