//! Plans what a service's deployment needs besides its update: the digests, the health checks and the routes that move with it.

use std::collections::BTreeSet;

use roadstead_core::id::{ServiceName, TargetGroupName};
use roadstead_core::state::release::{Difference, Kind, PlannedDeployment};
use roadstead_core::state::service::ResolvedImage;
use roadstead_proto::ecs::{ContainerDefinition, CreateServiceRequest};

use super::prune::{abandoned_groups, registered_groups};
use super::{Change, destinations};
use crate::{Action, Current, Spec};

/// Returns the digests that a service must run after the release, as far as they are known.
fn images(project: &Spec, file: &CreateServiceRequest) -> Vec<ResolvedImage> {
    if let Some(rollback) = &project.rollback {
        return rollback
            .images
            .get(file.service_name())
            .cloned()
            .unwrap_or_default();
    }

    let containers = project
        .definition_of(file)
        .into_iter()
        .flat_map(|definition| &definition.container_definitions);
    Vec::from_iter(containers.filter_map(|container| {
        let tag = project.tags.get(container.image())?;
        Some(ResolvedImage {
            container: container.name().to_owned(),
            architecture: tag.architecture.clone(),
            digest: tag.digest.clone()?,
        })
    }))
}

/// Returns a difference for each container that runs another digest than it must.
pub(super) fn moved_images(
    project: &Spec,
    file: &CreateServiceRequest,
    current: &Current,
) -> Vec<Difference> {
    let running = current
        .images
        .get(file.service_name())
        .map_or(&[][..], Vec::as_slice);
    let short = |image: &ResolvedImage| Some(format!("{:.19}", image.digest));

    Vec::from_iter(images(project, file).iter().filter_map(|new| {
        let old = running
            .iter()
            .find(|old| old.container == new.container && old.architecture == new.architecture)?;
        (old != new).then(|| Difference {
            path: format!("imageDigest[{}]", new.container),
            from: short(old),
            to: short(new),
        })
    }))
}

/// Returns whether a service keeps its digests, unless the plan has others. That needs a host to have looked at each of its tags.
pub(super) fn keeps_images(project: &Spec, file: &CreateServiceRequest) -> bool {
    let is_checked = project.definition_of(file).is_some_and(|definition| {
        let mut images = definition
            .container_definitions
            .iter()
            .map(ContainerDefinition::image);
        images.all(|image| image.contains('@') || project.tags.contains_key(image))
    });
    project.policy.keeps_images || is_checked && !project.tags.is_empty()
}

/// Returns whether a job shares a tag with a service for which it has moved.
pub(super) fn has_moved_image(project: &Spec, family: &str, current: &Current) -> bool {
    let job = project
        .task_definitions
        .iter()
        .filter(|definition| definition.family() == family);
    let tags = BTreeSet::from_iter(
        job.flat_map(|job| &job.container_definitions)
            .map(ContainerDefinition::image),
    );

    project.services.iter().any(|service| {
        let mut containers = project
            .definition_of(service)
            .into_iter()
            .flat_map(|definition| &definition.container_definitions);
        containers.any(|container| tags.contains(container.image()))
            && !moved_images(project, service, current).is_empty()
    })
}

/// Returns a difference for each of a service's target groups that gets another health check.
pub(super) fn new_checks(file: &CreateServiceRequest, routes: &[Change]) -> Vec<Difference> {
    let groups = routes.iter().filter(|change| changes_check(change, file));
    groups.map(|group| new_check(&group.name)).collect()
}

pub(super) fn new_check(group: &str) -> Difference {
    Difference {
        path: "deployment".to_owned(),
        from: None,
        to: Some(format!("new, for the health check of {group}")),
    }
}

/// Returns whether a change gives one of a service's target groups a check that its tasks might not pass.
fn changes_check(change: &Change, file: &CreateServiceRequest) -> bool {
    let Action::ModifyTargetGroup(request) = &change.action else {
        return false;
    };
    // A file's request also has the unchanged fields that the file declares.
    let has_field = request.health_check_path.is_some()
        || request.matcher.is_some()
        || request.health_check_protocol.is_some()
        || request.health_check_port.is_some();
    has_field
        && change
            .fields
            .iter()
            .all(|fields| has_check(&fields.changed))
        && file
            .load_balancers
            .iter()
            .flat_map(registered_groups)
            .any(|group| group == change.name)
}

