//! Published ports: each has a listener of the project's load balancer, which leads to the tasks of its service.

use std::net::IpAddr;

use roadstead_client::proto::ecs::{LoadBalancer as Balancer, PortMapping};
use roadstead_client::proto::elb::{
    Action, CreateListenerRequest, CreateTargetGroupRequest, ListenerAttribute,
    TargetGroupAttribute,
};

use super::{Notes, text};
use crate::command::apply::project::{Listener, LoadBalancer, Project};
use crate::command::service::safety;
use crate::input::Value;

/// How long a connection may go on when its task is to stop; Compose cuts it at once.
const DELAY: &str = "10";
/// ELB's limit for the name of a target group.
const LONGEST_GROUP: usize = 32;

/// A port of a container, and where it is published.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Port {
    address: Option<String>,
    published: Option<u16>,
    target: u16,
    protocol: String,
    application: Option<String>,
}

/// Adds the ports of a service, and returns what its task definition and the service itself say of them.
pub(super) fn convert(
    (path, value): (&str, &Value),
    (name, container): (&str, &str),
    balancer: &str,
    project: &mut Project,
    notes: &mut Notes,
) -> (Vec<PortMapping>, Vec<Balancer>) {
    let Value::List(values) = value else {
        notes.refuse(path, "expected a list");
        return Default::default();
    };
    let (mut mappings, mut balancers): (Vec<PortMapping>, Vec<Balancer>) = Default::default();
    for (at, value) in values.iter().enumerate() {
        let path = format!("{path}[{at}]");
        let Some(port) = read(value) else {
            notes.refuse(
                &path,
                "expected a port such as \"8080:80\"; ranges are not supported",
            );
            continue;
        };
        // Only a listener can keep a port to its host. A mapping alone would get a host port that everyone reaches.
        if reach(&port) != Reach::Everywhere && (port.published.is_none() || port.protocol != "tcp")
        {
            notes.leave_out(&path, "only a published TCP port can be bound to one address, so the port is open on the container only");
            continue;
        }
        let target = i32::from(port.target);
        let mapping = PortMapping {
            container_port: Some(target),
            protocol: Some(port.protocol.clone()),
            ..PortMapping::default()
        };
        if !mappings.contains(&mapping) {
            mappings.push(mapping);
        }
        let Some(published) = port.published else {
            continue;
        };
        if reach(&port) == Reach::One {
            notes.refuse(
                &path,
                "a port can be published only on all addresses of the load balancer hosts, or on 127.0.0.1",
            );
            continue;
        }
        if port.protocol != "tcp" {
            notes.leave_out(
                &path,
                "load balancers forward only TCP, so the port is open on the container only",
            );
            continue;
        }
        let group = group_name(name, port.target);
        if !project
            .target_groups
            .iter()
            .any(|one| one.name.as_ref() == Some(&group))
        {
            project.target_groups.push(target_group(&group, &port));
            balancers.push(Balancer {
                advanced_configuration: None,
                target_group_arn: Some(group.clone()),
                container_name: Some(container.to_owned()),
                container_port: Some(target),
            });
        }
        let listener = listener(&group, &port, i32::from(published));
        let mut all = project.load_balancers.iter_mut();
        match all.find(|one| one.name == balancer) {
            Some(there) => there.listeners.push(listener),
            None => project.load_balancers.push(LoadBalancer {
                settings: Default::default(),
                name: balancer.to_owned(),
                listeners: vec![listener],
            }),
        }
    }
    (mappings, balancers)
}

