//! Published ports. A TCP port becomes a listener on every load balancer. The other kinds are published on the task's own host.

use std::net::IpAddr;

use roadstead_client::proto::ecs::{HostPort, LoadBalancer as Registration, PortMapping};
use roadstead_client::proto::elb::{
    Action, CreateListenerRequest, CreateTargetGroupRequest, ListenerAttribute,
    TargetGroupAttribute,
};
use roadstead_core::state::document::project::WEB_PORTS;
use roadstead_core::targets::DRAIN_SECONDS;

use super::fields::Fields;
use super::workload::{Kind, Workload};
use super::{Scope, stable_hash};
use crate::project::{Listener, Project};

/// While the only task of a service drains, new HTTP requests fail.
const STOP_FIRST_DRAIN_SECONDS: u32 = 10;
/// ELB's limit.
const MAX_DRAIN_SECONDS: u32 = 3600;
/// ELB's limit for the name of a target group or load balancer.
const MAX_NAME_BYTES: usize = 32;
/// A service with more TCP ports than this, such as an FTP server, publishes them on its host.
const MAX_BALANCED_PORTS: usize = 20;

#[derive(Debug)]
struct Port {
    /// `None` is every address.
    address: Option<IpAddr>,
    /// 0 is any free port.
    published: u16,
    target: u16,
    is_udp: bool,
    is_host_mode: bool,
    application: Option<&'static str>,
}

impl Port {
    fn fits_listener(&self) -> bool {
        !self.is_udp
            && !self.is_host_mode
            && self.published != 0
            && self.address.is_none_or(|address| address.is_loopback())
    }
}

pub(super) fn convert(
    scope: &Scope<'_>,
    fields: &mut Fields<'_>,
    workload: &mut Workload,
    project: &mut Project,
) {
    let mut ports = Vec::from_iter(fields.children("ports").into_iter().filter_map(read));
    if ports.is_empty() {
        return;
    }
    let networks = &workload.task_extensions().networks;
    if networks
        .iter()
        .all(|network| network.access() == "internal")
    {
        return fields.leave_out("ports", "as in Compose, a service needs a network that is not `internal`, and no `network_mode`, to publish ports");
    }
    // Files often publish a port on IPv4 and on IPv6.
    let mut seen = std::collections::BTreeSet::new();
    ports.retain(|port| {
        seen.insert((
            port.is_udp,
            port.published,
            port.target,
            port.address
                .map(|address| (!address.is_loopback()).then_some(address)),
        ))
    });

    let may_balance = workload.kind == Kind::Service
        && ports.iter().filter(|port| port.fits_listener()).count() <= MAX_BALANCED_PORTS;
    let (mut balanced, direct): (Vec<_>, Vec<_>) = ports
        .into_iter()
        .partition(|port| may_balance && port.fits_listener());
    let route = project
        .routes
        .iter()
        .find(|route| route.service == workload.name);
    for port in direct {
        let Some(published) = project.environment.ports.published(port.published) else {
            continue;
        };
        let is_public = !port.is_udp && port.address.is_none_or(|address| !address.is_loopback());
        if is_public
            && route.is_some_and(|route| {
                route.access.restricts()
                    && route.port.is_none_or(|own| own == i32::from(port.target))
            })
        {
            fields.reject("ports", "a port on the host would bypass the restrictions in x-roadstead; bind it to 127.0.0.1, or set `x-roadstead.port` to another port");
        }
        publish_on_host(scope, fields, &Port { published, ..port }, workload);
    }
    for port in &mut balanced {
        port.application = port.application.or(workload
            .task_extensions()
            .idle_timeout_seconds
            .map(|_| "http"));
        publish_on_load_balancer(scope, port, workload, project);
    }
    // Files publish ports that the application may never open, such as a debugger's.
    let main = balanced
        .iter()
        .find(|port| port.application.is_some() || WEB_PORTS.contains(&port.target))
        .or(balanced
            .first()
            .filter(|first| balanced.iter().all(|port| port.target == first.target)));
    let optional = balanced.iter().filter(|port| {
        port.application.is_none() && main.is_none_or(|main| main.target != port.target)
    });
    workload.task_extensions().optional_ports = optional.map(|port| port.target.into()).collect();
}

fn read(mut fields: Fields<'_>) -> Option<Port> {
    // A label for people.
    fields.skip(&["name"]);
    fields.one_of("published", &[""]);
    fields.one_of("host_ip", &["", "0.0.0.0", "::"]);
    let address = fields.parsed("host_ip", "an IP address", |text| {
        text.replace("localhost", "127.0.0.1").parse().ok()
    });
    // Of a range for one container port, Docker takes the first free port.
    let published = fields
        .parsed("published", "a port", |text| {
            text.split('-').next()?.parse().ok()
        })
        .unwrap_or(0);
    let is_udp = fields.parsed("protocol", "tcp or udp", |text| {
        ["tcp", "udp"]
            .iter()
            .position(|name| text.eq_ignore_ascii_case(name))
    }) == Some(1);
    let is_host_mode = fields.one_of("mode", &["host", "ingress"]) == Some("host");
    let written = fields.text("app_protocol");
    let application = ["http", "http2", "grpc"]
        .into_iter()
        .find(|name| written.as_deref() == Some(name));
    if !fields.remaining().contains_key("target") {
        fields.reject("target", "is missing");
    }
    let target = fields.parsed("target", "a port", |text| {
        text.parse().ok().filter(|port| *port > 0)
    })?;
    Some(Port {
        address,
        published,
        target,
        is_udp,
        is_host_mode,
        application,
    })
}

