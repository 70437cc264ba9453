//! Chooses the steps that a rollback undoes, and the services that it leaves as they are.

use std::collections::{BTreeMap, BTreeSet};

use crate::document::project::WEB_PORTS;
use crate::id::TaskDefinitionId;
use crate::state::release::{Baseline, Exemption, Kind, Release, Status, Step, Verb};
use crate::state::service::{Service, ServiceStatus};
use crate::{ClusterState, Rejection};

#[derive(Debug)]
pub struct Undo<'a> {
    /// Oldest first. A resource returns to its state before its first step.
    pub steps: Vec<&'a Step>,
    pub exemptions: BTreeMap<String, Exemption>,
    pub baseline: Baseline,
}

/// Returns the changes of a failed release, and of those that it has superseded.
#[must_use]
pub fn after_failure<'a>(state: &'a ClusterState, release: &'a Release) -> Undo<'a> {
    let all = state.releases_of(&release.id.cluster, &release.id.project);
    let earlier = all
        .into_iter()
        .rev()
        .skip_while(|other| other.id >= release.id);
    let mut releases =
        Vec::from_iter(earlier.take_while(|other| other.status == Status::Superseded));
    releases.reverse();
    releases.push(release);
    undo(state, &releases, true)
}

/// Returns the number of the release to return to, and the changes since then. Number 0 is the state before the first release.
///
/// `releases` are those of one project, oldest first.
pub fn on_request<'a>(
    state: &ClusterState,
    releases: &[&'a Release],
    number: Option<u32>,
) -> Result<(u32, Undo<'a>), Rejection> {
    let number = number.unwrap_or_else(|| previous(releases));
    let status = releases
        .iter()
        .find(|release| release.id.number == number)
        .map(|release| release.status);
    let later = &releases[releases.partition_point(|release| release.id.number <= number)..];
    let was_adopted = later
        .first()
        .is_some_and(|first| first.id.number == 1 && first.baseline.is_some());
    let problem = match status {
        Some(Status::Succeeded) if later.is_empty() => {
            format!("Release {number} is the current one.")
        }
        Some(Status::Succeeded) => return Ok((number, undo(state, later, false))),
        None if was_adopted => return Ok((number, undo(state, later, false))),
        None if number == 0 => "The project has no earlier release to return to.".to_owned(),
        None => format!("The project has no release {number}."),
        Some(_) => format!("Release {number} did not succeed."),
    };
    Err(Rejection::client(format!(
        "{problem} `ctl ps --releases` lists the releases."
    )))
}

/// Returns the successful release before the one that runs now. Repeated rollbacks go further back.
fn previous(releases: &[&Release]) -> u32 {
    let mut current = None;
    for release in releases.iter().rev() {
        let (number, has_succeeded) = (release.id.number, release.status == Status::Succeeded);
        match current {
            None if matches!(release.status, Status::RolledBack | Status::Superseded) => {}
            Some(current) if number < current && has_succeeded => return number,
            Some(current) if number != current => {}
            None | Some(_) => {
                current = Some(release.restores.filter(|_| has_succeeded).unwrap_or(number));
            }
        }
    }
    0
}

/// Returns whether the user has turned off a service's rollback.
pub(super) fn is_off(service: &Service) -> bool {
    let breaker = service.spec.deployment_configuration.circuit_breaker;
    breaker.is_some_and(|breaker| !(breaker.enable && breaker.rollback))
}

