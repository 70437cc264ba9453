//! Action log entries for service changes and new service events.

use super::{Action, Kind};
use crate::state::service::{Service, ServiceStatus};
use crate::wording;

pub(super) fn changed(origin: &Action, old: Option<&Service>, new: &Service) -> Vec<Action> {
    // A new service may reuse the name of a deleted one.
    let old = old.filter(|old| old.status != ServiceStatus::Inactive || new.status == old.status);
    let about = Action {
        cluster: Some(new.id.cluster.clone()),
        service: Some(new.id.service.clone()),
        deployment: Some(new.primary().id),
        ..origin.clone()
    };
    let steps = steps(old, new);
    // Events from a scaling or deployment command explain that change, so they get the same kind.
    let kind = steps.first().map_or(Kind::Service, |(kind, _)| *kind);
    let known = old.and_then(|old| old.events.front());
    let added = new.events.iter().take_while(|event| Some(*event) != known);
    let mut actions: Vec<Action> = added
        .map(|event| about.saying(kind, wording::event(&event.message)))
        .collect();
    actions.reverse();
    let to_action =
        |(kind, step)| about.saying(kind, format!("Service {} {step}.", new.id.service));
    actions.extend(steps.into_iter().map(to_action));
    actions
}

fn steps(old: Option<&Service>, new: &Service) -> Vec<(Kind, String)> {
    let (primary, count) = (new.primary(), new.spec.desired_count);
    let deployment = format!("{} (deployment {})", primary.task_definition, primary.id);
    let Some(old) = old else {
        return vec![(
            Kind::Deployment,
            format!("was created with {deployment} and a desired count of {count}"),
        )];
    };
    let mut steps = Vec::new();
    if old.primary().id != primary.id {
        let way = if primary.rolls_back { "back" } else { "out" };
        let former = &old.primary().task_definition;
        steps.push((
            Kind::Deployment,
            format!("began to roll {way} from {former} to {deployment}"),
        ));
    }
    if old.spec.desired_count != count {
        let former = old.spec.desired_count;
        steps.push((
            Kind::Scaling,
            format!("changed its desired count from {former} to {count}"),
        ));
    }
    if old.status == ServiceStatus::Active && new.status != old.status {
        steps.push((Kind::Service, "was deleted".to_owned()));
    }
    if steps.is_empty() && old.spec != new.spec {
        steps.push((Kind::Service, "changed its settings".to_owned()));
    }
    steps
}
