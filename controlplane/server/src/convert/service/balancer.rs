//! Converts a service's load balancers between wire and core types.

use roadstead_core::Rejection;
use roadstead_core::arn::Arns;
use roadstead_core::state::service::{AdvancedConfiguration, RuleRef, ServiceLoadBalancer};
use roadstead_proto::ecs;

use crate::convert::name;
use crate::convert::number::port;

/// As in IAM.
const MAX_ARN_LENGTH: usize = 2048;

pub(super) fn from_proto(given: &ecs::LoadBalancer) -> Result<ServiceLoadBalancer, Rejection> {
    Ok(ServiceLoadBalancer {
        target_group: name::target_group(given.target_group_arn.as_deref())?,
        container_name: given.container_name.clone().unwrap_or_default(),
        container_port: port(given.container_port, "containerPort", false)?,
        advanced: given
            .advanced_configuration
            .as_ref()
            .map(advanced)
            .transpose()?,
    })
}

fn advanced(given: &ecs::AdvancedConfiguration) -> Result<AdvancedConfiguration, Rejection> {
    let alternate = crate::convert::given(
        given.alternate_target_group_arn.as_deref(),
        "alternateTargetGroupArn",
    )?;
    if given.role_arn().len() > MAX_ARN_LENGTH {
        return Err(Rejection::invalid(
            "roleArn may have at most 2048 characters.",
        ));
    }
    Ok(AdvancedConfiguration {
        alternate_target_group: name::target_group(Some(alternate))?,
        production_rule: rule(
            "productionListenerRule",
            given.production_listener_rule.as_deref(),
        )?,
        test_rule: rule("testListenerRule", given.test_listener_rule.as_deref())?,
        role_arn: given.role_arn.clone(),
    })
}

fn rule(field: &str, arn: Option<&str>) -> Result<Option<RuleRef>, Rejection> {
    match (arn, name::rule(arn), name::listener(arn)) {
        (None, ..) => Ok(None),
        (_, Ok((listener, rule)), _) => Ok(Some(RuleRef {
            listener,
            rule: Some(rule),
        })),
        (.., Ok(listener)) => Ok(Some(RuleRef {
            listener,
            rule: None,
        })),
        _ => Err(Rejection::invalid(format!(
            "{field} must be the ARN of a rule or of a listener."
        ))),
    }
}

pub(super) fn to_proto(arns: &Arns, balancers: &[ServiceLoadBalancer]) -> Vec<ecs::LoadBalancer> {
    let rule = |RuleRef { listener, rule }: &RuleRef| match rule {
        Some(rule) => arns.rule(listener, rule),
        None => arns.listener(listener),
    };
    let advanced = |advanced: &AdvancedConfiguration| ecs::AdvancedConfiguration {
        alternate_target_group_arn: Some(arns.target_group(&advanced.alternate_target_group)),
        production_listener_rule: advanced.production_rule.as_ref().map(rule),
        test_listener_rule: advanced.test_rule.as_ref().map(rule),
        role_arn: advanced.role_arn.clone(),
    };
    let balancer = |balancer: &ServiceLoadBalancer| ecs::LoadBalancer {
        target_group_arn: Some(arns.target_group(&balancer.target_group)),
        container_name: Some(balancer.container_name.clone()),
        container_port: Some(i32::from(balancer.container_port)),
        advanced_configuration: balancer.advanced.as_ref().map(advanced),
    };
    balancers.iter().map(balancer).collect()
}
