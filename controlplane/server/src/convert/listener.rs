//! Load balancers, listeners and rules.

use roadstead_core::Rejection;
use roadstead_core::arn::Arns;
use roadstead_core::id::RuleId;
use roadstead_core::state::load_balancer::{
    Action, Condition, Listener, LoadBalancer, Rule, check_conditions, check_regex,
};
use roadstead_proto::elb;

use super::tag::Tags;
use super::{action, condition, listener_attribute, protocol, seconds, transform};

pub(crate) fn load_balancer_to_proto(arns: &Arns, balancer: &LoadBalancer) -> elb::LoadBalancer {
    let settings = &balancer.settings;
    elb::LoadBalancer {
        load_balancer_arn: Some(arns.load_balancer(&balancer.name)),
        load_balancer_name: Some(balancer.name.to_string()),
        created_time: Some(seconds(balancer.created_at)),
        r#type: Some(
            if settings.is_network {
                "network"
            } else {
                "application"
            }
            .to_owned(),
        ),
        state: Some(elb::LoadBalancerState {
            code: Some("active".to_owned()),
        }),
        scheme: Some(
            if settings.internal {
                "internal"
            } else {
                "internet-facing"
            }
            .to_owned(),
        ),
        security_groups: settings.security_groups.clone(),
        addresses: settings.addresses.iter().map(ToString::to_string).collect(),
        web_acl_id: settings.web_acl.clone(),
        ip_address_type: Some(settings.address_type().to_owned()),
        ..elb::LoadBalancer::default()
    }
}

pub(crate) fn to_proto(arns: &Arns, listener: &Listener) -> elb::Listener {
    // As in ELB, list only the default certificate, without `is_default`.
    let default = listener.protocol.certificates().iter().take(1);
    let default = default.map(|id| elb::Certificate {
        certificate_arn: Some(arns.certificate(id)),
        is_default: None,
    });
    elb::Listener {
        listener_arn: Some(arns.listener(&listener.id)),
        load_balancer_arn: Some(arns.load_balancer(&listener.id.load_balancer)),
        port: Some(i32::from(listener.port)),
        protocol: Some(listener.protocol.name().to_owned()),
        default_actions: action::to_proto(arns, &listener.default),
        certificates: default.collect(),
        mutual_authentication: protocol::mutual_authentication(&listener.protocol),
        attributes: listener_attribute::to_proto(&listener.attributes),
        ssl_policy: listener.attributes.ssl_policy.clone(),
        port_rank: i32::try_from(listener.port_rank)
            .ok()
            .filter(|rank| *rank > 0),
    }
}

/// Describes the rules of a listener, the default one last.
pub(crate) fn rules_to_proto(arns: &Arns, listener: &Listener) -> Vec<elb::Rule> {
    let mut rules: Vec<_> = listener
        .rules
        .iter()
        .map(|(id, rule)| rule_to_proto(arns, listener, id, rule))
        .collect();
    let own = listener.id.default_rule();
    rules.push(elb::Rule {
        rule_arn: Some(arns.rule(&listener.id, &own)),
        priority: Some("default".to_owned()),
        conditions: Vec::new(),
        actions: action::to_proto(arns, &listener.default),
        transforms: Vec::new(),
        is_default: Some(true),
    });
    rules
}

pub(crate) fn rule_to_proto(
    arns: &Arns,
    listener: &Listener,
    id: &RuleId,
    rule: &Rule,
) -> elb::Rule {
    elb::Rule {
        rule_arn: Some(arns.rule(&listener.id, id)),
        priority: Some(rule.priority.to_string()),
        conditions: rule.conditions.iter().map(condition::to_proto).collect(),
        actions: action::to_proto(arns, &rule.action),
        transforms: rule.transforms.iter().map(transform::to_proto).collect(),
        is_default: Some(false),
    }
}

pub(crate) fn rule_from_request(
    request: &elb::CreateRuleRequest,
    action: Action,
) -> Result<Rule, Rejection> {
    Ok(Rule {
        priority: priority(request.priority)?,
        conditions: conditions(&request.conditions)?,
        action,
        transforms: transform::from_proto(&request.transforms)?,
        tags: Tags::new(&request.tags).into_pairs(),
    })
}

pub(crate) fn priority(given: Option<i32>) -> Result<u32, Rejection> {
    let priority = given.and_then(|priority| u32::try_from(priority).ok());
    priority.ok_or_else(|| Rejection::validation("priority must be 1 to 50000"))
}

/// Parses and validates a rule's conditions, so that invalid ones never reach the raft log.
pub(crate) fn conditions(given: &[elb::RuleCondition]) -> Result<Vec<Condition>, Rejection> {
    let conditions = given.iter().map(condition::from_proto);
    let conditions = conditions.collect::<Result<Vec<_>, _>>()?;
    check_conditions(&conditions)?;
    for condition in &conditions {
        if let Condition::Regex { values, .. } = condition {
            values
                .iter()
                .try_for_each(|pattern| check_regex(pattern).map(drop))?;
        }
    }
    Ok(conditions)
}
