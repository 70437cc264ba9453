//! Finds the changes to a delegated load balancer that affect more than its own cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::owner;
use crate::id::{CertificateId, ClusterName, ListenerRef, LoadBalancerName, TargetGroupName};
use crate::network::zones::names_pointing_to_balancers;
use crate::state::load_balancer::{Action, Condition, Listener, LoadBalancer, Rule};
use crate::state::tagged::TaggedResource;
use crate::{ClusterState, Command, wildcard};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overreach {
    /// It forwards to a target group that is not delegated to the same cluster.
    TargetGroup(TargetGroupName),
    /// It claims a host name for which this other listener gets requests.
    HostName(String, ListenerRef),
    /// A wildcard in a rule also covers the names that others add later.
    Wildcard(String),
    /// It presents a certificate and answers for any host name, so it could imitate every site that the certificate covers.
    AnyHostName(ListenerRef, CertificateId),
    /// The load balancer would send requests to the URLs of a login provider.
    Login(ListenerRef, String),
}

/// A change to a listener of a delegated load balancer.
#[derive(Debug)]
pub struct Change {
    pub listener: ListenerRef,
    pub cluster: ClusterName,
    /// Omits those that the load balancer already has.
    pub overreaches: Vec<Overreach>,
}

#[must_use]
pub fn inspect(state: &ClusterState, command: &Command) -> Option<Change> {
    let changed = changed_listener(state, command)?;
    let listener = changed.id.clone();
    let balancer = state.load_balancers.get(&listener.load_balancer)?;
    let cluster = super::in_tags(&balancer.tags)?;
    let mut after = state.clone();
    after.listeners.insert(listener.clone(), Arc::new(changed));
    let new = &overreaches(&after, balancer, &cluster) - &overreaches(state, balancer, &cluster);
    Some(Change {
        listener,
        cluster,
        overreaches: new.into_iter().collect(),
    })
}

/// The command is not applied, because it may be valid only together with the other commands of its request.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the other changes that add routes need a global role"
)]
fn changed_listener(state: &ClusterState, command: &Command) -> Option<Listener> {
    let stored = |id| {
        state
            .listeners
            .get(id)
            .map(|listener| Listener::clone(listener))
    };
    match command {
        Command::CreateListener {
            id,
            port,
            protocol,
            default,
            ..
        } => Some(Listener {
            id: id.clone(),
            port: *port,
            port_rank: u32::MAX,
            protocol: protocol.clone(),
            attributes: Default::default(),
            default: default.clone(),
            rules: Vec::new(),
            tags: Vec::new(),
        }),
        Command::ModifyListener {
            id,
            protocol,
            default,
            port,
            ..
        } => {
            let before = stored(id)?;
            Some(Listener {
                port: port.unwrap_or(before.port),
                port_rank: if port.is_some_and(|port| port != before.port) {
                    u32::MAX
                } else {
                    before.port_rank
                },
                protocol: protocol.clone().map_or(before.protocol, |(new, _)| new),
                default: default.clone().unwrap_or(before.default),
                ..before
            })
        }
        Command::CreateRule { listener, id, rule } => {
            let mut changed = stored(listener)?;
            changed.rules.push((id.clone(), rule.clone()));
            Some(changed)
        }
        Command::ModifyRule {
            listener,
            id,
            conditions,
            action,
            ..
        } => {
            let mut changed = stored(listener)?;
            let (_, rule) = changed.rules.iter_mut().find(|(other, _)| other == id)?;
            rule.conditions = conditions.as_ref().unwrap_or(&rule.conditions).clone();
            rule.action = action.as_ref().unwrap_or(&rule.action).clone();
            Some(changed)
        }
        _ => None,
    }
}

