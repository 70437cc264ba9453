//! Chooses the port that gets a route's requests, and prepares its service and its target group.

use roadstead_core::state::document::project::{WEB_PORTS, slug};
use roadstead_proto::console::ProjectSite;
use roadstead_proto::ecs::{AdvancedConfiguration, CanaryConfiguration};
use roadstead_proto::elb::{Matcher, TargetGroupAttribute};

use super::ports;
use super::route::Route;
use crate::Spec;

/// Returns the target group of a service's port, and makes its published ports serve HTTP.
pub(super) fn prepare(project: &mut Spec, (service, port): (usize, i32)) -> Result<String, String> {
    let name = register(project, service, port)?;
    if project.policy.names_resources {
        ports::set_drain_times(
            &mut project.target_groups,
            &project.services,
            &project.task_definitions,
        );
    }
    let forward = [ports::forward(&name)];
    for listener in project
        .load_balancers
        .iter_mut()
        .flat_map(|balancer| &mut balancer.listeners)
    {
        if listener.request.default_actions == forward && listener.request.protocol() == "TCP" {
            listener.request.protocol = Some("HTTP".to_owned());
        }
    }
    Ok(name)
}

/// Applies the keys of a route that concern its target group.
pub(super) fn configure(project: &mut Spec, route: &Route, name: &str) {
    let Some(group) = project
        .target_groups
        .iter_mut()
        .find(|group| group.name() == name)
    else {
        return;
    };
    if let Some(path) = &route.health_path {
        (group.health_check_protocol, group.health_check_path) =
            (Some("HTTP".to_owned()), Some(path.clone()));
        // Any answer shows that `/` is served, but a health path that answers 404 is a mistake.
        group.matcher = Some(Matcher {
            http_code: Some("200-399".to_owned()),
            grpc_code: None,
        });
    }
    if let Some(seconds) = route.sticky_seconds {
        let attributes = [
            ("stickiness.enabled", "true".to_owned()),
            ("stickiness.lb_cookie.duration_seconds", seconds.to_string()),
        ];
        group
            .attributes
            .extend(attributes.map(|(key, value)| TargetGroupAttribute {
                key: Some(key.to_owned()),
                value: Some(value),
            }));
    }

    let Some(canary) = route.canary else {
        return;
    };
    let mut alternate = group.clone();
    alternate.name = Some(ports::short_name(&format!("{name}-canary")));
    for service in &mut project.services {
        let Some(target) = service
            .load_balancers
            .iter_mut()
            .find(|target| target.target_group_arn() == name)
        else {
            continue;
        };
        target.advanced_configuration = Some(AdvancedConfiguration {
            alternate_target_group_arn: alternate.name.clone(),
            ..Default::default()
        });
        let rollout = service.deployment_configuration.get_or_insert_default();
        rollout.strategy = Some("CANARY".to_owned());
        rollout.canary_configuration = Some(CanaryConfiguration {
            canary_percent: Some(canary.percent),
            canary_bake_time_in_seconds: Some(canary.seconds),
            canary_bake_time_in_minutes: None,
        });
    }
    project.target_groups.push(alternate);
}

pub(super) fn uses_host_network(project: &Spec, group: &str) -> bool {
    let mut services = project.services.iter();
    let service = services.find(|service| {
        service
            .load_balancers
            .iter()
            .any(|target| target.target_group_arn() == group)
    });

    project.task_definitions.iter().any(|definition| {
        definition.network_mode() == "host"
            && service.is_some_and(|service| service.task_definition == definition.family)
    })
}

