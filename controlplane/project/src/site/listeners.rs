//! Writes the listeners and rules of a project's host names, and decides which published ports remain.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::document::project::slug;
use roadstead_core::state::load_balancer::HeaderSecret;
use roadstead_proto::console::ProjectSite;
use roadstead_proto::elb::{
    Action, CreateRuleRequest, HttpHeaderConditionConfig, ListenerAttribute, RuleCondition,
    SourceIpConditionConfig,
};

use super::entrances::Entrance;
use super::hosts::{Host, PathRoute};
use super::name::{RULE_PRIORITY, fixed_response, listener, redirect};
use super::ports::{self, stable_hash};
use super::route::Ports;
use crate::spec::{Listener, Spec};

/// The priorities of all paths with the same number of segments. Each path takes two.
const PRIORITIES_PER_SEGMENT: i32 = 1000;
const RATE_LIMIT: &str = "roadstead.rate_limit.requests_per_second";
const BURST: &str = "roadstead.rate_limit.burst";
/// A browser requests all files of a page at once, so the default burst is ten seconds' worth of requests.
const BURST_SECONDS: u32 = 10;
/// A listener's limit.
const MAX_BURST: u32 = 1_000_000;

/// Returns the name of the load balancer that has a project's published ports, and usually its main host name.
#[must_use]
pub fn main_load_balancer(project: &str) -> String {
    ports::short_name(&slug(project))
}

/// A host name keeps the load balancer that serves it, because two cannot claim it at once, and moving it would lose requests.
fn load_balancers(project: &str, hosts: &[Host], deployed: &[Entrance]) -> Vec<String> {
    let current = |host: &Host| {
        Some(
            deployed
                .iter()
                .find(|entrance| entrance.serves(&host.name))?
                .load_balancer
                .clone(),
        )
    };
    let main = Some(main_load_balancer(project))
        .filter(|main| hosts.iter().filter_map(current).all(|taken| taken != *main));

    let own = |host: &Host| {
        let label = host
            .name
            .split('.')
            .find(|label| *label != "*")
            .unwrap_or_default();
        ports::short_name(&format!(
            "{}-{}-{:08x}",
            slug(project),
            slug(label),
            stable_hash(&host.name)
        ))
    };
    let names = hosts.iter().enumerate().map(|(index, host)| {
        current(host)
            .or(main.clone().filter(|_| index == 0))
            .unwrap_or_else(|| own(host))
    });
    names.collect()
}

/// Adds an HTTPS listener for each host name, and an HTTP listener that redirects to it.
pub(super) fn add(
    project: &mut Spec,
    site: &ProjectSite,
    hosts: &[Host],
    certificates: &BTreeMap<String, String>,
    deployed: &[Entrance],
) -> Result<(), String> {
    let (http_port, https_port) = (site.http_port.unwrap_or(80), site.https_port.unwrap_or(443));

    for (host, name) in hosts
        .iter()
        .zip(load_balancers(&project.record.name, hosts, deployed))
    {
        let listeners = &mut ports::load_balancer(&mut project.load_balancers, &name).listeners;
        if let Some(taken) = listeners
            .iter()
            .map(|listener| listener.request.port())
            .find(|port| [http_port, https_port].contains(port))
        {
            return Err(format!(
                "--host needs port {taken}, which the file publishes; remove it from the file, or pass --http-port and --https-port"
            ));
        }

        let redirect = redirect(host.redirect.clone(), https_port);
        listeners.push(listener(&host.name, http_port, None, redirect.clone()));

        let mut https = listener(
            &host.name,
            https_port,
            Some(&certificates[&host.name]),
            redirect,
        );
        if host.redirect.is_none() {
            add_routes(&mut https, host)?;
        }
        listeners.push(https);
    }
    Ok(())
}

/// Removes the ports that the environment does not have, that a host name takes over, or that would bypass a route's restrictions.
/// Returns notes for the user.
pub(super) fn select_published_ports(
    project: &mut Spec,
    own: &Ports,
    hosts: &[Host],
    http_port: i32,
) -> Vec<String> {
    let mut notes = Vec::new();
    for balancer in &mut project.load_balancers {
        balancer.listeners.retain_mut(|Listener { request, rules, .. }| {
            let Some(port) = u16::try_from(request.port()).map_or(request.port, |port| own.published(port).map(i32::from)) else {
                return false;
            };
            request.port = Some(port);

            let is_open = request.attributes.is_empty() && rules.is_empty();
            let routes = hosts.iter().flat_map(|host| host.paths.iter().map(move |route| (host, route)));
            let routes = Vec::from_iter(routes.filter(|(_, route)| is_open && request.default_actions == [ports::forward(&route.group)]));
            let is_restricted = |(host, route): &(&Host, &PathRoute)| route.access.restricts() || host.inherits_restriction() || host.paths.iter().any(limits_whole_host);

            if routes.iter().any(is_restricted) && port != http_port {
                notes.push(format!("note: port {port} is not published, because it would bypass the restrictions of its route"));
                return false;
            }
            routes.is_empty() || port != http_port
        });
    }
    notes
}

fn limits_whole_host(route: &PathRoute) -> bool {
    route.prefix.is_empty() && !route.access.allowed.is_empty()
}

