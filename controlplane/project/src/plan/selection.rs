//! Limits a plan to some of the project's services, jobs and schedules.

use std::collections::BTreeSet;

use roadstead_core::state::release::Kind;

use super::prune::{abandoned_groups, groups, groups_of, registered_groups};
use super::restrictions::{groups_behind, preceding_rule};
use crate::{Action, Change, Current, Spec};

/// Drops the changes that concern only other workloads. Those that concern none, such as a certificate, stay.
pub(super) fn apply(project: &Spec, current: &Current, changes: &mut Vec<Change>) {
    if project.only.is_empty() {
        return;
    }
    let selected = BTreeSet::from_iter(project.only.iter().map(String::as_str));
    let (mut families, mut own_groups) = (selected.clone(), BTreeSet::new());
    for name in &selected {
        own_groups.extend(current.services.get(*name).into_iter().flat_map(groups_of));
        if let Some(service) = project.service(name) {
            families.insert(service.task_definition());
            own_groups.extend(service.load_balancers.iter().flat_map(registered_groups));
        }
    }
    let is_selected = |group: &String| own_groups.contains(group.as_str());
    let affected_groups =
        |change: &Change| &destinations(&change.action) | &abandoned_groups(current, change);
    let rules = changes.iter().filter(|change| {
        change.kind == Kind::Rule && !affected_groups(change).iter().all(is_selected)
    });
    let other_rules = BTreeSet::from_iter(rules.map(|change| change.name.clone()));

    let mut missing_listeners = Vec::new();
    changes.retain(|change| match change.kind {
        Kind::Project
        | Kind::Cluster
        | Kind::Files
        | Kind::Secret
        | Kind::Certificate
        | Kind::LoadBalancer => true,
        Kind::TaskDefinition => families.contains(change.name.as_str()),
        Kind::TargetGroup => own_groups.contains(change.name.as_str()),
        Kind::Listener | Kind::Rule => {
            let mut affected = affected_groups(change);
            let mut is_own = !affected.is_empty()
                || preceding_rule(change).is_none_or(|rule| !other_rules.contains(&rule));
            if let (Action::ModifyListener(_), Some((listener, _))) =
                (&change.action, current.listener(&change.name))
            {
                affected.extend(groups(&listener.default_actions));

                // A shared listener gets a new restriction with any of its services, and loses one only with all of them.
                let behind = groups_behind(current, change);
                is_own = behind.iter().all(is_selected)
                    || !change.opens && behind.iter().any(is_selected);
            }
            is_own &= affected.iter().all(is_selected);
            if !is_own && matches!(change.action, Action::CreateListener(_)) {
                missing_listeners.push(format!("{}:", change.name));
            }
            is_own
                && !missing_listeners
                    .iter()
                    .any(|listener| change.name.starts_with(listener))
        }
        Kind::Service
        | Kind::Job
        | Kind::Schedule
        | Kind::ScalableTarget
        | Kind::ScalingPolicy
        | Kind::ScalingAlarm
        | Kind::ScheduledAction => change
            .name
            .split('/')
            .next()
            .is_some_and(|name| selected.contains(name)),
    });
}

/// Returns the target groups that a listener or rule forwards to after this action.
#[must_use]
pub fn destinations(action: &Action) -> BTreeSet<String> {
    match action {
        Action::CreateListener(request) => groups(&request.default_actions),
        Action::ModifyListener(request) => groups(&request.default_actions),
        Action::CreateRule(request) => groups(&request.actions),
        Action::ModifyRule(request) => groups(&request.actions),
        _ => BTreeSet::new(),
    }
}
