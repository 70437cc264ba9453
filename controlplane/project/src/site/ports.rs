//! The target groups and port mappings behind listeners. Published ports and routes share them.

use roadstead_core::targets::DRAIN_SECONDS;
use roadstead_proto::ecs::{
    CreateServiceRequest, LoadBalancer as Registration, PortMapping, RegisterTaskDefinitionRequest,
};
use roadstead_proto::elb::{Action, CreateTargetGroupRequest, TargetGroupAttribute};

use crate::spec::{LoadBalancer, Spec};

/// While the only task of a service drains, new HTTP requests fail.
const STOP_FIRST_DRAIN_SECONDS: u32 = 10;
/// ELB's limit.
const MAX_DRAIN_SECONDS: u32 = 3600;
/// ELB's limit for the name of a target group or load balancer.
const MAX_NAME_BYTES: usize = 32;

/// FNV-1a. Stored names and addresses depend on it, so it must not change.
#[must_use]
pub fn stable_hash(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |sum, byte| {
        (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    })
}

/// Returns a load balancer, and adds it if it is missing.
pub fn load_balancer<'a>(all: &'a mut Vec<LoadBalancer>, name: &str) -> &'a mut LoadBalancer {
    let index = all.iter().position(|balancer| balancer.name == name);
    let index = index.unwrap_or_else(|| {
        all.push(LoadBalancer {
            name: name.to_owned(),
            ..LoadBalancer::default()
        });
        all.len() - 1
    });
    &mut all[index]
}

/// Keeps the end of a long name, which says more, and adds a hash of the whole.
#[must_use]
pub fn short_name(name: &str) -> String {
    if name.len() <= MAX_NAME_BYTES {
        return name.to_owned();
    }
    let hash = format!("{:08x}", stable_hash(name));
    let start = name.len() - (MAX_NAME_BYTES - hash.len() - 1);
    let end = name.get(start..).unwrap_or(name);
    format!("{}-{hash}", end.trim_start_matches('-'))
}

#[must_use]
pub fn target_group(name: &str, application: Option<&str>, port: i32) -> CreateTargetGroupRequest {
    // Any other port is checked only for accepting connections.
    let checks_http = matches!(
        (application, port),
        (Some("http" | "http2"), _) | (None, 80)
    );
    CreateTargetGroupRequest {
        name: Some(name.to_owned()),
        protocol: Some(protocol(application.is_some())),
        protocol_version: application
            .filter(|name| *name != "http")
            .map(str::to_uppercase),
        health_check_protocol: Some(protocol(checks_http)),
        matcher: checks_http.then(crate::defaults::any_but_server_errors),
        health_check_interval_seconds: Some(5),
        health_check_timeout_seconds: Some(4),
        healthy_threshold_count: Some(2),
        attributes: vec![deregistration_delay(DRAIN_SECONDS)],
        ..CreateTargetGroupRequest::default()
    }
}

/// Gives the requests to each service of a Compose project at least its `stop_grace_period` to finish.
pub fn set_drain_times(
    groups: &mut [CreateTargetGroupRequest],
    services: &[CreateServiceRequest],
    definitions: &[RegisterTaskDefinitionRequest],
) {
    for service in services
        .iter()
        .filter(|service| !service.load_balancers.is_empty())
    {
        let definition = definitions
            .iter()
            .find(|definition| definition.family == service.task_definition);
        let containers = definition
            .into_iter()
            .flat_map(|definition| &definition.container_definitions);
        let grace = containers
            .map(|container| container.stop_timeout().unsigned_abs())
            .fold(0, u32::max);
        let stops_first = service
            .deployment_configuration
            .as_ref()
            .is_some_and(|configuration| configuration.minimum_healthy_percent == Some(0));

        for group in &mut *groups {
            if service
                .load_balancers
                .iter()
                .any(|target| target.target_group_arn == group.name)
            {
                let min = if stops_first && group.protocol() == "HTTP" {
                    STOP_FIRST_DRAIN_SECONDS
                } else {
                    DRAIN_SECONDS
                };
                group.attributes = vec![deregistration_delay(grace.clamp(min, MAX_DRAIN_SECONDS))];
            }
        }
    }
}

fn deregistration_delay(seconds: u32) -> TargetGroupAttribute {
    TargetGroupAttribute {
        key: Some("deregistration_delay.timeout_seconds".to_owned()),
        value: Some(seconds.to_string()),
    }
}

#[must_use]
pub fn mapping(port: i32) -> PortMapping {
    PortMapping {
        container_port: Some(port),
        protocol: Some("tcp".to_owned()),
        ..PortMapping::default()
    }
}

#[must_use]
pub fn registration(group: &str, container: &str, port: i32) -> Registration {
    Registration {
        target_group_arn: Some(group.to_owned()),
        container_name: Some(container.to_owned()),
        container_port: Some(port),
        advanced_configuration: None,
    }
}

#[must_use]
pub fn forward(group: &str) -> Action {
    Action {
        r#type: Some("forward".to_owned()),
        target_group_arn: Some(group.to_owned()),
        ..Action::default()
    }
}

#[must_use]
pub fn protocol(is_http: bool) -> String {
    if is_http { "HTTP" } else { "TCP" }.to_owned()
}

/// Removes the target groups that no listener leads to, with their port mappings. Hosts, and so tasks in `host` mode, can connect to a
/// mapped port.
pub(super) fn remove_unrouted(project: &mut Spec) {
    let listeners = project
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners);
    let actions = listeners.flat_map(|listener| {
        let rules = listener.rules.iter().flat_map(|rule| &rule.actions);
        listener.request.default_actions.iter().chain(rules)
    });
    let mut groups = crate::plan::groups(actions);
    project
        .load_balancers
        .retain(|balancer| !balancer.listeners.is_empty());

    for service in &mut project.services {
        let targets = &mut service.load_balancers;
        targets.retain(|target| groups.contains(target.target_group_arn()));
        let alternates = targets
            .iter()
            .flat_map(|target| &target.advanced_configuration);
        groups
            .extend(alternates.filter_map(|advanced| advanced.alternate_target_group_arn.clone()));

        let is_routed = |port: i32| targets.iter().any(|target| target.container_port() == port);
        let definitions = project
            .task_definitions
            .iter_mut()
            .filter(|definition| definition.family == service.task_definition);
        for definition in definitions {
            for container in &mut definition.container_definitions {
                container
                    .port_mappings
                    .retain(|mapping| is_routed(mapping.container_port()));
            }
            if let Some(extensions) = &mut definition.roadstead {
                extensions
                    .optional_ports
                    .retain(|port| is_routed(port.cast_signed()));
                // Only a request through a load balancer can wake a service.
                extensions
                    .idle_timeout_seconds
                    .take_if(|_| targets.is_empty());
            }
        }
    }
    project
        .target_groups
        .retain(|group| groups.contains(group.name()));
}
