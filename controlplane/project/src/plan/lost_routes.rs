//! Warns when a release breaks a rule that an operator has added, such as with `ctl service expose`.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::release::Kind;
use roadstead_proto::elb::{Rule, RuleCondition};

use super::prune::{groups, groups_of, is_recorded, registered_groups};
use crate::{Action, Change, Current, Spec};

pub(super) fn warnings(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let actions = BTreeMap::from_iter(
        changes
            .iter()
            .map(|change| ((change.kind, change.name.as_str()), &change.action)),
    );
    let emptied = emptied_groups(project, current, &actions);

    let mut warnings = Vec::new();
    for (balancer, listeners) in &current.load_balancers {
        for (listener, rules) in listeners {
            let listener = format!("{balancer}:{}", listener.port());
            let on_listener = actions.get(&(Kind::Listener, listener.as_str()));

            for rule in rules {
                let name = format!("{listener}:{}", rule.priority());
                let on_rule = actions.get(&(Kind::Rule, name.as_str()));
                warnings.extend(match (on_listener, on_rule) {
                    (Some(Action::DeleteListener(_)), _) | (_, Some(Action::DeleteRule(_))) => {
                        lost_host(project, &name, rule)
                    }
                    (_, None) => lost_service(&emptied, &name, rule),
                    (_, Some(_)) => None,
                });
            }
        }
    }
    warnings
}

/// Returns the target groups that lose their last service, each with that service.
fn emptied_groups<'a>(
    project: &Spec,
    current: &'a Current,
    actions: &BTreeMap<(Kind, &str), &Action>,
) -> BTreeMap<&'a str, &'a str> {
    let registrations = project
        .services
        .iter()
        .flat_map(|service| &service.load_balancers);
    let mut served = BTreeSet::from_iter(registrations.flat_map(registered_groups));

    let mut emptied = BTreeMap::new();
    for (name, service) in &current.services {
        match actions.get(&(Kind::Service, name.as_str())) {
            Some(Action::DeleteService) => {
                emptied.extend(groups_of(service).map(|group| (group, name.as_str())));
            }
            _ => served.extend(groups_of(service)),
        }
    }
    emptied.retain(|group, _| !served.contains(group));
    emptied
}

fn lost_service(emptied: &BTreeMap<&str, &str>, name: &str, rule: &Rule) -> Option<String> {
    let groups = groups(&rule.actions);
    let services = groups.iter().map(|group| emptied.get(group.as_str()));
    let service = services.collect::<Option<Vec<_>>>()?.pop()?;
    Some(format!(
        "warning: rule {name} will answer 503, because it forwards only to {service}; run `ctl rule delete {name}`, and add the \
         route to the file"
    ))
}

/// A project file lists its rules, but the author of a Compose file may not know that a host name depends on one.
fn lost_host(project: &Spec, name: &str, rule: &Rule) -> Option<String> {
    if !project.policy.names_resources
        || project.rollback.is_some()
        || is_recorded(project, Kind::Rule, name)
        || groups(&rule.actions).is_empty()
    {
        return None;
    }

    let in_file = project
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners)
        .flat_map(|listener| &listener.rules)
        .flat_map(|rule| hosts(&rule.conditions));
    let in_file = BTreeSet::from_iter(in_file);
    let host = hosts(&rule.conditions).find(|host| !in_file.contains(host))?;
    Some(format!(
        "warning: rule {name} serves {host}, and is deleted because it is not in the file; to serve the name again, add it to \
         `x-roadstead.host` or `redirect_from` after this release"
    ))
}

fn hosts(conditions: &[RuleCondition]) -> impl Iterator<Item = &String> {
    conditions
        .iter()
        .filter(|condition| condition.field() == "host-header")
        .flat_map(|condition| {
            let configs = condition.host_header_config.iter();
            configs
                .flat_map(|config| &config.values)
                .chain(&condition.values)
        })
}
