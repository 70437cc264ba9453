//! Published ports. A TCP port becomes a listener on every load balancer. The other kinds are published on the task's own host.

use std::net::IpAddr;

use roadstead_client::proto::ecs::HostPort;
use roadstead_client::proto::elb::{CreateListenerRequest, ListenerAttribute};
use roadstead_core::state::document::project::WEB_PORTS;
use roadstead_project::site::ports::{
    forward, load_balancer, mapping, protocol, registration, short_name, target_group,
};

use super::Scope;
use super::fields::Fields;
use super::workload::{Kind, Workload};
use crate::project::{Listener, Project};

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
    load_balancer(
        &mut project.load_balancers,
        &short_name(&scope.context.prefix),
    )
    .listeners
    .push(Listener {
        request,
        rules: Vec::new(),
        outdated,
    });
}