fn publish_on_host(scope: &Scope<'_>, fields: &Fields<'_>, port: &Port, workload: &mut Workload) {
    if let Some(IpAddr::V6(address)) = port.address {
        return fields.leave_out(
            "ports",
            format!("nothing is published on {address}, because host ports support only IPv4"),
        );
    }
    match port.address.filter(|address| !address.is_loopback()) {
        _ if scope.context.is_local => {}
        Some(address) => fields.remark("ports", format!("reachable only if the task runs on the host that has {address}; select it with a `node.hostname` constraint")),
        None => fields.remark("ports", "UDP ports, host-mode ports and large ranges are open only on the task's host, which `ctl ps` shows"),
    }
    workload.extensions().host_ports.push(HostPort {
        container_port: Some(port.target.into()),
        host_port: Some(port.published.into()),
        udp: Some(port.is_udp),
        address: port.address.map(|address| address.to_string()),
    });
}

fn publish_on_load_balancer(
    scope: &Scope<'_>,
    port: &Port,
    workload: &mut Workload,
    project: &mut Project,
) {
    let group = short_name(&format!(
        "{}-{}",
        scope.service_name(&workload.name),
        port.target
    ));
    if !project
        .target_groups
        .iter()
        .any(|known| known.name() == group)
    {
        project
            .target_groups
            .push(target_group(&group, port.application, port.target.into()));
        workload
            .container
            .port_mappings
            .push(mapping(port.target.into()));
        workload.service.load_balancers.push(registration(
            &group,
            workload.container.name(),
            port.target.into(),
        ));
    }
    let loopback = vec![ListenerAttribute {
        key: Some("roadstead.source_ips.allowed".to_owned()),
        value: Some("127.0.0.0/8,::1/128".to_owned()),
    }];
    let (attributes, outdated) = if port.address.is_some() {
        (loopback, Vec::new())
    } else {
        (Vec::new(), loopback)
    };
    let request = CreateListenerRequest {
        port: Some(port.published.into()),
        protocol: Some(protocol(port.application.is_some())),
        default_actions: vec![forward(&group)],
        attributes,
        ..CreateListenerRequest::default()
    };
    project
        .load_balancer(&short_name(&scope.context.prefix))
        .listeners
        .push(Listener {
            request,
            rules: Vec::new(),
            outdated,
        });
}

/// Keeps the end of a long name, which says more, and adds a hash of the whole.
pub fn short_name(name: &str) -> String {
    if name.len() <= MAX_NAME_BYTES {
        return name.to_owned();
    }
    let hash = format!("{:08x}", stable_hash(name));
    let end = &name[name.len() - (MAX_NAME_BYTES - hash.len() - 1)..];
    format!("{}-{hash}", end.trim_start_matches('-'))
}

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
        matcher: checks_http.then(roadstead_project::defaults::any_but_server_errors),
        health_check_interval_seconds: Some(5),
        health_check_timeout_seconds: Some(4),
        healthy_threshold_count: Some(2),
        attributes: vec![deregistration_delay(DRAIN_SECONDS)],
        ..CreateTargetGroupRequest::default()
    }
}

/// Gives the requests to each service of a Compose project at least its `stop_grace_period` to finish.
pub fn set_drain_times(project: &mut Project) {
    for service in project
        .services
        .iter()
        .filter(|service| !service.load_balancers.is_empty())
    {
        let definition = project
            .task_definitions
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

        for group in &mut project.target_groups {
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

pub fn mapping(port: i32) -> PortMapping {
    PortMapping {
        container_port: Some(port),
        protocol: Some("tcp".to_owned()),
        ..PortMapping::default()
    }
}

pub fn registration(group: &str, container: &str, port: i32) -> Registration {
    Registration {
        target_group_arn: Some(group.to_owned()),
        container_name: Some(container.to_owned()),
        container_port: Some(port),
        advanced_configuration: None,
    }
}

pub fn forward(group: &str) -> Action {
    Action {
        r#type: Some("forward".to_owned()),
        target_group_arn: Some(group.to_owned()),
        ..Action::default()
    }
}

fn protocol(is_http: bool) -> String {
    if is_http { "HTTP" } else { "TCP" }.to_owned()
}

/// Removes the target groups that no listener leads to, with their port mappings. Hosts, and so tasks in `host` mode, can connect to a
/// mapped port.
pub fn remove_unrouted(project: &mut Project) {
    let listeners = project
        .load_balancers
        .iter()
        .flat_map(|balancer| &balancer.listeners);
    let actions = listeners.flat_map(|listener| {
        let rules = listener.rules.iter().flat_map(|rule| &rule.actions);
        listener.request.default_actions.iter().chain(rules)
    });
    let mut groups = roadstead_project::plan::groups(actions);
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
