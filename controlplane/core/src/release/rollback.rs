//! Chooses the steps that a rollback undoes, and the services that it leaves as they are.

use std::collections::{BTreeMap, BTreeSet};

use crate::fitness::first_start;
use crate::id::TaskDefinitionId;
use crate::state::release::{Baseline, Exemption, Kind, Release, Status, Step, Verb};
use crate::state::service::{Service, ServiceStatus};
use crate::volumes::downgrade;
pub use crate::volumes::downgrade::images;
use crate::{ClusterState, Rejection};

#[derive(Debug)]
pub struct Undo<'a> {
    /// Oldest first.
    pub releases: Vec<&'a Release>,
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
        "{problem} `ctl releases` lists the releases."
    )))
}

/// Returns the successful release before the one that runs now. After a rollback has succeeded, the next one goes further back. Until
/// then, it has the same goal.
fn previous(releases: &[&Release]) -> u32 {
    let mut current = None;
    for release in releases.iter().rev() {
        let (number, has_succeeded) = (release.id.number, release.status == Status::Succeeded);
        match current {
            None if matches!(release.status, Status::RolledBack | Status::Superseded) => {}
            None if let Some(goal) = release.restores.filter(|_| !has_succeeded) => return goal,
            Some(current) if number < current && has_succeeded => return number,
            Some(current) if number != current => {}
            None | Some(_) => {
                current = Some(release.restores.unwrap_or(number));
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
    let history = releases
        .first()
        .map(|first| state.releases_of(&first.id.cluster, &first.id.project));
    let applications = downgrade::application_images(state, &history.unwrap_or_default());

    let (mut exemptions, mut spared) = (BTreeMap::new(), BTreeSet::new());
    for (name, own) in &by_service {
        let Some(service) = active(name) else {
            if let Some(deletion) = deletion_after_upgrade(state, own, &applications) {
                exemptions.insert((*name).to_owned(), Exemption::Database);
                steps.retain(|step| !own.contains(step) || *step == deletion);
            }
            continue;
        };
        let current = &service.spec.task_definition;
        // The revisions that would get its data: its own earlier one, or that of the service whose data it took over.
        let heirs = Vec::from_iter(by_service.iter().filter_map(|(other, steps)| {
            let returns = other == name || own[0].verb == Verb::Create && active(other).is_none();
            let previous = earliest(steps)
                .filter(|previous| returns && downgrade::is_shared(state, previous, current))?;
            Some((*other, previous))
        }));
        let mut earlier_images = own
            .iter()
            .flat_map(|step| &step.deployment)
            .take(1)
            .flat_map(|plan| &plan.previous_images);
        let has_other_digest =
            earlier_images.any(|image| !service.primary().images.contains(image));
        let is_downgrade = !heirs.is_empty()
            && heirs.iter().all(|(_, previous)| {
                (*previous != current || has_other_digest)
                    && downgrade::is_downgrade(state, service, previous, &applications)
            });
        let has_run = || {
            let mut revisions = deployed(own).chain([current]);
            revisions.any(|revision| {
                images(state, revision) == images(state, current)
                    && downgrade::has_run(state, service, revision)
            })
        };
        // After a failure, the new volume is more likely the cause than the place of newer data.
        let has_moved = !is_automatic
            && earliest(own)
                .is_some_and(|previous| downgrade::is_replaced(state, previous, current));
        let is_known =
            service.primary().rolls_back || deployed(own).any(|revision| revision == current);
        // Such as the bucket of a database that stays.
        let is_new_store = own[0].verb == Verb::Create
            && heirs.is_empty()
            && downgrade::is_shared(state, current, current);
        // The next release would find half of its import, and succeed.
        let is_importing =
            is_automatic && is_new_store && first_start::is_under_way(state, service);
        let exemption = if is_downgrade && has_run() {
            Exemption::Database
        } else if has_moved && has_run() {
            Exemption::OtherVolume
        } else if is_importing || own[0].verb != Verb::Create && earliest(own).is_none() {
            Exemption::NeverWorked
        } else if !is_automatic && crate::network::names::has_primary_check(state, service) {
            Exemption::Replicated
        } else if is_new_store && is_off(service) && has_run() {
            Exemption::RollbackIsOff
        } else if !is_automatic || earliest(own) == Some(current) {
            continue;
        } else if !is_known {
            Exemption::ChangedSince
        } else if is_off(service) {
            Exemption::RollbackIsOff
        } else {
            continue;
        };
        exemptions.insert((*name).to_owned(), exemption);
        let services = heirs.iter().map(|(heir, _)| *heir).chain([*name]);
        spared.extend(services.map(|name| (Kind::Service, name.to_owned())));
        spared.extend(routes(state, service));
    }
    steps.retain(|step| !spared.contains(&(step.kind, step.name.clone())));
    let baseline = releases.first().and_then(|first| first.baseline.clone());
    Undo {
        releases: releases.to_vec(),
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

/// Returns the revision that a service with these steps returns to.
fn earliest<'a>(steps: &[&'a Step]) -> Option<&'a TaskDefinitionId> {
    steps.first().filter(|first| first.verb != Verb::Create)?;
    steps
        .iter()
        .find_map(|step| step.previous_revision.as_ref())
}

/// A database that was upgraded and then deleted returns as it was at its deletion.
fn deletion_after_upgrade<'a>(
    state: &ClusterState,
    steps: &[&'a Step],
    applications: &BTreeSet<&str>,
) -> Option<&'a Step> {
    let deletion = steps.last().filter(|last| last.verb == Verb::Delete)?;
    let (first, last) = (earliest(steps)?, deletion.previous_revision.as_ref()?);
    let is_upgraded = downgrade::database_images(state, last, applications)
        .any(|image| !images(state, first).contains(image));
    (is_upgraded && downgrade::is_shared(state, first, last)).then_some(deletion)
}

/// Returns a service's target groups, and the listeners and rules that forward to them, by the names of their steps.
fn routes(state: &ClusterState, service: &Service) -> Vec<(Kind, String)> {
    let mut routes = Vec::new();
    for group in service
        .spec
        .load_balancers
        .iter()
        .map(|balancer| &balancer.target_group)
    {
        routes.push((Kind::TargetGroup, group.to_string()));
        for listener in state.listeners_to(group) {
            let name = format!("{}:{}", listener.id.load_balancer, listener.port);
            let rules = listener.rules.iter().map(|(_, rule)| rule);
            let own = rules.filter(|rule| {
                rule.action
                    .forwards()
                    .iter()
                    .any(|forward| forward.target_group == *group)
            });
            routes.extend(own.map(|rule| (Kind::Rule, format!("{name}:{}", rule.priority))));
            if listener
                .default
                .forwards()
                .iter()
                .all(|forward| forward.target_group == *group)
            {
                routes.push((Kind::Listener, name));
            }
        }
    }
    routes
}