/// Replaces the listener's only rule, whose condition is the host name.
fn add_routes(https: &mut Listener, host: &Host) -> Result<(), String> {
    let host_condition = std::mem::take(&mut https.rules).remove(0).conditions;
    https.request.attributes = attributes(host)?;
    https
        .request
        .mutual_authentication
        .clone_from(&host.client_certificates);

    let mut taken = BTreeSet::new();
    for route in &host.paths {
        let priority = priority(&route.prefix, &mut taken);
        let path = (!route.prefix.is_empty()).then(|| RuleCondition {
            field: Some("path-pattern".to_owned()),
            values: vec![route.prefix.clone(), format!("{}/*", route.prefix)],
            ..Default::default()
        });
        let destination = Vec::from_iter(host_condition.iter().cloned().chain(path));
        let requirements = requirements(route);

        let mut actions = vec![ports::forward(&route.group)];
        if let Some(login) = route.access.login.clone() {
            let login = Action {
                r#type: Some("authenticate-oidc".to_owned()),
                authenticate_oidc_config: Some(login),
                ..Action::default()
            };
            actions = vec![
                Action {
                    order: Some(1),
                    ..login
                },
                Action {
                    order: Some(2),
                    ..actions.remove(0)
                },
            ];
        }
        let rule = |priority, conditions, actions| CreateRuleRequest {
            priority: Some(priority),
            conditions,
            actions,
            ..Default::default()
        };
        https.rules.push(rule(
            priority,
            [&destination[..], &requirements].concat(),
            actions,
        ));

        // Otherwise the other requests would reach the service of a shorter path.
        if !requirements.is_empty() {
            https.rules.push(rule(
                priority + 1,
                destination,
                vec![denial(route.access.password.is_some())],
            ));
        }
    }

    let is_free = |denial: &&CreateRuleRequest| {
        https
            .rules
            .iter()
            .all(|rule| rule.priority != denial.priority)
    };
    let denials = host
        .denials
        .iter()
        .filter(is_free)
        .map(|denial| CreateRuleRequest {
            conditions: [&host_condition[..], &denial.conditions].concat(),
            ..denial.clone()
        });
    https.rules.extend(Vec::from_iter(denials));
    Ok(())
}

/// A longer path comes first. The priority is a rule's identity, so it depends only on the path, and not on the other routes.
fn priority(prefix: &str, taken: &mut BTreeSet<i32>) -> i32 {
    let segments = i32::try_from(prefix.matches('/').count()).expect("a path has few segments");
    let slots = PRIORITIES_PER_SEGMENT / 2;
    let mut slot = if segments == 0 {
        0
    } else {
        (stable_hash(prefix) % slots.unsigned_abs()).cast_signed()
    };

    let priority = |slot| RULE_PRIORITY - segments * PRIORITIES_PER_SEGMENT + 2 * slot;
    for _ in 0..slots {
        if taken.insert(priority(slot)) {
            break;
        }
        slot = (slot + 1) % slots;
    }
    priority(slot)
}

/// Returns the conditions that a client must meet.
fn requirements(route: &PathRoute) -> Vec<RuleCondition> {
    let header = |name: &str, secret: &str, is_password| RuleCondition {
        field: Some("http-header".to_owned()),
        http_header_config: Some(HttpHeaderConditionConfig {
            http_header_name: Some(name.to_owned()),
            values: vec![
                HeaderSecret {
                    name: secret,
                    is_password,
                }
                .to_string(),
            ],
            regex_values: Vec::new(),
        }),
        ..Default::default()
    };

    let (access, mut conditions) = (&route.access, route.conditions.clone());
    let has_ranges = conditions
        .iter()
        .any(|condition| condition.source_ip_config.is_some());
    if !access.allowed.is_empty() && !limits_whole_host(route) && !has_ranges {
        conditions.push(RuleCondition {
            field: Some("source-ip".to_owned()),
            source_ip_config: Some(SourceIpConditionConfig {
                values: access.allowed.clone(),
            }),
            ..Default::default()
        });
    }
    conditions.extend(
        access
            .header
            .iter()
            .map(|(name, secret)| header(name, secret, false)),
    );
    conditions.extend(
        access
            .password
            .iter()
            .map(|secret| header("Authorization", secret, true)),
    );
    conditions
}

fn denial(asks_for_password: bool) -> Action {
    fixed_response(if asks_for_password { "401" } else { "403" })
}

/// Returns the limits that apply to all paths of a host name. Inherited ones win over those in the file.
fn attributes(host: &Host) -> Result<Vec<ListenerAttribute>, String> {
    let text = |number: Option<u32>| number.map(|number| number.to_string()).unwrap_or_default();
    let mut values = BTreeMap::new();
    for route in &host.paths {
        let access = &route.access;
        let allowed = if limits_whole_host(route) {
            access.allowed.join(",")
        } else {
            String::new()
        };
        let burst = access.burst.or(access
            .rate_limit
            .map(|rate| rate.saturating_mul(BURST_SECONDS).min(MAX_BURST)));
        let own = [
            ("allow", "roadstead.source_ips.allowed", allowed),
            (
                "trusted_proxies",
                "roadstead.trusted_proxies",
                access.trusted_proxies.join(","),
            ),
            ("rate_limit", RATE_LIMIT, text(access.rate_limit)),
            ("burst", BURST, text(burst)),
        ];

        for (name, key, value) in own.into_iter().filter(|(.., value)| !value.is_empty()) {
            if values
                .insert(key, value.clone())
                .is_some_and(|other| other != value)
            {
                return Err(format!(
                    "`{name}` applies to all of {}, but its services have different values",
                    host.name
                ));
            }
        }
    }

    // The file's burst would weaken an inherited limit.
    if host
        .attributes
        .iter()
        .any(|attribute| attribute.key() == RATE_LIMIT)
    {
        values.remove(BURST);
    }
    values.extend(
        host.attributes
            .iter()
            .map(|attribute| (attribute.key(), attribute.value().to_owned())),
    );
    Ok(Vec::from_iter(values.into_iter().map(|(key, value)| {
        ListenerAttribute {
            key: Some(key.to_owned()),
            value: Some(value),
        }
    })))
}