fn overreaches(
    state: &ClusterState,
    balancer: &LoadBalancer,
    cluster: &ClusterName,
) -> BTreeSet<Overreach> {
    let is_foreign = |group: &&TargetGroupName| {
        owner(state, &TaggedResource::TargetGroup((*group).clone())).as_ref() != Some(cluster)
    };
    let mut found = BTreeSet::from_iter(
        target_groups(state, &balancer.name)
            .filter(is_foreign)
            .cloned()
            .map(Overreach::TargetGroup),
    );
    for listener in state.listeners_of(&balancer.name) {
        let hosts = listener
            .rules
            .iter()
            .flat_map(|(_, rule)| host_patterns(rule));
        found.extend(
            hosts
                .filter(|host| host.contains(['*', '?']))
                .cloned()
                .map(Overreach::Wildcard),
        );
        let logins = listener.actions().filter_map(Action::login);
        found.extend(logins.map(|login| {
            Overreach::Login(listener.id.clone(), serde_json::json!(login).to_string())
        }));
        let is_blank = |action: &Action| matches!(action, Action::FixedResponse(response) if response.body.is_empty());
        if !actions_for_any_host(listener).all(is_blank) {
            let certificates = listener.protocol.certificates().iter();
            found.extend(
                certificates.map(|id| Overreach::AnyHostName(listener.id.clone(), id.clone())),
            );
        }
    }
    found.extend(taken_names(state, balancer));
    found
}

/// A name is taken on every port, because browsers send a site's cookies to all ports of its host.
fn taken_names(state: &ClusterState, balancer: &LoadBalancer) -> Vec<Overreach> {
    let own = Vec::from_iter(state.listeners_of(&balancer.name));
    if own.iter().all(|listener| !listener.protocol.is_http()) {
        return Vec::new();
    }
    let shared = BTreeSet::from_iter(
        own.iter()
            .flat_map(|listener| state.sharing_port_with(listener))
            .map(|other| &other.id),
    );
    let (claims, aliases) = (state.claims(balancer), names_pointing_to_balancers(state));
    let in_rules = own
        .iter()
        .flat_map(|listener| &listener.rules)
        .flat_map(|(_, rule)| host_patterns(rule));
    let chosen = BTreeSet::from_iter(
        in_rules
            .chain(claims.certificates.keys())
            .map(|name| name.to_ascii_lowercase()),
    );
    // The load balancer's own DNS name only selects it on a shared port.
    let mut selecting = chosen.clone();
    selecting.extend(state.public_name(balancer));

    let mut taken = Vec::new();
    for other in state
        .load_balancers
        .values()
        .filter(|other| other.name != balancer.name)
    {
        let mut theirs = state.claims(other);
        theirs.hosts.extend(
            aliases
                .iter()
                .filter(|(_, target)| **target == other.name)
                .map(|(name, _)| name.clone()),
        );
        for listener in state.listeners_of(&other.name) {
            let shares_port = shared.contains(&listener.id);
            let forwards_any_host =
                actions_for_any_host(listener).any(|action| !action.forwards().is_empty());
            let serves = |name: &&String| {
                let covers = |pattern: &String| covers(pattern, name);
                let arrives = match listener.protocol.certificates() {
                    [] => shares_port && state.is_default_on_port(listener),
                    _ => theirs.certificates.keys().any(covers),
                };
                theirs.hosts.iter().any(covers) || (forwards_any_host && arrives)
            };
            let names = if shares_port { &selecting } else { &chosen };
            taken.extend(
                names
                    .iter()
                    .filter(serves)
                    .map(|name| Overreach::HostName(name.clone(), listener.id.clone())),
            );
        }
    }
    taken
}

/// A certificate's `*.example.com` also overlaps with a rule's `api.*`, and wins because it is longer.
fn covers(pattern: &str, name: &str) -> bool {
    let ending = pattern.rsplit_once('*').filter(|_| name.starts_with('*'));
    wildcard::matches(pattern, name.trim_end_matches('.'))
        || ending.is_some_and(|(_, ending)| name.ends_with(ending))
}

pub(super) fn target_groups<'a>(
    state: &'a ClusterState,
    balancer: &'a LoadBalancerName,
) -> impl Iterator<Item = &'a TargetGroupName> {
    state
        .listeners_of(balancer)
        .flat_map(Listener::target_groups)
}

fn actions_for_any_host(listener: &Listener) -> impl Iterator<Item = &Action> {
    let is_unspecific = |pattern: &String| !pattern.contains(char::is_alphanumeric);
    let rules = listener.rules.iter().filter(move |(_, rule)| {
        host_patterns(rule).next().is_none() || host_patterns(rule).any(is_unspecific)
    });
    rules
        .map(|(_, rule)| &rule.action)
        .chain([&listener.default])
}

fn host_patterns(rule: &Rule) -> impl Iterator<Item = &String> {
    rule.conditions.iter().flat_map(|condition| {
        if let Condition::HostHeader(patterns) = condition {
            patterns.as_slice()
        } else {
            &[]
        }
    })
}