/// Of a long name the end says more; a sum of the whole keeps those of two projects apart.
fn group_name(service: &str, port: u16) -> String {
    let name = format!("{service}-{port}");
    if name.len() <= LONGEST_GROUP {
        return name;
    }
    // FNV-1a: the same name gives the same group for ever.
    let add = |sum: u32, byte: u8| (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    let sum = format!("{:08x}", name.bytes().fold(0x811c_9dc5, add));
    let end = &name[name.len() - (LONGEST_GROUP - sum.len() - 1)..];
    format!("{}-{sum}", end.trim_start_matches('-'))
}

fn read(value: &Value) -> Option<Port> {
    if let Value::Members(_) = value {
        let member = |name| value.member(name).and_then(text);
        return Some(Port {
            address: member("host_ip"),
            published: member("published")
                .map(|port| port.parse())
                .transpose()
                .ok()?,
            target: member("target")?.parse().ok()?,
            protocol: member("protocol").unwrap_or_else(|| "tcp".to_owned()),
            application: member("app_protocol"),
        });
    }
    let written = text(value)?;
    let (ports, protocol) = written.split_once('/').unwrap_or((&written, "tcp"));
    let (before, target) = ports.rsplit_once(':').unwrap_or(("", ports));
    let (address, published) = before.rsplit_once(':').unwrap_or(("", before));
    let address = address.trim_matches(['[', ']']);
    Some(Port {
        address: (!address.is_empty()).then(|| address.to_owned()),
        published: match published {
            "" => None,
            port => Some(port.parse().ok()?),
        },
        target: target.parse().ok().filter(|port| *port > 0)?,
        protocol: protocol.to_owned(),
        application: None,
    })
}

/// Without a word for HTTP, connections are passed on as they are.
fn speaks_http(port: &Port) -> bool {
    matches!(port.application.as_deref(), Some("http" | "http2" | "grpc"))
}

fn target_group(name: &str, port: &Port) -> CreateTargetGroupRequest {
    let http = speaks_http(port);
    let answers_http = matches!(
        (port.application.as_deref(), port.target),
        (Some("http" | "http2"), _) | (None, 80)
    );
    let version = match port.application.as_deref() {
        Some("http2") => Some("HTTP2"),
        Some("grpc") => Some("GRPC"),
        _ => None,
    };
    CreateTargetGroupRequest {
        name: Some(name.to_owned()),
        protocol: Some(if http { "HTTP" } else { "TCP" }.to_owned()),
        protocol_version: version.map(str::to_owned),
        // Any other port is checked only for accepting connections.
        health_check_protocol: Some(if answers_http { "HTTP" } else { "TCP" }.to_owned()),
        matcher: answers_http.then(safety::any_but_server_errors),
        health_check_interval_seconds: Some(5),
        health_check_timeout_seconds: Some(4),
        healthy_threshold_count: Some(2),
        attributes: vec![TargetGroupAttribute {
            key: Some("deregistration_delay.timeout_seconds".to_owned()),
            value: Some(DELAY.to_owned()),
        }],
        ..CreateTargetGroupRequest::default()
    }
}

/// From where a published port is reached.
#[derive(Debug, PartialEq, Eq)]
enum Reach {
    Everywhere,
    /// The host itself.
    Host,
    /// One address of the host, which no listener has.
    One,
}

fn reach(port: &Port) -> Reach {
    let address = match port.address.as_deref() {
        None => return Reach::Everywhere,
        Some("localhost") => return Reach::Host,
        Some(address) => address.parse::<IpAddr>(),
    };
    match address {
        Ok(address) if address.is_loopback() => Reach::Host,
        Ok(address) if address.is_unspecified() => Reach::Everywhere,
        Ok(_) | Err(_) => Reach::One,
    }
}

fn listener(group: &str, port: &Port, published: i32) -> Listener {
    // A port that is published on this host alone stays with it, until the file says otherwise.
    let here = vec![ListenerAttribute {
        key: Some("roadstead.source_ips.allowed".to_owned()),
        value: Some("127.0.0.0/8,::1/128".to_owned()),
    }];
    let (attributes, outdated) = match reach(port) {
        Reach::Host => (here, Vec::new()),
        Reach::Everywhere | Reach::One => (Vec::new(), here),
    };
    let forward = Action {
        r#type: Some("forward".to_owned()),
        target_group_arn: Some(group.to_owned()),
        ..Action::default()
    };
    let http = speaks_http(port);
    Listener {
        request: CreateListenerRequest {
            port: Some(published),
            protocol: Some(if http { "HTTP" } else { "TCP" }.to_owned()),
            default_actions: vec![forward],
            attributes,
            ..CreateListenerRequest::default()
        },
        rules: Vec::new(),
        outdated,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_of_two_projects_stay_apart() {
        let group = |project: &str| group_name(&format!("{project}-customer-portal-backend"), 80);
        let (staging, production) = (group("staging"), group("production"));
        assert_ne!(staging, production);
        for name in [staging, production] {
            assert!(
                name.len() <= LONGEST_GROUP && name.contains("backend-80-"),
                "{name}"
            );
        }
        assert_eq!(group_name("shop-web", 80), "shop-web-80");
    }

    #[test]
    fn a_port_is_for_everybody_or_for_its_host() {
        let reach = |address: &str| {
            reach(&Port {
                address: Some(address.to_owned()),
                ..Port::default()
            })
        };
        assert_eq!(reach("0.0.0.0"), Reach::Everywhere);
        assert_eq!(reach("127.0.0.2"), Reach::Host);
        assert_eq!(reach("10.0.0.5"), Reach::One);
    }

    #[test]
    fn a_port_may_say_where_it_is_published() {
        let port = |written: &str| read(&Value::Text(written.to_owned()));
        let found = port("127.0.0.1:8080:80").unwrap();
        let address = found.address.as_deref();
        assert_eq!(
            (address, found.published, found.target),
            (Some("127.0.0.1"), Some(8080), 80)
        );
        let found = port("53:5353/udp").unwrap();
        assert_eq!(
            (found.published, found.protocol.as_str()),
            (Some(53), "udp")
        );
        assert_eq!(port("80").unwrap().published, None);
        for unfit in ["http", "3000-3005", "80:0", "99999"] {
            assert_eq!(port(unfit), None, "{unfit}");
        }
    }
}
