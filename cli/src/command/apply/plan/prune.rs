//! What a file no longer has: services of the project, and the listeners and rules that led to them.

use std::collections::BTreeSet;

use roadstead_client::proto::ecs::{Service, Tag};
use roadstead_client::proto::elb::{Action as Target, Listener, Rule};

use super::service::PROJECT;
use super::{Action, Change};
use crate::command::apply::found::Found;
use crate::command::apply::project::{LoadBalancer, Project};
use crate::command::apply::writers::successors;
use crate::output::arn::target_group_name;

/// The deletions of a plan.
#[derive(Debug, Default)]
pub(super) struct Pruned {
    /// What has to be gone before a listener or a rule leads elsewhere: no service may lose its requests while it is there.
    /// Also the services whose data another one takes over.
    pub(super) first: Vec<Change>,
    /// The rest, which the others may need until they are as the file says.
    pub(super) last: Vec<Change>,
}

/// Decides what goes, given what becomes of the listeners and rules that stay.
pub(super) fn plan(project: &Project, found: &Found, routing: &[Change]) -> Pruned {
    let redirected = redirected(found, routing);
    let services = unnamed_services(project, found);
    let (first, last) = services.partition(|(name, service)| {
        let mut groups = groups_of(service);
        groups.any(|group| redirected.contains(group)) || !successors(project, name).is_empty()
    });
    let delete = |services: Vec<(&String, &Service)>| {
        let change = |(name, _): (&String, _)| Change::of("service", name, Action::DeleteService);
        services.into_iter().map(change).collect::<Vec<_>>()
    };
    let (first, mut last) = (delete(first), delete(last));
    last.extend(listeners(project, found).map(|(name, listener)| {
        let arn = listener.listener_arn.clone().unwrap_or_default();
        Change::of("listener", &name, Action::DeleteListener(arn))
    }));
    last.extend(rules(project, found));
    Pruned { first, last }
}

/// Returns listeners that the project had and its file has not: they lead to its own services alone, and stand at its load
/// balancers. One with a certificate was made by hand and stays as long as it leads somewhere.
pub(in crate::command::apply) fn listeners<'a>(
    project: &'a Project,
    found: &'a Found,
) -> impl Iterator<Item = (String, &'a Listener)> {
    let deleted: BTreeSet<&String> = unnamed_services(project, found)
        .map(|(name, _)| name)
        .collect();
    let balancers = found.load_balancers.iter();
    let all = balancers.flat_map(|(name, all)| all.iter().map(move |one| (name, one)));
    all.filter_map(move |(balancer, (listener, rules))| {
        let own = project
            .load_balancers
            .iter()
            .find(|one| one.name == *balancer);
        if own.is_some_and(|own| has(own, listener)) {
            return None;
        }
        let services = services_behind(found, listener, rules)?;
        let is_over = services.iter().all(|name| deleted.contains(name));
        let is_own = |name: &&String| deleted.contains(name) || is_named(project, name);
        let was_own = own.is_some() && listener.certificates.is_empty();
        let goes = is_over || (was_own && services.iter().all(is_own));
        let port = listener.port.unwrap_or_default();
        goes.then(|| (format!("{balancer}:{port}"), listener))
    })
}

/// Returns the services that get requests of a listener, unless there are none or it also leads to other targets.
fn services_behind<'a>(
    found: &'a Found,
    listener: &Listener,
    rules: &[Rule],
) -> Option<BTreeSet<&'a String>> {
    let rules = rules.iter().flat_map(|rule| &rule.actions);
    let groups = groups(listener.default_actions.iter().chain(rules));
    let mut all = BTreeSet::new();
    for group in &groups {
        let services = found.services.iter();
        let behind = services.filter(|(_, service)| groups_of(service).any(|one| one == group));
        let mut behind = behind.map(|(name, _)| name).peekable();
        behind.peek()?;
        all.extend(behind);
    }
    (!all.is_empty()).then_some(all)
}

/// Returns the rules of the file's listeners that it does not have.
fn rules(project: &Project, found: &Found) -> Vec<Change> {
    let mut deleted = Vec::new();
    for balancer in &project.load_balancers {
        let there = found.load_balancers.get(&balancer.name);
        for (listener, rules) in there.into_iter().flatten() {
            let mut listeners = balancer.listeners.iter();
            let Some(own) = listeners.find(|one| one.request.port == listener.port) else {
                continue;
            };
            let unnamed = |rule: &&Rule| {
                let priority = rule.priority.as_deref().and_then(|one| one.parse().ok());
                !own.rules.iter().any(|one| one.priority == priority)
            };
            deleted.extend(rules.iter().filter(unnamed).map(|rule| {
                let port = listener.port.unwrap_or_default();
                let priority = rule.priority.as_deref().unwrap_or_default();
                let name = format!("{}:{port}:{priority}", balancer.name);
                let arn = rule.rule_arn.clone().unwrap_or_default();
                if rule.actions.iter().any(|action| action.authenticate_oidc_config.is_some()) {
                    let why = format!("deleting it would remove a login: add the rule to the file, or run `ctl rule delete {name}`");
                    return Change::of("rule", &name, Action::Impossible(why));
                }
                Change::of("rule", &name, Action::DeleteRule(arn))
            }));
        }
    }
    deleted
}