fn undo<'a>(state: &ClusterState, releases: &[&'a Release], is_automatic: bool) -> Undo<'a> {
    let mut steps = Vec::from_iter(releases.iter().flat_map(|release| release.applied_steps()));
    let mut by_service = BTreeMap::<&str, Vec<&Step>>::new();
    for step in steps.iter().filter(|step| step.kind == Kind::Service) {
        by_service.entry(&step.name).or_default().push(step);
    }
    let active = |name: &str| {
        let service = state.services.get(&releases.first()?.id.service(name))?;
        (service.status == ServiceStatus::Active).then_some(service.as_ref())
    };
    let mut application_images = BTreeSet::new();
    for (name, steps) in &by_service {
        if active(name).is_some_and(|service| is_application(state, service)) {
            application_images.extend(deployed(steps).flat_map(|revision| images(state, revision)));
        }
    }

    let (mut exemptions, mut spared) = (BTreeMap::new(), BTreeSet::new());
    for (name, own) in &by_service {
        let Some(service) = active(name) else {
            continue;
        };
        let current = &service.spec.task_definition;
        // The revisions that would get its data: its own earlier one, or that of the service whose data it took over.
        let heirs = Vec::from_iter(by_service.iter().filter_map(|(other, steps)| {
            let previous = steps
                .iter()
                .find_map(|step| step.previous_revision.as_ref())?;
            let returns = steps[0].verb != Verb::Create
                && (other == name || own[0].verb == Verb::Create && active(other).is_none());
            (returns && !written_data(state, previous).is_disjoint(&written_data(state, current)))
                .then_some((*other, previous))
        }));
        let own_images = &images(state, current) - &application_images;
        let is_downgrade = !heirs.is_empty()
            && heirs
                .iter()
                .all(|(_, previous)| !own_images.is_subset(&images(state, previous)));
        let has_returned = own[0].previous_revision.as_ref() == Some(current);
        let is_known =
            service.primary().rolls_back || deployed(own).any(|revision| revision == current);
        let exemption = if is_downgrade && has_run(state, service) {
            Exemption::Database
        } else if !is_automatic || has_returned {
            continue;
        } else if !is_known {
            Exemption::ChangedSince
        } else if is_off(service) {
            Exemption::RollbackIsOff
        } else {
            continue;
        };
        exemptions.insert((*name).to_owned(), exemption);
        spared.extend(heirs.iter().map(|(heir, _)| *heir).chain([*name]));
    }
    steps.retain(|step| step.kind != Kind::Service || !spared.contains(step.name.as_str()));
    let baseline = releases.first().and_then(|first| first.baseline.clone());
    Undo {
        steps,
        exemptions,
        baseline: baseline.unwrap_or_default(),
    }
}

fn deployed<'a>(steps: &'a [&Step]) -> impl Iterator<Item = &'a TaskDefinitionId> {
    steps
        .iter()
        .filter_map(|step| step.outcome.as_ref()?.revision.as_ref())
}

/// Returns whether a service is a web application that does not convert its own data. A single task of a public image with a volume
/// may have an embedded database, as Gitea and Grafana do.
fn is_application(state: &ClusterState, service: &Service) -> bool {
    let Some(definition) = state.task_definitions.get(&service.spec.task_definition) else {
        return false;
    };
    let serves_web = service.spec.load_balancers.iter().any(|balancer| {
        let group = state.target_groups.get(&balancer.target_group);
        WEB_PORTS.contains(&balancer.container_port)
            || group.is_some_and(|group| group.spec.protocol.is_http())
    });
    let is_built = images(state, &definition.id)
        .iter()
        .all(|image| image.contains('@') && state.registry.settings.own_image(image).is_some());
    let shares_data = service.spec.desired_count > 1 && !definition.content.has_replica_volumes();
    serves_web && (is_built || shares_data || definition.content.written_data().is_empty())
}

/// Returns whether a container of the service's current revision has started, or may be starting right now.
fn has_run(state: &ClusterState, service: &Service) -> bool {
    let revision = &service.spec.task_definition;
    let never_started = Some(crate::state::task::StopCode::TaskFailedToStart);
    service.completed.contains(revision)
        || state
            .tasks
            .values()
            .any(|task| task.task_definition == *revision && task.stop_code != never_started)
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

fn written_data<'a>(state: &'a ClusterState, revision: &TaskDefinitionId) -> BTreeSet<&'a str> {
    let definition = state.task_definitions.get(revision);
    definition.map_or_else(BTreeSet::new, |definition| {
        definition.content.written_data()
    })
}
