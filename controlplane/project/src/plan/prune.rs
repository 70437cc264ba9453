//! Prunes services that were removed from the project file, and the listeners and rules that routed to them.

use std::collections::BTreeSet;

use roadstead_core::state::document::project::TAG;
use roadstead_core::state::release::Kind;
use roadstead_proto::ecs::{LoadBalancer as Registration, Service, Tag};
use roadstead_proto::elb::{Action as Target, Listener, Rule};

use super::{Change, restrictions};
use crate::Action;
use crate::arn::target_group_name;
use crate::current::Current;
use crate::spec::{LoadBalancer, Spec};

/// Returns the deletions that `--prune` or a rollback asks for.
pub(super) fn plan(project: &Spec, current: &Current) -> Vec<Change> {
    let mut changes = created_since(project, current);
    if project.prunes {
        let services = services_not_in_file(project, current);
        changes.extend(
            services.map(|(name, _)| Change::of(Kind::Service, name, Action::DeleteService)),
        );
        changes.extend(listeners(project, current).map(|(name, listener)| {
            Change::of(
                Kind::Listener,
                &name,
                Action::DeleteListener(listener.listener_arn().to_owned()),
            )
        }));
        changes.extend(rules(project, current));
    }
    changes
}

/// Deletes the resources that did not exist in the release that a rollback returns to. As with `--prune`, load balancers, target
/// groups and certificates stay.
fn created_since(project: &Spec, current: &Current) -> Vec<Change> {
    let is_own = |service: &Service| {
        project.record.name.is_empty() || belongs_to(service, &project.record.name)
    };
    let is_in_deleted_listener = |rule: &str| {
        project
            .deletions(Kind::Listener)
            .any(|listener| rule.starts_with(&format!("{listener}:")))
    };
    let deletion = |(kind, name): &(Kind, String)| {
        let action = match kind {
            Kind::Service if is_own(current.services.get(name)?) => Action::DeleteService,
            Kind::Schedule if current.schedules.contains_key(name) => Action::DeleteSchedule,
            Kind::Listener => {
                Action::DeleteListener(current.listener(name)?.0.listener_arn.clone()?)
            }
            Kind::Rule if !is_in_deleted_listener(name) => {
                Action::DeleteRule(current.rule(name)?.rule_arn.clone()?)
            }
            _ => return None,
        };
        Some(Change::of(*kind, name, action))
    };
    project
        .rollback
        .iter()
        .flat_map(|rollback| &rollback.deletions)
        .filter_map(deletion)
        .collect()
}

/// Rejects taking a port from a service that is not in the file and keeps running. Usually the service was renamed.
pub(super) fn protect_kept_services(project: &Spec, current: &Current, changes: &mut [Change]) {
    if project.prunes || !project.policy.names_resources {
        return;
    }
    let kept = Vec::from_iter(services_not_in_file(project, current));
    for change in changes {
        let abandoned = abandoned_groups(current, change);
        if let Some((name, _)) = kept
            .iter()
            .find(|(_, service)| groups_of(service).any(|group| abandoned.contains(group)))
        {
            change.action = Action::Impossible(format!(
                "it forwards to service {name}, which is not in the file; to replace that service, pass --prune"
            ));
        }
    }
}

/// Returns the project's listeners that are no longer in its file: those on its load balancers that route only to its
/// services. A listener with a certificate was created manually, and is kept while it still routes somewhere.
pub(super) fn listeners<'a>(
    project: &'a Spec,
    current: &'a Current,
) -> impl Iterator<Item = (String, &'a Listener)> {
    let deleted: BTreeSet<&String> = services_not_in_file(project, current)
        .map(|(name, _)| name)
        .collect();
    let balancers = current.load_balancers.iter();
    let all = balancers.flat_map(|(name, all)| all.iter().map(move |listener| (name, listener)));
    all.filter_map(move |(balancer, (listener, rules))| {
        let own = project
            .load_balancers
            .iter()
            .find(|candidate| candidate.name == *balancer);
        if own.is_some_and(|own| has(own, listener)) {
            return None;
        }
        let services = services_behind(current, listener, rules)?;
        let is_over = services.iter().all(|name| deleted.contains(name));
        let is_own = |name: &&String| deleted.contains(name) || is_named(project, name);
        let was_own = own.is_some() && listener.certificates.is_empty();
        let goes = is_over || (was_own && services.iter().all(is_own));
        let port = listener.port.unwrap_or_default();
        goes.then(|| (format!("{balancer}:{port}"), listener))
    })
}

