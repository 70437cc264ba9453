//! Conversions between core types and load balancer protocol messages.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use roadstead_core::arn::{self, Arns};
use roadstead_core::id::{NodeId, TargetGroupName, TaskId};
use roadstead_core::network::zones;
use roadstead_core::state::document::acme::{Challenge, Method, Order};
use roadstead_core::state::document::zone::Zone;
use roadstead_core::state::load_balancer::{Listener, ListenerProtocol};
use roadstead_core::state::target_group::{Stickiness, TargetHealthCheck};
use roadstead_core::state::task::TargetHealth;
use roadstead_core::target_reports::{NodeView, TargetView};
use roadstead_core::targets::{self, GroupTargets};
use roadstead_core::weights::Weights;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console::DnsRecord;
use roadstead_proto::lb;
use sha2::{Digest as _, Sha256};
use tonic::Status;

use super::load_balancer_rule;
use crate::store::document;

/// How long a request waits for a sleeping or restarting service, unless its target group sets a time.
const HOLD_SECONDS: u32 = 60;

/// Where a task closes its own connections, its target leaves the table long before this extended deadline.
const DEADLINE_EXTENSION_MILLISECONDS: i64 = 60_000;

/// Adds the listeners of `routes`, in their order on each port.
pub(super) fn add_listeners(table: &mut lb::Table, routes: &ClusterState) {
    let arns = routes.arns();
    let weights = Weights::from_state(routes);
    let mut listeners = Vec::from_iter(routes.listeners.values());
    listeners.sort_by_key(|listener| listener.port_rank);
    table.listeners = listeners
        .into_iter()
        .map(|stored| lb::Listener {
            idle_timeout_seconds: idle_timeout(routes, stored).unwrap_or(0),
            drops_invalid_headers: stored.protocol.is_http()
                && routes
                    .load_balancers
                    .get(&stored.id.load_balancer)
                    .is_some_and(|balancer| balancer.settings.drops_invalid_headers()),
            ..listener(&arns, &weights.in_force(stored))
        })
        .flat_map(split_by_transport)
        .collect();
}

/// Builds a table of only these target groups.
pub(super) fn groups(state: &ClusterState, names: &BTreeSet<TargetGroupName>) -> lb::Table {
    let arns = state.arns();
    let groups = names
        .iter()
        .filter_map(|name| state.target_groups.get(name));
    lb::Table {
        revision: state.routing_version,
        control_plane_id: state.identity.control_plane_id.clone(),
        target_groups: groups
            .map(|group| target_group(&arns, targets::of_group(state, group)))
            .collect(),
        ..lb::Table::default()
    }
}

fn split_by_transport(listener: lb::Listener) -> Vec<lb::Listener> {
    if listener.protocol != ListenerProtocol::TcpUdp.name() {
        return vec![listener];
    }
    ["TCP", "UDP"]
        .map(|protocol| lb::Listener {
            protocol: protocol.to_owned(),
            ..listener.clone()
        })
        .into()
}

/// Adds DNS zones and ACME challenge responses.
pub(super) fn add_documents(table: &mut lb::Table, state: &ClusterState) -> Result<(), Rejection> {
    table.zones = zones::public(state)?
        .into_iter()
        .map(crate::convert::dns::to_proto)
        .collect();
    let orders = document::readable::<Order>(state).into_iter();
    for challenge in orders.flat_map(|order| order.challenges) {
        match challenge.method {
            Method::Dns => {
                let apex = Zone::hosting(state, &challenge.domain);
                if let Some(zone) = table
                    .zones
                    .iter_mut()
                    .find(|zone| zone.name.as_deref() == apex)
                {
                    zone.records.push(challenge_record(&challenge));
                }
            }
            Method::Http => {
                let listeners = table.listeners.iter_mut();
                for listener in listeners.filter(|listener| listener.protocol == "HTTP") {
                    listener.rules.insert(0, challenge_rule(&challenge));
                }
            }
            Method::TlsAlpn => table.tls_challenges.push(lb::TlsChallenge {
                domain: challenge.domain,
                key_authorization: challenge.key_authorization,
            }),
        }
    }
    Ok(())
}

/// RFC 8555, section 8.4.
fn challenge_record(challenge: &Challenge) -> DnsRecord {
    DnsRecord {
        name: Some(format!("_acme-challenge.{}", challenge.domain)),
        r#type: Some("TXT".to_owned()),
        value: Some(BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&challenge.key_authorization))),
        ttl: Some(1),
        ..DnsRecord::default()
    }
}

fn challenge_rule(challenge: &Challenge) -> lb::Rule {
    lb::Rule {
        host_patterns: vec![challenge.domain.clone()],
        path_patterns: vec![format!("/.well-known/acme-challenge/{}", challenge.token)],
        fixed_response: Some(lb::FixedResponse {
            status_code: 200,
            content_type: "application/octet-stream".to_owned(),
            body: challenge.key_authorization.clone(),
            asks_for_password: false,
        }),
        ..lb::Rule::default()
    }
}

