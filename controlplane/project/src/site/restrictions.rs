//! Gives a preview or an environment the access restrictions of its project.
//!
//! They come from the project's listeners, because the copy's file may have dropped them. Address ranges, plain headers and client
//! certificates are copied. A password of the copy's own takes the place of the project's credentials and its load balancer's filters.

use std::collections::BTreeSet;

use roadstead_proto::elb::{CreateRuleRequest, ListenerAttribute, Rule, RuleCondition};

use super::entrances::{Entrance, SOURCE_RANGES, has_credential, limits_sources, tests_client};
use super::hosts::Host;
use super::route::Ports;
use crate::Spec;
use crate::fields::classes::condition_key;
use crate::plan::groups;

const INHERITED_ATTRIBUTES: [&str; 3] = [
    SOURCE_RANGES,
    "roadstead.trusted_proxies",
    "roadstead.rate_limit.",
];

/// The restrictions of a project, as one of its copies inherits them.
pub(super) struct Inheritance {
    pub(super) originals: Vec<Entrance>,
    /// The name of the project's main load balancer.
    pub(super) main: String,
    /// The copy's own listeners, with the restrictions that an operator has added there. These are never replaced.
    pub(super) own: Vec<Entrance>,
    pub(super) is_preview: bool,
}

impl Inheritance {
    /// Copies the restrictions, and marks the routes that need a password in place of the others.
    pub(super) fn restrict_hosts(&self, hosts: &mut [Host]) {
        let serving = |name: &str| self.originals.iter().find(|original| original.serves(name));
        let counterpart = |host: &Host| {
            let parent = host.name.split_once('.').filter(|_| self.is_preview);
            parent
                .and_then(|(_, name)| serving(name))
                .or_else(|| serving(host.in_file.as_deref()?))
        };

        // A host name that the project does not have yet is restricted like its main one.
        let mut originals = self.originals.iter();
        let main = originals.find(|original| original.load_balancer == self.main);
        let default = hosts.first().and_then(counterpart).or(main);
        let mut covered = BTreeSet::new();
        for host in &mut *hosts {
            if let Some(original) = counterpart(host).or(default) {
                covered.extend(original.groups());
                self.copy(original, host);
            }
        }

        // The file may have moved a restricted service to another host name, or an operator may route to it from elsewhere.
        let mut others = self
            .originals
            .iter()
            .filter(|original| original.is_web() && !original.groups().is_subset(&covered));
        if others.any(|original| original.limits_sources() || original.filters_requests()) {
            for route in hosts.iter_mut().flat_map(|host| &mut host.paths) {
                route.access.needs_own_password = true;
            }
        }
    }

    /// Gives each published port the address ranges of the project's port, or closes it if that has other restrictions. Returns notes
    /// for the user.
    pub(super) fn restrict_ports(&self, project: &mut Spec, ports: &Ports) -> Vec<String> {
        let mut notes = Vec::new();
        for balancer in &mut project.load_balancers {
            balancer.listeners.retain_mut(|listener| {
                let request = &mut listener.request;
                let port = u16::try_from(request.port()).ok().and_then(|port| ports.published(port));
                let mut originals = self.originals.iter().filter(|original| original.load_balancer == self.main);
                let original = originals.find(|original| original.listener.port == request.port);
                let Some((port, original)) = port.zip(original).filter(|_| request.attributes.is_empty()) else {
                    return true;
                };

                let mut own = self.own.iter().filter(|own| own.listener.port() == i32::from(port));
                if own.any(|own| own.limits_sources() || own.filters_requests()) {
                    return true;
                }
                if original.filters_requests() {
                    notes.push(format!(
                        "note: port {port} is not published, because it cannot inherit the restrictions of listener {}:{}",
                        self.main,
                        request.port()
                    ));
                    return false;
                }
                let attributes = original.listener.attributes.iter();
                request.attributes.extend(attributes.filter(|attribute| limits_sources(attribute)).cloned());
                true
            });
        }
        notes
    }

