//! Recognizes access restrictions, and protects those that an operator has added to a generated route.

use std::collections::BTreeSet;

use roadstead_core::state::release::Kind;
use roadstead_proto::elb::{self, ListenerAttribute, MutualAuthenticationAttributes};

use super::Change;
use super::merge::Resource;
use super::prune::{abandoned_groups, groups};
use crate::fields::{Fields as _, Value, Values};
use crate::live::Description;
use crate::{Action, Current, Spec, difference};

/// These choose a destination. The other conditions test who the client is.
const ROUTING_CONDITIONS: [&str; 4] = [
    "host-header",
    "path-pattern",
    "query-string",
    "http-request-method",
];

/// Returns whether a field may restrict access, or tie a service to its data, whatever its value.
pub(super) fn is_safeguard(path: &str) -> bool {
    match path.split_once('.') {
        Some(("conditions", key)) => !ROUTING_CONDITIONS.contains(&key),
        Some(
            ("actions" | "default_actions", "login") | ("placement_constraints", "sameInstance"),
        ) => true,
        _ => false,
    }
}

/// Returns whether the live value of a field is a safeguard or restricts access.
pub(super) fn restricts(path: &str, value: &Value) -> bool {
    match path {
        "actions.route" | "default_actions.route" => denies(&value.get::<Vec<elb::Action>>()),
        "attributes.roadstead.source_ips.allowed" | "attributes.roadstead.source_ips.denied" => {
            let attributes = value.get::<Vec<ListenerAttribute>>();
            attributes
                .iter()
                .any(|attribute| !attribute.value().is_empty())
        }
        "mutual_authentication" => value
            .get::<Option<MutualAuthenticationAttributes>>()
            .is_some_and(|settings| settings.mode() == "verify"),
        _ => is_safeguard(path),
    }
}

/// Returns whether a route loses a restriction, and gains or changes none.
pub(super) fn opens(before: &Values, after: &Values) -> bool {
    let [before, after] = [before, after]
        .map(|values| Vec::from_iter(values.iter().filter(|(path, value)| restricts(path, value))));
    after.len() < before.len() && after.iter().all(|restriction| before.contains(restriction))
}

/// Returns the target groups that a listener with its rules, or a rule, leads to now.
pub(super) fn groups_behind(current: &Current, change: &Change) -> BTreeSet<String> {
    match (change.kind, current.listener(&change.name)) {
        (Kind::Listener, Some((listener, rules))) => groups(
            listener
                .default_actions
                .iter()
                .chain(rules.iter().flat_map(|rule| &rule.actions)),
        ),
        _ => groups(
            current
                .rule(&change.name)
                .into_iter()
                .flat_map(|rule| &rule.actions),
        ),
    }
}

/// A restricted rule of a Compose project is followed by one that rejects the other clients. Returns the first for the second.
pub(super) fn preceding_rule(change: &Change) -> Option<String> {
    let (listener, priority) = change
        .name
        .rsplit_once(':')
        .filter(|_| change.kind == Kind::Rule)?;
    Some(format!(
        "{listener}:{}",
        priority.parse::<u32>().ok()?.checked_sub(1)?
    ))
}

/// Behind a CDN, an operator denies all requests but those that match a rule of their own.
pub(super) fn denies(actions: &[elb::Action]) -> bool {
    let mut responses = actions
        .iter()
        .flat_map(|action| &action.fixed_response_config);
    responses.any(|response| matches!(response.status_code(), "401" | "403"))
}

/// Returns the restrictions that a listener or rule has, and that no file has declared.
pub(super) fn undeclared(project: &Spec, current: &Current, kind: Kind, name: &str) -> Values {
    let resource = Resource::new(project, current, kind, name);
    let listeners = project
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners);

    let mut values = live_values(current, kind, name);
    values.retain(|path, value| {
        // Version 0.4.0 recorded no owner of the address that a file binds a port to.
        restricts(path, value)
            && !resource.is_own(path, value)
            && listeners
                .clone()
                .all(|listener| listener.request.values().get(path) != Some(value))
    });
    values
}

fn live_values(current: &Current, kind: Kind, name: &str) -> Values {
    Description::find(current, kind, name).map_or_else(Values::new, |live| live.values())
}