/// Returns the services behind a listener, or `None` if there are none or it also routes to other targets.
fn services_behind<'a>(
    current: &'a Current,
    listener: &Listener,
    rules: &[Rule],
) -> Option<BTreeSet<&'a String>> {
    let rules = rules.iter().flat_map(|rule| &rule.actions);
    let groups = groups(listener.default_actions.iter().chain(rules));
    let mut all = BTreeSet::new();
    for group in &groups {
        let services = current.services.iter();
        let behind =
            services.filter(|(_, service)| groups_of(service).any(|candidate| candidate == group));
        let mut behind = behind.map(|(name, _)| name).peekable();
        behind.peek()?;
        all.extend(behind);
    }
    (!all.is_empty()).then_some(all)
}

/// Returns deletions for rules that exist on the file's listeners but are not in the file.
fn rules(project: &Spec, current: &Current) -> Vec<Change> {
    let mut deleted = Vec::new();
    for balancer in &project.load_balancers {
        for file in &balancer.listeners {
            let listener = format!("{}:{}", balancer.name, file.request.port());
            let live = current
                .listener(&listener)
                .into_iter()
                .flat_map(|(_, rules)| rules);
            let removed = live.filter(|rule| {
                let priority = rule.priority().parse().ok();
                file.rules.iter().all(|own| own.priority != priority)
            });
            deleted.extend(
                removed.filter_map(|rule| rule_deletion(project, current, &listener, rule)),
            );
        }
    }
    deleted
}

/// Returns `None` for an operator's rule that restricts access to a generated route. The file could not have had it.
fn rule_deletion(project: &Spec, current: &Current, listener: &str, rule: &Rule) -> Option<Change> {
    let name = format!("{listener}:{}", rule.priority());
    let is_declared = restrictions::undeclared(project, current, Kind::Rule, &name).is_empty();
    let is_restriction =
        project.policy.names_resources && !is_declared && !is_recorded(project, Kind::Rule, &name);
    let has_login = rule
        .actions
        .iter()
        .any(|action| action.authenticate_oidc_config.is_some());

    let action = if is_restriction {
        let destinations = groups(&rule.actions);
        let (service, _) = services_not_in_file(project, current)
            .find(|(_, service)| groups_of(service).any(|group| destinations.contains(group)))?;
        Action::Impossible(format!(
            "it restricts access to {service}, which is not in the file: run `ctl rule delete {name}`, and add it again for the new service"
        ))
    } else if has_login && !(project.policy.names_resources && is_declared) {
        Action::Impossible(format!(
            "deleting it would remove a login: add the rule to the file, or run `ctl rule delete {name}`"
        ))
    } else {
        Action::DeleteRule(rule.rule_arn().to_owned())
    };
    Some(Change::of(Kind::Rule, &name, action))
}

pub(super) fn is_recorded(project: &Spec, kind: Kind, name: &str) -> bool {
    super::resource(kind, name).is_some_and(|resource| project.record.resources.contains(&resource))
}

