//! Converts a plan to the steps that a release stores.

use std::collections::BTreeSet;

use roadstead_core::state::release::{Difference, Kind, Step, Verb};

use crate::difference::HIDDEN;
use crate::plan::deployment;
use crate::spec::writers::successors;
use crate::storage::written_data;
use crate::{Action, Change, Current, Revision, Spec, rollback};

/// For each step in the history.
const MAX_DIFFERENCES: usize = 20;

/// Returns a step and its action for each change. Prerequisites have no step, because they are written with the release.
#[must_use]
pub fn from_plan(project: &Spec, current: &Current, changes: &[Change]) -> Vec<(Step, Action)> {
    let registered = changes
        .iter()
        .filter(|change| change.action.verb() == Verb::Register);
    let registered = BTreeSet::from_iter(registered.map(|change| change.name.as_str()));
    let compared = |family: &str| {
        current
            .newest
            .get(family)
            .filter(|_| !registered.contains(family))
            .map(Revision::name)
    };
    let convert = |change: &Change| {
        let mut step = Step {
            differences: change
                .all_differences()
                .iter()
                .take(MAX_DIFFERENCES)
                .map(|field| for_viewers(change.kind, field))
                .collect(),
            before: rollback::describe(current, change),
            previous_revision: current
                .completed
                .get(&change.name)
                .filter(|_| change.kind == Kind::Service)
                .cloned(),
            is_final: change.is_final,
            deployment: deployment::planned(project, current, changes, change).map(Box::new),
            fields: rollback::restorable(current, change),
            ..Step::new(change.action.verb(), change.kind, &change.name)
        };
        if matches!(change.kind, Kind::Service | Kind::Job) && step.verb != Verb::Delete {
            let awaited = project.waits_for.get(&change.name).into_iter().flatten();
            step.waits_for = awaited
                .filter(|name| project.service(name).is_some())
                .cloned()
                .collect();
        }
        step.waits_for
            .extend(exclusive_jobs(project, current, change));
        if let Action::RunJob(job) = &change.action {
            step.restarts = job.restarts;
        }
        let mut action = change.action.clone();
        action.pin(&compared);
        if let Some(tags) = change.tags.clone() {
            action = Action::WithTags(action.into(), tags);
        }
        (step, action)
    };
    let has_step =
        |change: &&Change| change.action != Action::Keep && !change.action.is_prerequisite();
    changes.iter().filter(has_step).map(convert).collect()
}

/// Returns the jobs that write to the data of a service which stops first, and that the service or its successor waits for.
fn exclusive_jobs(project: &Spec, current: &Current, change: &Change) -> Vec<String> {
    let name = &change.name;
    let is_replaced = match change.action {
        Action::UpdateService(_) => change
            .differences
            .iter()
            .any(|field| field.path == "taskDefinition"),
        Action::DeleteService => true,
        _ => false,
    };
    let rollout = current
        .services
        .get(name)
        .and_then(|service| service.deployment_configuration.as_ref());
    let stops_first = rollout.is_some_and(|rollout| rollout.minimum_healthy_percent == Some(0));
    let Some(data) = current
        .written_data
        .get(name)
        .filter(|_| is_replaced && stops_first)
    else {
        return Vec::new();
    };

    let mut awaited = BTreeSet::new();
    let mut unvisited = Vec::from_iter(successors(project, name).into_iter().chain([name.clone()]));
    while let Some(next) = unvisited.pop() {
        let dependencies = project.depends_on.get(&next).into_iter().flatten();
        unvisited.extend(
            dependencies
                .filter(|dependency| awaited.insert(dependency.as_str()))
                .cloned(),
        );
    }

    let definitions = project.task_definitions.iter();
    definitions
        .filter(|definition| {
            project.has_job(definition.family()) && awaited.contains(definition.family())
        })
        .filter(|job| written_data(job).any(|written| data.iter().any(|own| own == written)))
        .map(|job| job.family().to_owned())
        .collect()
}

/// Hides the URLs of hooks and alarms, which only users who can change them may read.
fn for_viewers(kind: Kind, field: &Difference) -> Difference {
    let is_secret = field.path.contains("lifecycleHooks")
        || kind == Kind::ScalingAlarm && field.path.ends_with("Actions");
    let show = |value: &Option<String>| {
        value
            .as_deref()
            .map(|value| if is_secret { HIDDEN } else { value }.to_owned())
    };
    Difference {
        path: field.path.clone(),
        from: show(&field.from),
        to: show(&field.to),
    }
}
