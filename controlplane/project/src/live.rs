//! Describes a live resource as the request that would create it.

use roadstead_core::state::release::Kind;
use roadstead_proto::console::PutScheduleRequest;
use roadstead_proto::ecs::CreateServiceRequest;
use roadstead_proto::elb::{
    CreateListenerRequest, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    Tag,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::fields::{Fields as _, Values};
use crate::{Current, normal};

/// Releases store it as JSON, so never rename a variant.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Description {
    Service(Box<CreateServiceRequest>),
    TargetGroup(Box<CreateTargetGroupRequest>),
    LoadBalancer(Box<CreateLoadBalancerRequest>),
    /// With its rules, if they are deleted with it.
    Listener(Box<CreateListenerRequest>, Vec<CreateRuleRequest>),
    Rule(Box<CreateRuleRequest>),
    Schedule(Box<PutScheduleRequest>),
}

macro_rules! with_request {
    ($description:expr, $request:ident => $body:expr) => {
        match $description {
            Description::Service($request) => $body,
            Description::TargetGroup($request) => $body,
            Description::LoadBalancer($request) => $body,
            Description::Listener($request, _) => $body,
            Description::Rule($request) => $body,
            Description::Schedule($request) => $body,
        }
    };
}

impl Description {
    pub(crate) fn find(current: &Current, kind: Kind, name: &str) -> Option<Self> {
        Some(match kind {
            Kind::Service => Self::Service(service(current, name)?.into()),
            Kind::TargetGroup => Self::TargetGroup(target_group(current, name)?.into()),
            Kind::LoadBalancer => Self::LoadBalancer(load_balancer(current, name)?.into()),
            Kind::Listener => Self::Listener(listener(current, name)?.into(), Vec::new()),
            Kind::Rule => Self::Rule(rule(current, name)?.into()),
            Kind::Schedule => Self::Schedule(schedule(current, name)?.into()),
            _ => return None,
        })
    }

    pub(crate) fn values(&self) -> Values {
        with_request!(self, request => request.values())
    }

    pub(crate) fn set(&mut self, values: &Values) {
        with_request!(self, request => request.write("", values));
    }

    pub(crate) fn to_json(&self) -> Json {
        with_request!(self, request => json!(request))
    }
}

pub(crate) fn service(current: &Current, name: &str) -> Option<CreateServiceRequest> {
    let service = current.services.get(name)?.clone();
    let primary = service.deployments.first().cloned().unwrap_or_default();
    // Sleeping and completed tasks still count, but a release starts failed ones again.
    let dormant = service
        .dormant_tasks
        .as_ref()
        .filter(|tasks| tasks.reason() != "failed");

    Some(normal::service(CreateServiceRequest {
        desired_count: Some(
            service.desired_count() + dormant.and_then(|tasks| tasks.count).unwrap_or(0),
        ),
        service_name: service.service_name,
        task_definition: service.task_definition,
        load_balancers: service.load_balancers,
        launch_type: service.launch_type,
        deployment_configuration: service.deployment_configuration,
        placement_constraints: service.placement_constraints,
        placement_strategy: service.placement_strategy,
        health_check_grace_period_seconds: service.health_check_grace_period_seconds,
        scheduling_strategy: service.scheduling_strategy,
        network_configuration: service.network_configuration,
        platform_version: service.platform_version,
        deployment_controller: service.deployment_controller,
        capacity_provider_strategy: service.capacity_provider_strategy,
        enable_ecs_managed_tags: service.enable_ecs_managed_tags,
        propagate_tags: service.propagate_tags,
        enable_execute_command: service.enable_execute_command,
        availability_zone_rebalancing: service.availability_zone_rebalancing,
        tags: service.tags,
        service_registries: service.service_registries,
        // All disabled configurations are equivalent.
        service_connect_configuration: primary
            .service_connect_configuration
            .filter(|connect| connect.enabled == Some(true)),
        volume_configurations: primary.volume_configurations,
        role: service.role_arn,
        cluster: None,
        client_token: None,
    }))
}

pub(crate) fn target_group(current: &Current, name: &str) -> Option<CreateTargetGroupRequest> {
    let group = current.target_groups.get(name)?.clone();
    Some(CreateTargetGroupRequest {
        tags: tags(current, group.target_group_arn()),
        name: group.target_group_name,
        protocol: group.protocol,
        protocol_version: group.protocol_version,
        health_check_protocol: group.health_check_protocol,
        health_check_path: group.health_check_path,
        health_check_interval_seconds: group.health_check_interval_seconds,
        health_check_timeout_seconds: group.health_check_timeout_seconds,
        health_check_enabled: group.health_check_enabled,
        health_check_port: group.health_check_port,
        healthy_threshold_count: group.healthy_threshold_count,
        unhealthy_threshold_count: group.unhealthy_threshold_count,
        matcher: group.matcher,
        attributes: group.attributes,
        port: group.port,
        vpc_id: group.vpc_id,
        target_type: group.target_type,
        ip_address_type: group.ip_address_type,
    })
}

pub(crate) fn load_balancer(current: &Current, name: &str) -> Option<CreateLoadBalancerRequest> {
    current.load_balancers.get(name)?;
    let balancer = current
        .load_balancer_settings
        .get(name)
        .cloned()
        .unwrap_or_default();
    Some(normal::load_balancer(CreateLoadBalancerRequest {
        tags: tags(current, balancer.load_balancer_arn()),
        name: None,
        r#type: balancer.r#type,
        subnets: balancer
            .availability_zones
            .into_iter()
            .filter_map(|zone| zone.subnet_id)
            .collect(),
        security_groups: balancer.security_groups,
        scheme: balancer.scheme,
        ip_address_type: balancer.ip_address_type,
    }))
}

pub(crate) fn listener(current: &Current, name: &str) -> Option<CreateListenerRequest> {
    let mut listener = current.listener(name)?.0.clone();
    listener.default_actions.iter_mut().for_each(normal::action);
    Some(CreateListenerRequest {
        tags: tags(current, listener.listener_arn()),
        load_balancer_arn: None,
        port: listener.port,
        protocol: listener.protocol,
        default_actions: listener.default_actions,
        certificates: listener.certificates,
        mutual_authentication: listener.mutual_authentication,
        attributes: listener.attributes,
        ssl_policy: listener.ssl_policy,
        share_port: current.shared_ports.contains(name).then_some(true),
    })
}

pub(crate) fn rule(current: &Current, name: &str) -> Option<CreateRuleRequest> {
    let rule = current.rule(name)?.clone();
    Some(normal::rule(CreateRuleRequest {
        tags: tags(current, rule.rule_arn()),
        listener_arn: None,
        priority: rule.priority().parse().ok(),
        conditions: rule.conditions,
        actions: rule.actions,
        transforms: rule.transforms,
    }))
}

pub(crate) fn schedule(current: &Current, name: &str) -> Option<PutScheduleRequest> {
    let schedule = current.schedules.get(name)?.clone();
    Some(PutScheduleRequest {
        name: schedule.name,
        schedule_expression: schedule.schedule_expression,
        timezone: schedule.timezone,
        run_task: schedule.run_task,
        skip_if_running: schedule.skip_if_running,
    })
}

fn tags(current: &Current, arn: &str) -> Vec<Tag> {
    current.tags.get(arn).cloned().unwrap_or_default()
}