/// Returns whether one of a target group's fields decides which tasks pass its check.
pub(super) fn has_check(fields: &BTreeSet<String>) -> bool {
    const CHECK: [&str; 4] = [
        "health_check_path",
        "health_check_protocol",
        "health_check_port",
        "matcher",
    ];
    fields
        .iter()
        .any(|path| CHECK.iter().any(|field| path.starts_with(field)))
}

/// Returns whether a difference is a reason to deploy an unchanged revision.
pub(super) fn forces_deployment(difference: &Difference) -> bool {
    difference.path == "deployment" || difference.path.starts_with("imageDigest[")
}

/// Moves each new health check behind its service's update, so that the old tasks keep theirs.
pub(super) fn order_checks(project: &Spec, changes: &mut Vec<Change>) {
    for file in &project.services {
        let is_update = |change: &Change| {
            matches!(change.action, Action::UpdateService(_)) && change.name == file.service_name()
        };
        if let Some(update) = changes.iter().position(is_update) {
            let checks =
                Vec::from_iter(changes.extract_if(..update, |change| changes_check(change, file)));
            let next = update + 1 - checks.len();
            changes.splice(next..next, checks);
        }
    }
}

pub(crate) fn planned(
    project: &Spec,
    current: &Current,
    changes: &[Change],
    change: &Change,
) -> Option<PlannedDeployment> {
    let file = project
        .service(&change.name)
        .filter(|_| change.kind == Kind::Service)?;
    let is_update = matches!(change.action, Action::UpdateService(_));
    let has_file = project.rollback.is_none() && !project.policy.keeps_images;

    Some(PlannedDeployment {
        // A new service pulls its tags, so that its hosts have them by name.
        images: if is_update || project.rollback.is_some() {
            images(project, file)
        } else {
            Vec::new()
        },
        previous_images: current
            .completed_images
            .get(&change.name)
            .cloned()
            .unwrap_or_default(),
        dependents: has_file.then(|| dependents(project, &change.name)),
        moved_routes: if is_update {
            moved_routes(current, changes, file)
        } else {
            Vec::new()
        },
    })
}

fn dependents(project: &Spec, name: &str) -> BTreeSet<ServiceName> {
    let (mut found, mut unvisited) = (BTreeSet::new(), vec![name]);
    while let Some(next) = unvisited.pop() {
        let direct = project
            .depends_on
            .iter()
            .filter(|(_, dependencies)| dependencies.contains(next));
        unvisited.extend(
            direct
                .map(|(dependent, _)| dependent.as_str())
                .filter(|dependent| found.insert(ServiceName::new(*dependent))),
        );
    }
    found
}

/// Returns the pairs of a service's old and new target groups between which a listener or rule moves, as for a new container port.
fn moved_routes(
    current: &Current,
    changes: &[Change],
    file: &CreateServiceRequest,
) -> Vec<[TargetGroupName; 2]> {
    let old = BTreeSet::from_iter(
        current
            .services
            .get(file.service_name())
            .into_iter()
            .flat_map(super::prune::groups_of),
    );
    let new = BTreeSet::from_iter(file.load_balancers.iter().flat_map(registered_groups));
    let (removed, added) = (&old - &new, &new - &old);

    let mut pairs = BTreeSet::new();
    for change in changes.iter().filter(|_| !added.is_empty()) {
        let from = abandoned_groups(current, change)
            .into_iter()
            .find(|group| removed.contains(group.as_str()));
        let to = destinations(&change.action)
            .into_iter()
            .find(|group| added.contains(group.as_str()));
        pairs.extend(
            from.zip(to)
                .map(|(from, to)| [from, to].map(TargetGroupName::new)),
        );
    }
    pairs.into_iter().collect()
}