    fn copy(&self, original: &Entrance, host: &mut Host) {
        let own = self.own.iter().find(|own| own.serves(&host.name));
        // An environment's file is trusted, so its own ranges stay too.
        let has_ranges = !self.is_preview
            && host
                .paths
                .iter()
                .any(|route| route.prefix.is_empty() && !route.access.allowed.is_empty());
        let is_inherited = |attribute: &&ListenerAttribute| {
            let (key, mut added) = (
                attribute.key(),
                own.iter().flat_map(|own| &own.listener.attributes),
            );
            let is_set = added.any(|other| other.key() == key && is_active(other))
                || has_ranges && key == "roadstead.source_ips.allowed";
            INHERITED_ATTRIBUTES
                .iter()
                .any(|prefix| key.starts_with(prefix))
                && is_active(attribute)
                && !is_set
        };
        let attributes = original.listener.attributes.iter();
        host.attributes = attributes.filter(is_inherited).cloned().collect();
        host.client_certificates = original
            .listener
            .mutual_authentication
            .clone()
            .filter(|settings| settings.mode() == "verify");

        let (forwarding, others): (Vec<_>, Vec<_>) = original
            .rules
            .iter()
            .partition(|rule| !groups(&rule.actions).is_empty());
        let mut needs_password = original.is_filtered && own.is_none_or(|own| !own.is_filtered)
            || forwarding.iter().copied().any(has_credential);

        // Each route gets the conditions of the project's rule with the longest path that covers it.
        let mut copied = Vec::new();
        for route in &mut host.paths {
            let Some(rule) = covering(original, &route.prefix).filter(|rule| !has_credential(rule))
            else {
                continue;
            };
            let added = own.and_then(|own| covering(own, &route.prefix));
            let is_set = |condition: &RuleCondition| {
                let mut conditions = added.iter().flat_map(|rule| &rule.conditions);
                conditions.any(|other| condition_key(other) == condition_key(condition))
                    || !self.is_preview
                        && condition.field() == "source-ip"
                        && !route.access.allowed.is_empty()
            };
            let conditions = rule
                .conditions
                .iter()
                .filter(|condition| tests_client(condition) && !is_set(condition));
            route.conditions = conditions.cloned().collect();
            copied.push(rule);
        }
        // A restricted path that the copy does not route separately would be open.
        let is_restricted_path = |rule: &&Rule| {
            rule.conditions.iter().any(tests_client) && covered_length(rule, "").is_none()
        };
        needs_password |= forwarding
            .iter()
            .any(|rule| is_restricted_path(rule) && !copied.contains(rule));

        for route in &mut host.paths {
            route.access.needs_own_password |= needs_password;
        }
        host.denials = others.into_iter().filter_map(denial).collect();
    }
}

fn is_active(attribute: &ListenerAttribute) -> bool {
    !["", "0"].contains(&attribute.value())
}

/// Returns the forwarding rule with the longest path that covers `prefix`.
fn covering<'a>(entrance: &'a Entrance, prefix: &str) -> Option<&'a Rule> {
    let forwarding = entrance
        .rules
        .iter()
        .filter(|rule| !groups(&rule.actions).is_empty());
    let covering = forwarding.filter_map(|rule| Some((covered_length(rule, prefix)?, rule)));
    let (_, rule) = covering.rev().max_by_key(|(length, _)| *length)?;
    Some(rule)
}

/// Returns the length of the rule's path, if the rule matches every request below `prefix`.
fn covered_length(rule: &Rule, prefix: &str) -> Option<usize> {
    let Some(condition) = rule
        .conditions
        .iter()
        .find(|condition| condition.field() == "path-pattern")
    else {
        return Some(0);
    };
    let patterns = condition
        .values
        .iter()
        .filter_map(|pattern| pattern.strip_suffix('*'));
    patterns
        .filter(|start| format!("{prefix}/").starts_with(start))
        .map(str::len)
        .max()
}

/// Returns an operator's rule that blocks some requests, such as those for `/admin`.
fn denial(rule: &Rule) -> Option<CreateRuleRequest> {
    let mut responses = rule
        .actions
        .iter()
        .flat_map(|action| &action.fixed_response_config);
    let conditions = Vec::from_iter(
        rule.conditions
            .iter()
            .filter(|condition| condition.field() != "host-header")
            .cloned(),
    );
    let blocks = responses.any(|response| matches!(response.status_code(), "403" | "404"))
        && !conditions.is_empty();

    // A description has both forms of a path condition, and a request can have only one.
    let conditions = conditions
        .into_iter()
        .map(|condition| match condition.path_pattern_config {
            Some(_) => RuleCondition {
                values: Vec::new(),
                regex_values: Vec::new(),
                ..condition
            },
            None => condition,
        });
    blocks.then(|| CreateRuleRequest {
        priority: rule.priority().parse().ok(),
        conditions: conditions.collect(),
        actions: rule.actions.clone(),
        ..Default::default()
    })
}