/// Returns the target groups to which a listener or a rule forwards before its change, and not after it.
pub(super) fn abandoned_groups(current: &Current, change: &Change) -> BTreeSet<String> {
    let listener = || current.listener(&change.name).into_iter();
    let of_listener = || groups(listener().flat_map(|(listener, _)| &listener.default_actions));
    let of_rule = || {
        groups(
            current
                .rule(&change.name)
                .into_iter()
                .flat_map(|rule| &rule.actions),
        )
    };
    match &change.action {
        Action::ModifyListener(request) if !request.default_actions.is_empty() => {
            &of_listener() - &groups(&request.default_actions)
        }
        Action::ModifyRule(request) => &of_rule() - &groups(&request.actions),
        Action::DeleteListener(_) => {
            &of_listener()
                | &groups(
                    listener()
                        .flat_map(|(_, rules)| rules)
                        .flat_map(|rule| &rule.actions),
                )
        }
        Action::DeleteRule(_) => of_rule(),
        _ => BTreeSet::new(),
    }
}

/// Returns services that have the project's tag but are not in its file.
pub(super) fn services_not_in_file<'a>(
    project: &'a Spec,
    current: &'a Current,
) -> impl Iterator<Item = (&'a String, &'a Service)> {
    let services = current.services.iter();
    services.filter(|(name, service)| {
        !project.record.name.is_empty()
            && belongs_to(service, &project.record.name)
            && !is_named(project, name)
    })
}

fn is_named(project: &Spec, service: &str) -> bool {
    project.service(service).is_some()
}

/// Returns the deletions of the listeners and rules that an earlier run created, and that the project no longer has. A port that
/// leads to a service outside the file stays open.
pub(super) fn removed_routes(project: &Spec, current: &Current, planned: &[Change]) -> Vec<Change> {
    let is_removed = |kind: Kind, name: &str| {
        is_recorded(project, kind, name)
            && !planned
                .iter()
                .any(|change| (change.kind, change.name.as_str()) == (kind, name))
    };
    let mut changes = rules(project, current);
    changes.retain(|change| is_removed(Kind::Rule, &change.name));
    for (balancer, listeners) in &current.load_balancers {
        for (listener, rules) in listeners {
            let name = format!("{balancer}:{}", listener.port());
            let has_only_own_rules = rules
                .iter()
                .all(|rule| is_removed(Kind::Rule, &format!("{name}:{}", rule.priority())));
            let services = services_behind(current, listener, rules).unwrap_or_default();
            if is_removed(Kind::Listener, &name)
                && has_only_own_rules
                && services.iter().all(|service| is_named(project, service))
            {
                changes.push(Change::of(
                    Kind::Listener,
                    &name,
                    Action::DeleteListener(listener.listener_arn().to_owned()),
                ));
            }
        }
    }
    changes
}

/// Returns whether a service has the project's tag.
#[must_use]
pub(super) fn belongs_to(service: &Service, project: &str) -> bool {
    let mark = |tag: &&Tag| tag.key.as_deref() == Some(TAG);
    let mark = service.tags.iter().find(mark);
    mark.is_some_and(|tag| tag.value.as_deref() == Some(project))
}

fn has(balancer: &LoadBalancer, listener: &Listener) -> bool {
    let mut listeners = balancer.listeners.iter();
    listeners.any(|candidate| candidate.request.port == listener.port)
}

pub(super) fn groups_of(service: &Service) -> impl Iterator<Item = &str> {
    service.load_balancers.iter().flat_map(registered_groups)
}

/// Returns the names of a registration's target group and of its alternate.
pub(super) fn registered_groups(target: &Registration) -> impl Iterator<Item = &str> {
    let alternates = target.advanced_configuration.iter();
    let alternates = alternates.flat_map(|advanced| &advanced.alternate_target_group_arn);
    target
        .target_group_arn
        .iter()
        .chain(alternates)
        .map(|arn| target_group_name(arn))
}

/// Returns the names of the target groups to which these actions forward.
pub fn groups<'a>(actions: impl IntoIterator<Item = &'a Target>) -> BTreeSet<String> {
    let arns = actions.into_iter().flat_map(|action| {
        let tuples = action.forward_config.iter();
        let tuples = tuples.flat_map(|config| &config.target_groups);
        let tuples = tuples.filter_map(|tuple| tuple.target_group_arn.as_deref());
        tuples.chain(action.target_group_arn.as_deref())
    });
    arns.map(|arn| target_group_name(arn).to_owned()).collect()
}