/// Rejects a new route that lacks a restriction of the one that it replaces, as when a release or a rollback changes a published port.
pub(super) fn protect_moved_routes(project: &Spec, current: &Current, changes: &mut [Change]) {
    let abandoned = BTreeSet::from_iter(
        changes
            .iter()
            .flat_map(|change| abandoned_groups(current, change)),
    );
    let advice = match project.rollback {
        Some(_) => "remove that restriction, roll back",
        None => "keep the old port, or remove that restriction, deploy",
    };

    let mut restrictions = restrictions(project, current, changes);
    restrictions.retain(|restriction| abandoned.contains(&restriction.group));
    for index in 0..changes.len() {
        if let Some(lost) = missing(&restrictions, current, changes, &changes[index]) {
            changes[index].action = Action::Impossible(format!(
                "it replaces a route that is restricted by {lost}, and would not have that restriction; {advice}, and add it to the \
                 new route"
            ));
        }
    }
}

/// Warns about each new route that bypasses a restricted one.
pub(super) fn bypasses(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let restrictions = restrictions(project, current, changes);
    let warning = |change: &Change| {
        let restriction = missing(&restrictions, current, changes, change)?;
        Some(format!(
            "warning: {} {} is not restricted by {restriction}, and leads to the same service",
            change.kind, change.name
        ))
    };
    changes.iter().filter_map(warning).collect()
}

/// One undeclared restriction on an existing route to a target group.
struct Restriction {
    group: String,
    path: String,
    value: Value,
    description: String,
}

/// Describes a restriction on a new route's destination that the new route does not have.
fn missing(
    restrictions: &[Restriction],
    current: &Current,
    changes: &[Change],
    route: &Change,
) -> Option<String> {
    let values = match &route.action {
        Action::CreateListener(request) => request.values(),
        // A rule is also restricted by its listener, but not by that listener's default actions.
        Action::CreateRule(request) => {
            let name = request.listener_arn();
            let planned = changes.iter().find_map(|change| match &change.action {
                Action::CreateListener(request) if change.name == name => Some(request.values()),
                _ => None,
            });

            let mut values = planned.unwrap_or_else(|| live_values(current, Kind::Listener, name));
            values.retain(|path, _| !path.starts_with("default_actions"));
            values.extend(request.values());
            values
        }
        _ => return None,
    };

    let destinations = new_destinations(route);
    let lost = restrictions.iter().find(|restriction| {
        destinations.contains(&restriction.group)
            && values.get(&restriction.path) != Some(&restriction.value)
    })?;
    Some(lost.description.clone())
}

/// Returns the target groups to which a new listener or rule forwards.
fn new_destinations(change: &Change) -> BTreeSet<String> {
    match &change.action {
        Action::CreateListener(request) => groups(&request.default_actions),
        Action::CreateRule(request) => groups(&request.actions),
        _ => BTreeSet::new(),
    }
}

/// Returns the restrictions of the existing routes to the destinations of new routes.
fn restrictions(project: &Spec, current: &Current, changes: &[Change]) -> Vec<Restriction> {
    let mut found = Vec::new();
    // A project file can restrict the new route by itself.
    if !project.policy.names_resources && project.rollback.is_none() {
        return found;
    }

    let destinations = BTreeSet::from_iter(changes.iter().flat_map(new_destinations));
    let mut add = |group: &str, kind, name: &str| {
        for (path, value) in undeclared(project, current, kind, name) {
            found.push(Restriction {
                group: group.to_owned(),
                description: format!("{} of {kind} {name}", difference::label(&path)),
                path,
                value,
            });
        }
    };
    for (balancer, listeners) in &current.load_balancers {
        for (listener, rules) in listeners {
            let name = format!("{balancer}:{}", listener.port());
            let routes = rules
                .iter()
                .map(|rule| (Some(rule.priority()), &rule.actions));

            for (priority, actions) in routes.chain([(None, &listener.default_actions)]) {
                for group in &groups(actions) & &destinations {
                    if let Some(priority) = priority {
                        add(&group, Kind::Rule, &format!("{name}:{priority}"));
                    }
                    add(&group, Kind::Listener, &name);
                }
            }
        }
    }
    found
}