fn idle_timeout(state: &ClusterState, listener: &Listener) -> Option<u32> {
    let balancer = state.load_balancers.get(&listener.id.load_balancer)?;
    balancer
        .settings
        .idle_timeout_seconds()
        .filter(|_| listener.protocol.is_http())
}

fn listener(arns: &Arns, listener: &Listener) -> lb::Listener {
    let each = listener.rules.iter();
    let mut rules: Vec<lb::Rule> = each
        .map(|(id, rule)| load_balancer_rule::to_proto(arns, arns.rule(&listener.id, id), rule))
        .collect();
    let default = arns.listener(&listener.id);
    rules.push(load_balancer_rule::default_to_proto(
        arns,
        default,
        &listener.default,
    ));
    let certificates = listener.protocol.certificates().iter();
    let client_authority = match &listener.protocol {
        ListenerProtocol::Http
        | ListenerProtocol::Tcp
        | ListenerProtocol::Udp
        | ListenerProtocol::TcpUdp => None,
        ListenerProtocol::Https(tls) | ListenerProtocol::Tls(tls) => tls.client_authority.clone(),
    };
    let attributes = &listener.attributes;
    lb::Listener {
        listener_arn: arns.listener(&listener.id),
        port: u32::from(listener.port),
        protocol: listener.protocol.name().to_owned(),
        rules,
        certificate_arns: certificates.map(|id| arns.certificate(id)).collect(),
        client_authority: client_authority.unwrap_or_default(),
        requests_per_second: attributes.requests_per_second,
        burst: attributes.burst,
        allowed_source_ips: attributes.allowed_sources.clone(),
        denied_source_ips: attributes.denied_sources.clone(),
        trusted_proxies: attributes.trusted_proxies.clone(),
        proxy_protocol: attributes.proxy_protocol,
        tls_policy: listener.tls_policy().map(|policy| lb::TlsPolicy {
            cipher_suites: policy.cipher_suites().into_iter().map(u32::from).collect(),
            key_exchange_groups: policy
                .key_exchange_groups()
                .iter()
                .copied()
                .map(u32::from)
                .collect(),
        }),
        // `load_balancer_sharing` adds the names and addresses.
        ..lb::Listener::default()
    }
}

fn target_group(arns: &Arns, found: GroupTargets) -> lb::TargetGroup {
    // `network::table` replaces a container port with its host port where that is needed.
    let health_check_port = found
        .group
        .spec
        .declared
        .separate_health_check_port()
        .map_or(0, u32::from);
    let extension = if found.keeps_connections {
        DEADLINE_EXTENSION_MILLISECONDS
    } else {
        0
    };
    let targets = found.targets.into_iter().map(|target| lb::Target {
        health_check_port: target
            .check
            .as_ref()
            .map_or(health_check_port, |own| own.port.map_or(0, u32::from)),
        health_check: target
            .check
            .map(|own| health_check(&own.check, &found.group.spec.elsewhere.health_check_host)),
        target_id: target.task.to_string(),
        address: target.address,
        port: u32::from(target.port),
        udp_port: target.udp_port.map_or(0, u32::from),
        draining: target.draining_until.is_some(),
        suspect: target.suspect,
        zone: target.zone,
        deployment: target
            .deployment
            .map(|id| id.to_string())
            .unwrap_or_default(),
        drain_deadline: target.draining_until.map_or(0, |until| until.0 + extension),
    });
    let spec = &found.group.spec;
    let elsewhere = &spec.elsewhere;
    let remote = elsewhere
        .remote
        .union(&elsewhere.registered)
        .map(|address| lb::Target {
            health_check_port,
            target_id: address.to_string(),
            address: address.ip().to_string(),
            port: address.port().into(),
            ..lb::Target::default()
        });
    let failover = elsewhere.failover.as_ref();
    lb::TargetGroup {
        target_group_arn: arns.target_group(&found.group.name),
        health_check: Some(health_check(
            &spec.health_check,
            &elsewhere.health_check_host,
        )),
        deployment: found
            .deployment
            .map(|id| id.to_string())
            .unwrap_or_default(),
        targets: targets.chain(remote).collect(),
        remote: !elsewhere.remote.is_empty(),
        failover_arn: failover
            .map(|name| arns.target_group(name))
            .unwrap_or_default(),
        algorithm: spec.algorithm.name().to_owned(),
        slow_start_seconds: spec.slow_start,
        stickiness: stickiness(&spec.stickiness),
        requests_per_target: spec.capacity.requests_per_target,
        waiting: spec.capacity.waiting,
        waiting_seconds: match spec.capacity.waiting_seconds {
            0 if found.holds_requests => HOLD_SECONDS,
            seconds => seconds,
        },
        // Nodes learn of UDP from the listener.
        protocol: if spec.protocol.is_http() {
            spec.protocol.name()
        } else {
            "TCP"
        }
        .to_owned(),
        protocol_version: spec.protocol_version.name().to_owned(),
        proxy_protocol_version: spec.proxy_protocol.version(),
        prefers_own_zone: spec.prefers_own_zone,
        paused_until: found.paused_until.map_or(0, |until| until.0),
        rollout: None,
        is_watched: found.is_watched,
    }
}

