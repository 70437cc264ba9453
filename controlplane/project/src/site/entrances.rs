//! The listeners through which a deployed project is reached.

use std::collections::BTreeSet;

use roadstead_core::state::load_balancer::HeaderSecret;
use roadstead_core::state::release::{Declarations, Kind};
use roadstead_proto::elb::{
    CreateListenerRequest, CreateRuleRequest, Listener, ListenerAttribute, Rule, RuleCondition,
};

use super::name::RULE_PRIORITY;
use crate::fields::Fields;
use crate::normal;
use crate::plan::groups;
use crate::plan::merge::digest;

pub(super) const SOURCE_RANGES: &str = "roadstead.source_ips.";

/// A listener that belongs to a project, or leads to one of its services.
#[derive(Debug, Clone)]
pub struct Entrance {
    pub load_balancer: String,
    /// The load balancer is internal, or has security groups or a web ACL.
    pub is_filtered: bool,
    /// It is not the project's, so the project cannot keep a host name on it.
    pub is_foreign: bool,
    pub listener: Listener,
    /// In the order in which they apply, with the default rule last.
    pub rules: Vec<Rule>,
}

impl Entrance {
    /// The last of the generated rules names the host. An operator's rules may name others.
    pub(super) fn serves(&self, host: &str) -> bool {
        let mut rules = self.rules.iter().filter(|rule| {
            rule.priority()
                .parse()
                .is_ok_and(|priority: i32| priority <= RULE_PRIORITY)
        });
        let mut conditions = rules
            .next_back()
            .into_iter()
            .flat_map(|rule| &rule.conditions);
        !self.is_foreign
            && conditions.any(|condition| {
                condition.field() == "host-header"
                    && condition.values.iter().any(|name| name == host)
            })
    }

    pub(super) fn is_web(&self) -> bool {
        ["HTTPS", "HTTP"].contains(&self.listener.protocol())
    }

    pub(super) fn groups(&self) -> BTreeSet<String> {
        groups(self.rules.iter().flat_map(|rule| &rule.actions))
    }

    pub(super) fn limits_sources(&self) -> bool {
        self.listener.attributes.iter().any(limits_sources)
    }

    /// Returns whether it has a restriction other than the listener's address ranges.
    pub(super) fn filters_requests(&self) -> bool {
        let mut certificates = self.listener.mutual_authentication.iter();
        self.is_filtered
            || certificates.any(|settings| settings.mode() == "verify")
            || self
                .rules
                .iter()
                .any(|rule| has_credential(rule) || rule.conditions.iter().any(tests_client))
    }

    /// Returns it with only the restrictions that no file has declared, which are those that an operator has added.
    pub(super) fn undeclared(&self, declarations: &Declarations) -> Self {
        let name = format!("{}:{}", self.load_balancer, self.listener.port());
        let request = CreateListenerRequest {
            attributes: self.listener.attributes.clone(),
            mutual_authentication: self.listener.mutual_authentication.clone(),
            ..Default::default()
        };
        let added = without_declared(&request, declarations, &(Kind::Listener, name.clone()));

        let mut entrance = self.clone();
        entrance.listener.attributes = added.attributes;
        entrance.listener.mutual_authentication = added.mutual_authentication;
        for rule in &mut entrance.rules {
            let request = normal::rule(CreateRuleRequest {
                conditions: rule.conditions.clone(),
                actions: rule.actions.clone(),
                ..Default::default()
            });
            let resource = (Kind::Rule, format!("{name}:{}", rule.priority()));
            let added = without_declared(&request, declarations, &resource);

            // The destination stays, because it shows which requests the rule is about.
            rule.conditions.retain(|condition| {
                !tests_client(condition) || added.conditions.contains(condition)
            });
            rule.actions.retain(|action| {
                action.r#type() == "forward"
                    || added
                        .actions
                        .iter()
                        .any(|other| other.r#type == action.r#type)
            });
        }
        entrance
    }
}

fn without_declared<T: Fields>(
    request: &T,
    declarations: &Declarations,
    resource: &(Kind, String),
) -> T {
    let mut values = request.values();
    if let Some(declared) = declarations.fields.get(resource) {
        // A description lacks a login's secret, so the digests of a login differ.
        values.retain(|path, value| {
            declared
                .get(path)
                .is_none_or(|own| path != "actions.login" && *own != digest(path, value))
        });
    }
    request.with(&values)
}

/// Omits loopback ports, and puts the listener that best represents a load balancer first.
pub(super) fn in_order(mut all: Vec<Entrance>) -> Vec<Entrance> {
    all.retain(|entrance| {
        let mut attributes = entrance.listener.attributes.iter();
        // A host name that admits only loopback clients is a restricted route.
        entrance.listener.protocol() == "HTTPS"
            || attributes.all(|attribute| attribute.value() != "127.0.0.0/8,::1/128")
    });
    all.sort_by_key(|entrance| {
        let listener = &entrance.listener;
        (
            listener.protocol() != "HTTPS",
            !entrance.is_web(),
            listener.port(),
        )
    });
    all
}

pub(super) fn limits_sources(attribute: &ListenerAttribute) -> bool {
    attribute.key().starts_with(SOURCE_RANGES) && !attribute.value().is_empty()
}

pub(super) fn has_credential(rule: &Rule) -> bool {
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

pub(super) fn tests_client(condition: &RuleCondition) -> bool {
    ["source-ip", "http-header"].contains(&condition.field())
}
