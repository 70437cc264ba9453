//! Gives a preview the access restrictions of its project.
//!
//! They come from the project's listeners, because the preview's file may have dropped them. Address ranges, plain headers and client
//! certificates are copied. A password of the preview's own takes the place of the project's credentials and its load balancer's filters.

use std::collections::BTreeSet;

use roadstead_base::error::Error;
use roadstead_client::proto::elb::{CreateRuleRequest, Rule, RuleCondition};
use roadstead_compose::project::{Project, SecretValue};
use roadstead_core::state::document::project::variables_prefix;
use roadstead_core::state::load_balancer::HeaderSecret;
use roadstead_project::plan::groups;

use super::super::record;
use super::super::target::Target;
use super::entrances::{self, Entrance};
use super::hosts::Host;
use super::listeners::main_load_balancer;

pub(in crate::command::deploy::apply) const PASSWORD_VARIABLE: &str = "ROADSTEAD_PASSWORD";
const SOURCE_RANGES: &str = "roadstead.source_ips.";
const INHERITED_ATTRIBUTES: [&str; 3] = [
    SOURCE_RANGES,
    "roadstead.trusted_proxies",
    "roadstead.rate_limit.",
];

fn is_restricted(
    Entrance {
        listener,
        rules,
        is_filtered,
        ..
    }: &Entrance,
) -> bool {
    let has_ranges = listener.attributes.iter().any(|attribute| {
        attribute.key().starts_with(SOURCE_RANGES) && !attribute.value().is_empty()
    });
    let needs_certificate = listener
        .mutual_authentication
        .iter()
        .any(|settings| settings.mode() == "verify");

    *is_filtered
        || has_ranges
        || needs_certificate
        || rules
            .iter()
            .any(|rule| has_credential(rule) || rule.conditions.iter().any(tests_client))
}

pub(super) async fn inherit(
    target: &Target,
    project: &mut Project,
    hosts: &mut [Host],
    has_password: bool,
) -> Result<(), Error> {
    let secret = format!("{}{PASSWORD_VARIABLE}", variables_prefix(&target.name));
    let mut needs_password = has_password;

    let base = record::fetch(&target.connection, Some(target.base.clone())).await?;
    let main = main_load_balancer(&target.base);
    let originals = entrances::all(&target.connection, &base, &main)
        .await
        .inspect_err(|_| {
            eprintln!(
                "the preview was not deployed, because the access restrictions of {} cannot be read",
                target.base
            );
        })?;

    // A host name that the project does not have yet is restricted like its main one.
    let counterpart = |host: &Host| {
        let (_, name) = host.name.split_once('.')?;
        originals.iter().position(|original| original.serves(name))
    };
    let default = hosts.first().and_then(counterpart).or(originals
        .iter()
        .position(|original| original.load_balancer == main));
    let mut unmatched = BTreeSet::from_iter(0..originals.len());
    for host in hosts.iter_mut() {
        if let Some(index) = counterpart(host).or(default) {
            unmatched.remove(&index);
            copy(&originals[index], host);
        }
        needs_password |= host
            .paths
            .iter()
            .any(|route| route.access.needs_own_password);
    }

    // The branch may have moved a restricted service to another host name.
    needs_password |= unmatched
        .into_iter()
        .any(|index| is_restricted(&originals[index]));

    // A stored password protects every path, so that one run with --password is enough.
    let is_stored = project.record.secrets.contains(&secret);
    if needs_password || is_stored {
        for route in hosts.iter_mut().flat_map(|host| &mut host.paths) {
            route.access.password = Some(secret.clone());
        }
    }
    if needs_password && !is_stored {
        let password = record::random_hex()?;
        eprintln!(
            "note: the preview has a password, and accepts any user name; `ctl secret get {secret}` prints it"
        );
        project
            .new_secrets
            .insert(secret, SecretValue(password.into_bytes()));
    }
    Ok(())
}

fn copy(original: &Entrance, host: &mut Host) {
    let is_inherited = |key: &str| {
        INHERITED_ATTRIBUTES
            .iter()
            .any(|prefix| key.starts_with(prefix))
    };
    let attributes = original.listener.attributes.iter();
    host.attributes = attributes
        .filter(|attribute| is_inherited(attribute.key()) && !attribute.value().is_empty())
        .cloned()
        .collect();
    host.client_certificates = original
        .listener
        .mutual_authentication
        .clone()
        .filter(|settings| settings.mode() == "verify");

    let (forwarding, others): (Vec<_>, Vec<_>) = original
        .rules
        .iter()
        .partition(|rule| !groups(&rule.actions).is_empty());
    let mut needs_password = original.is_filtered || forwarding.iter().copied().any(has_credential);

    // Each route gets the conditions of the project's rule with the longest path that covers it.
    let mut copied = Vec::new();
    for route in &mut host.paths {
        let covering = forwarding
            .iter()
            .filter_map(|rule| Some((covered_length(rule, &route.prefix)?, *rule)));
        if let Some((_, rule)) = covering
            .rev()
            .max_by_key(|(length, _)| *length)
            .filter(|(_, rule)| !has_credential(rule))
        {
            route.conditions = rule
                .conditions
                .iter()
                .filter(|condition| tests_client(condition))
                .cloned()
                .collect();
            copied.push(rule);
        }
    }
    // A restricted path that the preview does not route separately would be open.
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

fn has_credential(rule: &Rule) -> bool {
    let headers = rule
        .conditions
        .iter()
        .flat_map(|condition| &condition.http_header_config);
    let mut values = headers.flat_map(|header| &header.values);
    rule.actions
        .iter()
        .any(|action| action.authenticate_oidc_config.is_some())
        || values.any(|value| HeaderSecret::parse(value).is_some())
}

fn tests_client(condition: &RuleCondition) -> bool {
    ["source-ip", "http-header"].contains(&condition.field())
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