fn stickiness(stickiness: &Stickiness) -> Option<lb::Stickiness> {
    if !stickiness.enabled {
        return None;
    }
    Some(if stickiness.by_application {
        lb::Stickiness {
            seconds: stickiness.application_duration,
            application_cookie: stickiness.application_cookie.clone(),
        }
    } else {
        lb::Stickiness {
            seconds: stickiness.duration,
            application_cookie: String::new(),
        }
    })
}

fn health_check(check: &TargetHealthCheck, host: &str) -> lb::HealthCheck {
    let range = |(from, to): &(u16, u16)| lb::CodeRange {
        from: u32::from(*from),
        to: u32::from(*to),
    };
    lb::HealthCheck {
        path: check.path.clone(),
        host: host.to_owned(),
        interval_seconds: check.interval,
        timeout_seconds: check.timeout,
        healthy_threshold: check.healthy_threshold,
        unhealthy_threshold: check.unhealthy_threshold,
        success_codes: check.success_codes.iter().map(range).collect(),
        protocol: check.protocol.name().to_owned(),
    }
}

/// Validates and returns the reporting node's id.
pub(super) fn node_id(report: &lb::NodeReport) -> Result<NodeId, Status> {
    let id = &report.node_id;
    if id.is_empty()
        || id.len() > 64
        || !id
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || character == '-')
    {
        return Err(Status::invalid_argument(
            "node_id must have 1 to 64 letters, digits or hyphens",
        ));
    }
    Ok(NodeId::new(id))
}

/// Converts a node's target states.
pub(super) fn report(report: &lb::NodeReport) -> Result<NodeView, Status> {
    let mut view = NodeView::new();
    for target in &report.targets {
        let group = target_group_name(&target.target_group_arn)?;
        view.insert(
            (group, TaskId::new(&target.target_id)),
            target_view(target)?,
        );
    }
    Ok(view)
}

fn target_view(target: &lb::TargetReport) -> Result<TargetView, Status> {
    let (reason, description) = (target.reason.clone(), target.description.clone());
    match target.state.as_str() {
        "draining" if target.drained => Ok(TargetView::Drained),
        "draining" if target.saving => Ok(TargetView::Saving),
        "draining" if target.has_only_streams => Ok(TargetView::Streaming),
        "draining" => Ok(TargetView::Draining),
        "healthy" => Ok(TargetView::Serving(TargetHealth::Healthy)),
        "initial" => Ok(TargetView::Serving(TargetHealth::Initial {
            reason,
            description,
        })),
        "unhealthy" => Ok(TargetView::Serving(TargetHealth::Unhealthy {
            reason,
            description,
        })),
        other => Err(Status::invalid_argument(format!(
            "unknown target state {other:?}"
        ))),
    }
}

fn target_group_name(text: &str) -> Result<TargetGroupName, Status> {
    match arn::resource(text).as_deref() {
        Some(["targetgroup", name, _]) => Ok(TargetGroupName::new(*name)),
        Some(_) | None => Err(Status::invalid_argument(format!(
            "{text:?} is not the ARN of a target group"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use roadstead_core::state::target_group::TargetGroup;

    use super::*;
    use crate::convert::target_group::spec_for;

    #[test]
    fn load_balancers_receive_the_protocols_of_targets_and_health_checks() {
        let protocols = |protocol, version| {
            let group = TargetGroup {
                name: TargetGroupName::new("web"),
                spec: spec_for(Some(protocol), version).unwrap(),
                tags: Vec::new(),
            };
            let found = GroupTargets {
                holds_requests: false,
                keeps_connections: false,
                is_watched: false,
                group: Arc::new(group),
                deployment: None,
                targets: Vec::new(),
                paused_until: None,
            };
            let converted = target_group(&Arns::new("local", "000000000000"), found);
            let check = converted.health_check.unwrap();
            [
                converted.protocol,
                converted.protocol_version,
                check.protocol,
            ]
        };
        assert_eq!(protocols("HTTP", Some("HTTP2")), ["HTTP", "HTTP2", "HTTP"]);
        assert_eq!(protocols("HTTPS", Some("GRPC")), ["HTTPS", "GRPC", "HTTPS"]);
        assert_eq!(protocols("TCP", None), ["TCP", "HTTP1", "TCP"]);
    }
}