/// Returns the index of the service, and its container port.
pub(super) fn choose(project: &Spec, site: &ProjectSite) -> Result<(usize, i32), String> {
    let prefix = slug(&project.record.name);
    let is_meant = |name: &str| {
        site.service
            .as_ref()
            .is_none_or(|meant| name == meant || name == format!("{prefix}-{}", slug(meant)))
    };
    let services = Vec::from_iter(
        project
            .services
            .iter()
            .enumerate()
            .filter(|(_, service)| is_meant(service.service_name())),
    );
    match (services.as_slice(), site.container_port) {
        ([], _) => {
            return Err(format!(
                "the project has no service {}; choose one with --service",
                site.service()
            ));
        }
        ([(index, _)], Some(port)) => return Ok((*index, port)),
        _ => {}
    }
    // A port that the file keeps private is exposed only if the user names its service.
    let is_restricted = |group: &str| {
        let mut listeners = project
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners)
            .map(|listener| &listener.request);
        site.service.is_none()
            && listeners.any(|request| {
                request.default_actions == [ports::forward(group)] && !request.attributes.is_empty()
            })
    };
    let published = services.iter().flat_map(|(index, service)| {
        service
            .load_balancers
            .iter()
            .map(move |target| (*index, target))
    });
    let mut candidates = Vec::from_iter(
        published
            .filter(|(_, target)| !is_restricted(target.target_group_arn()))
            .map(|(index, target)| (index, target.container_port())),
    );
    let describe = |(index, port): &(usize, i32)| {
        format!(" {}:{port}", project.services[*index].service_name())
    };
    let listed = if candidates.is_empty() {
        " none".to_owned()
    } else {
        candidates.iter().map(describe).collect()
    };
    match site.container_port {
        Some(meant) => candidates.retain(|(_, port)| *port == meant),
        None if candidates.len() > 1 => {
            candidates.retain(|(_, port)| WEB_PORTS.map(i32::from).contains(port));
        }
        None => {}
    }
    match candidates[..] {
        [only] => Ok(only),
        _ if site.host.is_none() => Err(format!(
            "set `x-roadstead.port` of {}; published ports:{listed}",
            site.service()
        )),
        _ => Err(format!(
            "choose what {} serves with --service and --port; public ports:{listed}",
            site.host()
        )),
    }
}

/// Returns the HTTP target group of a port, and adds or converts it if necessary.
fn register(project: &mut Spec, service: usize, port: i32) -> Result<String, String> {
    let service = &mut project.services[service];
    let mut definition = project
        .task_definitions
        .iter_mut()
        .find(|definition| definition.family == service.task_definition);
    if let Some(extensions) = definition
        .as_mut()
        .and_then(|definition| definition.roadstead.as_mut())
    {
        extensions
            .optional_ports
            .retain(|optional| *optional != port.unsigned_abs());
        extensions
            .exit_policy
            .take_if(|policy| policy.completion_window_seconds.is_some());
    }
    if let Some(target) = service
        .load_balancers
        .iter()
        .find(|target| target.container_port() == port)
    {
        let name = target.target_group_arn();
        for group in project.target_groups.iter_mut().filter(|group| {
            project.policy.names_resources && group.name() == name && group.protocol() == "TCP"
        }) {
            *group = ports::target_group(name, Some("http"), port);
        }
        return Ok(name.to_owned());
    }
    let containers = definition
        .into_iter()
        .flat_map(|definition| &mut definition.container_definitions);
    let has_port = |mappings: &[roadstead_proto::ecs::PortMapping]| {
        mappings
            .iter()
            .any(|mapping| mapping.container_port() == port)
    };
    let container = containers.min_by_key(|container| !has_port(&container.port_mappings));
    let container = container.ok_or_else(|| {
        format!(
            "service {} needs a target group for port {port}",
            service.service_name()
        )
    })?;
    if !has_port(&container.port_mappings) {
        container.port_mappings.push(ports::mapping(port));
    }
    let name = ports::short_name(&format!("{}-{port}", slug(service.service_name())));
    project
        .target_groups
        .push(ports::target_group(&name, Some("http"), port));
    service
        .load_balancers
        .push(ports::registration(&name, container.name(), port));
    service.health_check_grace_period_seconds.get_or_insert(300);
    Ok(name)
}
