//! Works out which clients can reach a listener or a task.

use anyhow::{Result, ensure};
use ipnet::IpNet;
use roadstead_client::proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest};
use serde_json::Value as Json;

use crate::command::deploy::import::snapshot::LoadBalancer;
use crate::command::deploy::import::{Report, items, text};

const EVERYONE: &str = "0.0.0.0/0,::/0";
/// The clients that the control plane admits to an internal load balancer.
const PRIVATE: &str =
    "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,127.0.0.0/8,fc00::/7,::1/128";
const MAX_RANGES: usize = 100;

/// Narrows a listener's allow list by the load balancer's scheme and security groups. `None` allows everyone.
pub(super) fn allow_list(
    balancer: &LoadBalancer,
    port: i32,
    own: Option<&str>,
    resource: &str,
    report: &mut Report,
) -> Result<Option<String>> {
    let description = &balancer.resource.description;
    let mut allowed = parse(own.unwrap_or(EVERYONE))?;
    if description["scheme"] == "internal" {
        allowed = intersect(&allowed, &parse(PRIVATE)?);
    }
    if !items(&description["securityGroups"]).is_empty() {
        let mut ranges = Vec::new();
        for rule in balancer.ingress.iter().filter(|rule| covers(rule, port)) {
            for (list, field) in [("ipRanges", "cidrIp"), ("ipv6Ranges", "cidrIpv6")] {
                for range in items(&rule[list]) {
                    ranges.extend(parse(text(&range[field]))?);
                }
            }
            for (list, field) in [("groups", "groupId"), ("prefixListIds", "prefixListId")] {
                for peer in items(&rule[list]) {
                    report.note(
                        resource,
                        format!("left out the ingress rule for {}", text(&peer[field])),
                    );
                }
            }
        }
        allowed = intersect(&allowed, &ranges);
    }
    // An empty allow list would admit everyone.
    ensure!(
        !allowed.is_empty(),
        "its security groups and scheme admit no address range"
    );
    ensure!(
        allowed.len() <= MAX_RANGES,
        "it admits more than {MAX_RANGES} address ranges"
    );
    let list = Vec::from_iter(allowed.iter().map(ToString::to_string)).join(",");
    if list == EVERYONE {
        return Ok(None);
    }
    report.note(
        resource,
        format!("an allow list replaces its security groups and scheme: {list}"),
    );
    Ok(Some(list))
}

fn covers(rule: &Json, port: i32) -> bool {
    let bound = |field: &str| text(&rule[field]).parse::<i32>().ok();
    match (
        text(&rule["ipProtocol"]),
        bound("fromPort"),
        bound("toPort"),
    ) {
        ("-1", ..) => true,
        ("tcp" | "6", Some(from), Some(to)) => (from..=to).contains(&port),
        _ => false,
    }
}

fn parse(list: &str) -> Result<Vec<IpNet>> {
    let mut ranges = Vec::new();
    for range in list.split(',') {
        ranges.push(match range.parse::<std::net::IpAddr>() {
            Ok(address) => IpNet::from(address),
            Err(_) => range.parse::<IpNet>()?.trunc(),
        });
    }
    Ok(ranges)
}

/// Two CIDR ranges overlap only if one contains the other.
fn intersect(left: &[IpNet], right: &[IpNet]) -> Vec<IpNet> {
    let mut common: Vec<IpNet> = Vec::new();
    for (inner, outer) in [(left, right), (right, left)] {
        common.extend(
            inner
                .iter()
                .filter(|range| outer.iter().any(|other| other.contains(*range))),
        );
    }
    common.sort_unstable();
    common.dedup();
    common
}

/// Describes the access that a service's tasks gain without the source's security groups.
pub(super) fn task_exposure(
    service: &CreateServiceRequest,
    definition: &RegisterTaskDefinitionRequest,
) -> Option<String> {
    if let Some(vpc) = service
        .network_configuration
        .as_ref()
        .and_then(|network| network.awsvpc_configuration.as_ref())
    {
        let groups = if vpc.security_groups.is_empty() {
            "the VPC's default group".to_owned()
        } else {
            vpc.security_groups.join(", ")
        };
        return Some(format!(
            "without {groups}, its tasks accept connections from other tasks and hosts, and can connect anywhere"
        ));
    }
    let has_open_port = definition.container_definitions.iter().any(|container| {
        container.port_mappings.iter().any(|mapping| {
            let mut targets = service.load_balancers.iter();
            let is_routed = targets.any(|target| {
                target.container_name == container.name
                    && target.container_port == mapping.container_port
            });
            mapping.host_port() != 0 || !is_routed
        })
    });
    let message = "without the security groups of its instances, its host ports are open to every client that reaches a host";
    (has_open_port || definition.network_mode() == "host").then(|| message.to_owned())
}

pub(super) fn clear_security_groups(service: &mut CreateServiceRequest) {
    if let Some(network) = &mut service.network_configuration
        && let Some(vpc) = &mut network.awsvpc_configuration
    {
        vpc.security_groups.clear();
    }
}
