//! Recognizes access restrictions, and protects those that an operator has added to a generated route.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::release::Kind;
use roadstead_proto::elb::{self, ListenerAttribute, MutualAuthenticationAttributes};

use super::Change;
use super::merge::Resource;
use super::prune::{abandoned_groups, groups};
use crate::fields::{Fields as _, Value};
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

/// Behind a CDN, an operator denies all requests but those that match a rule of their own.
pub(super) fn denies(actions: &[elb::Action]) -> bool {
    let mut responses = actions
        .iter()
        .flat_map(|action| &action.fixed_response_config);
    responses.any(|response| matches!(response.status_code(), "401" | "403"))
}

/// Returns the path of a restriction that a listener or rule has, and that no file has declared.
pub(super) fn undeclared(
    project: &Spec,
    current: &Current,
    kind: Kind,
    name: &str,
) -> Option<String> {
    let resource = Resource::new(project, current, kind, name);
    let listeners = project
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners);

    let mut values = Description::find(current, kind, name)?.values().into_iter();
    let (path, _) = values.find(|(path, value)| {
        // Version 0.4.0 recorded no owner of the address that a file binds a port to.
        restricts(path, value)
            && !resource.is_own(path, value)
            && listeners
                .clone()
                .all(|listener| listener.request.values().get(path) != Some(value))
    })?;
    Some(path)
}

/// Rejects an open route that replaces a restricted one, as when a release or a rollback changes a published port.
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

    for (index, group, restriction) in open_routes(project, current, changes) {
        if abandoned.contains(&group) {
            changes[index].action = Action::Impossible(format!(
                "it would be open to everyone, but replaces a route that is restricted by {restriction}; {advice}, and add it to the \
                 new route"
            ));
        }
    }
}

/// Warns about each new route that bypasses a restricted one.
pub(super) fn bypasses(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let mut routes = open_routes(project, current, changes);
    routes.dedup_by_key(|(index, ..)| *index);

    let warning = |(index, _, restriction): (usize, _, _)| {
        let Change { kind, name, .. } = &changes[index];
        format!(
            "warning: {kind} {name} is not restricted by {restriction}, and leads to the same service"
        )
    };
    routes.into_iter().map(warning).collect()
}

/// Returns the index of each change that creates an open route, with a destination that an existing route restricts, and how.
fn open_routes(
    project: &Spec,
    current: &Current,
    changes: &[Change],
) -> Vec<(usize, String, String)> {
    let restricted = restricted_groups(project, current, changes);

    let mut routes = Vec::new();
    for (index, change) in changes.iter().enumerate() {
        for group in new_destinations(change) {
            if let Some(restriction) = restricted.get(&group)
                && is_open(current, changes, change)
            {
                routes.push((index, group, restriction.clone()));
            }
        }
    }
    routes
}

/// A rule is also restricted by its listener, but not by that listener's default actions.
fn is_open(current: &Current, changes: &[Change], route: &Change) -> bool {
    let values = match &route.action {
        Action::CreateListener(request) => request.values(),
        Action::CreateRule(request) => {
            let name = request.listener_arn();
            let planned = changes.iter().find_map(|change| match &change.action {
                Action::CreateListener(request) if change.name == name => Some(request.values()),
                _ => None,
            });
            let live = || Some(Description::find(current, Kind::Listener, name)?.values());

            let mut values = planned.or_else(live).unwrap_or_default();
            values.retain(|path, _| !path.starts_with("default_actions"));
            values.extend(request.values());
            values
        }
        _ => return false,
    };
    !values.iter().any(|(path, value)| restricts(path, value))
}

/// Returns the target groups to which a new listener or rule forwards.
fn new_destinations(change: &Change) -> BTreeSet<String> {
    match &change.action {
        Action::CreateListener(request) => groups(&request.default_actions),
        Action::CreateRule(request) => groups(&request.actions),
        _ => BTreeSet::new(),
    }
}

/// Returns the destinations of new routes that an existing route restricts, each with a description of that restriction.
fn restricted_groups(
    project: &Spec,
    current: &Current,
    changes: &[Change],
) -> BTreeMap<String, String> {
    let mut restricted = BTreeMap::new();
    // A project file can restrict the new route by itself.
    if !project.policy.names_resources && project.rollback.is_none() {
        return restricted;
    }

    let destinations = BTreeSet::from_iter(changes.iter().flat_map(new_destinations));
    let describe = |kind, name: &str| {
        let path = undeclared(project, current, kind, name)?;
        Some(format!("{} of {kind} {name}", difference::label(&path)))
    };
    for (balancer, listeners) in &current.load_balancers {
        for (listener, rules) in listeners {
            let name = format!("{balancer}:{}", listener.port());
            let routes = rules
                .iter()
                .map(|rule| (Some(rule.priority()), &rule.actions));

            for (priority, actions) in routes.chain([(None, &listener.default_actions)]) {
                for group in &groups(actions) & &destinations {
                    let of_rule = priority
                        .and_then(|priority| describe(Kind::Rule, &format!("{name}:{priority}")));
                    let restriction = of_rule.or_else(|| describe(Kind::Listener, &name));
                    restricted.extend(restriction.map(|text| (group, text)));
                }
            }
        }
    }
    restricted
}