/// Returns the target groups that a listener or a rule leads to now, and no longer after its change.
fn redirected(found: &Found, routing: &[Change]) -> BTreeSet<String> {
    let there = || found.load_balancers.values().flatten();
    let mut redirected = BTreeSet::new();
    for change in routing {
        let (now, then) = match &change.action {
            Action::ModifyListener(request) => {
                let found = there().find(|(one, _)| one.listener_arn == request.listener_arn);
                let now = found.map(|(listener, _)| &listener.default_actions);
                (now, &request.default_actions)
            }
            Action::ModifyRule(request) => {
                let mut rules = there().flat_map(|(_, rules)| rules);
                let found = rules.find(|one| one.rule_arn == request.rule_arn);
                (found.map(|rule| &rule.actions), &request.actions)
            }
            _ => continue,
        };
        let then = groups(then);
        redirected.extend(groups(now.into_iter().flatten()).difference(&then).cloned());
    }
    redirected
}

/// Returns services that bear the project's mark and are not in its file.
pub(in crate::command::apply) fn unnamed_services<'a>(
    project: &'a Project,
    found: &'a Found,
) -> impl Iterator<Item = (&'a String, &'a Service)> {
    let services = found.services.iter();
    services.filter(|(name, service)| {
        let name_of_project = project.name.as_deref();
        name_of_project.is_some_and(|own| belongs_to(service, own)) && !is_named(project, name)
    })
}

fn is_named(project: &Project, service: &str) -> bool {
    let mut services = project.services.iter();
    services.any(|one| one.service_name.as_deref() == Some(service))
}

/// Returns the deletions of the listeners and rules that an earlier run created, and that the project no longer has. A port that
/// leads to a service outside the file stays open.
pub(super) fn removed_routes(project: &Project, found: &Found, planned: &[Change]) -> Vec<Change> {
    let is_removed = |kind: &'static str, name: &str| {
        project.record.names(kind).any(|recorded| recorded == name)
            && !planned
                .iter()
                .any(|change| (change.kind, change.name.as_str()) == (kind, name))
    };
    let mut changes = rules(project, found);
    changes.retain(|change| is_removed("rule", &change.name));
    for (balancer, listeners) in &found.load_balancers {
        for (listener, rules) in listeners {
            let name = format!("{balancer}:{}", listener.port());
            let has_only_own_rules = rules
                .iter()
                .all(|rule| is_removed("rule", &format!("{name}:{}", rule.priority())));
            let services = services_behind(found, listener, rules).unwrap_or_default();
            if is_removed("listener", &name)
                && has_only_own_rules
                && services.iter().all(|service| is_named(project, service))
            {
                changes.push(Change::of(
                    "listener",
                    &name,
                    Action::DeleteListener(listener.listener_arn().to_owned()),
                ));
            }
        }
    }
    changes
}

pub(in crate::command::apply) fn belongs_to(service: &Service, project: &str) -> bool {
    let mark = |tag: &&Tag| tag.key.as_deref() == Some(PROJECT);
    let mark = service.tags.iter().find(mark);
    mark.is_some_and(|tag| tag.value.as_deref() == Some(project))
}

fn has(balancer: &LoadBalancer, listener: &Listener) -> bool {
    let mut listeners = balancer.listeners.iter();
    listeners.any(|one| one.request.port == listener.port)
}

fn groups_of(service: &Service) -> impl Iterator<Item = &str> {
    let arns = service.load_balancers.iter();
    arns.filter_map(|one| one.target_group_arn.as_deref().map(target_group_name))
}

fn groups<'a>(actions: impl IntoIterator<Item = &'a Target>) -> BTreeSet<String> {
    let arns = actions.into_iter().flat_map(|action| {
        let tuples = action.forward_config.iter();
        let tuples = tuples.flat_map(|config| &config.target_groups);
        let tuples = tuples.filter_map(|tuple| tuple.target_group_arn.as_deref());
        tuples.chain(action.target_group_arn.as_deref())
    });
    arns.map(|arn| target_group_name(arn).to_owned()).collect()
}
