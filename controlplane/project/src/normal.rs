//! Gives a file's values and the API's descriptions one spelling, so that an unchanged resource needs no call and no permission.

use roadstead_proto::ecs::CreateServiceRequest;
use roadstead_proto::elb::{
    Action, CreateLoadBalancerRequest, CreateRuleRequest, ForwardActionConfig, TargetGroupTuple,
};

use crate::arn::{last_part, target_group_name};

fn shorten(field: &mut Option<String>, name: fn(&str) -> &str) {
    *field = field.as_deref().map(name).map(str::to_owned);
}

pub(crate) fn service(mut service: CreateServiceRequest) -> CreateServiceRequest {
    shorten(&mut service.task_definition, last_part);
    shorten(&mut service.role, last_part);
    service
        .scheduling_strategy
        .get_or_insert_with(|| "REPLICA".to_owned());
    service
        .deployment_controller
        .take_if(|controller| controller.r#type.is_none());

    for strategy in &mut service.placement_strategy {
        match (strategy.r#type(), strategy.field()) {
            ("binpack", field) => strategy.field = Some(field.to_uppercase()),
            (_, "host") => strategy.field = Some("instanceId".to_owned()),
            _ => {}
        }
    }
    for balancer in &mut service.load_balancers {
        shorten(&mut balancer.target_group_arn, target_group_name);
        if let Some(advanced) = &mut balancer.advanced_configuration {
            shorten(&mut advanced.alternate_target_group_arn, target_group_name);
        }
    }
    if let Some(rollout) = &mut service.deployment_configuration
        && let Some(minutes) = rollout.bake_time_in_minutes.take()
    {
        rollout
            .bake_time_in_seconds
            .get_or_insert(minutes.saturating_mul(60));
    }
    service
}

pub(crate) fn load_balancer(mut balancer: CreateLoadBalancerRequest) -> CreateLoadBalancerRequest {
    for set in [&mut balancer.subnets, &mut balancer.security_groups] {
        set.sort();
        set.dedup();
    }
    balancer
}

pub(crate) fn rule(mut rule: CreateRuleRequest) -> CreateRuleRequest {
    // A host or path condition has two forms, and a description has both.
    for condition in &mut rule.conditions {
        if let Some(host) = condition.host_header_config.take() {
            (condition.values, condition.regex_values) = (host.values, host.regex_values);
        } else if let Some(path) = condition.path_pattern_config.take() {
            (condition.values, condition.regex_values) = (path.values, path.regex_values);
        }
    }
    rule.actions.iter_mut().for_each(action);
    rule
}

pub(crate) fn action(action: &mut Action) {
    action.order = None;

    if let Some(login) = &mut action.authenticate_oidc_config {
        login
            .session_cookie_name
            .take_if(|name| name == "AWSELBAuthSessionCookie");
        login.scope.take_if(|scope| scope == "openid");
        login.session_timeout.take_if(|seconds| *seconds == 604_800);
        login
            .on_unauthenticated_request
            .take_if(|action| action == "authenticate");
        login.use_existing_client_secret = login.client_secret.is_none().then_some(true);
    }
    if let Some(redirect) = &mut action.redirect_config {
        redirect.protocol.take_if(|text| text == "#{protocol}");
        redirect.port.take_if(|text| text == "#{port}");
        redirect.host.take_if(|text| text == "#{host}");
        redirect.path.take_if(|text| text == "/#{path}");
        redirect.query.take_if(|text| text == "#{query}");
    }

    if let Some(arn) = action.target_group_arn.take() {
        action
            .forward_config
            .get_or_insert_with(|| ForwardActionConfig {
                target_groups: vec![TargetGroupTuple {
                    target_group_arn: Some(arn),
                    weight: None,
                }],
                target_group_stickiness_config: None,
            });
    }
    if let Some(forward) = &mut action.forward_config {
        forward
            .target_group_stickiness_config
            .take_if(|stickiness| !stickiness.enabled());
        if let Some(stickiness) = &mut forward.target_group_stickiness_config {
            stickiness.duration_seconds.get_or_insert(3600);
        }
        for group in &mut forward.target_groups {
            shorten(&mut group.target_group_arn, target_group_name);
            group.weight.get_or_insert(1);
        }
    }
}
