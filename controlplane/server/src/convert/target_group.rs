//! Target groups.

use roadstead_core::state::target_group::{
    Algorithm, Capacity, DeclaredTargetSettings, HealthCheckProtocol, ProtocolVersion,
    ProxyProtocol, Stickiness, TargetGroup, TargetGroupSpec, TargetHealthCheck, TargetProtocol,
};
use roadstead_core::state::task::TargetHealth;
use roadstead_core::targets::Target;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::elb;

use super::{attribute, count, named};

/// Health checks use the port on which the target serves traffic.
const TRAFFIC_PORT: &str = "traffic-port";

/// Returns ELB's defaults for a new target group with this protocol and HTTP version.
pub(crate) fn spec_for(
    protocol: Option<&str>,
    version: Option<&str>,
) -> Result<TargetGroupSpec, Rejection> {
    match protocol {
        None | Some("HTTP") => Ok(default_spec(protocol_version(version)?)),
        Some("HTTPS") => Ok(https_spec(protocol_version(version)?)),
        Some(name @ ("TCP" | "UDP" | "TCP_UDP")) if version.is_some() => {
            Err(Rejection::validation(format!(
                "protocolVersion requires protocol HTTP or HTTPS, not {name}"
            )))
        }
        Some("TCP") => Ok(network_spec(TargetProtocol::Tcp)),
        Some("UDP") => Ok(network_spec(TargetProtocol::Udp)),
        Some("TCP_UDP") => Ok(network_spec(TargetProtocol::TcpUdp)),
        Some(other) => Err(Rejection::validation(format!(
            "protocol '{other}' is not supported; use HTTP, HTTPS, TCP, UDP or TCP_UDP"
        ))
        .unsupported()),
    }
}

fn network_spec(protocol: TargetProtocol) -> TargetGroupSpec {
    let mut spec = default_spec(ProtocolVersion::Http1);
    spec.protocol = protocol;
    spec.health_check.protocol = HealthCheckProtocol::Tcp;
    spec.health_check.timeout = 10;
    spec
}

/// Unlike in ALB, health checks also default to TLS, because most targets serve only TLS on their port.
fn https_spec(protocol_version: ProtocolVersion) -> TargetGroupSpec {
    let mut spec = default_spec(protocol_version);
    spec.protocol = TargetProtocol::Https;
    spec.health_check.protocol = HealthCheckProtocol::Https;
    spec
}

/// ELB's defaults for an HTTP target group with this protocol version.
pub(crate) fn default_spec(protocol_version: ProtocolVersion) -> TargetGroupSpec {
    let in_grpc = protocol_version == ProtocolVersion::Grpc;
    let path = if in_grpc { "/AWS.ALB/healthcheck" } else { "/" };
    TargetGroupSpec {
        protocol: TargetProtocol::Http,
        proxy_protocol: ProxyProtocol::Off,
        protocol_version,
        health_check: TargetHealthCheck {
            protocol: HealthCheckProtocol::Http,
            path: path.to_owned(),
            interval: 30,
            timeout: 5,
            healthy_threshold: 5,
            unhealthy_threshold: 2,
            success_codes: default_codes(in_grpc),
        },
        deregistration_delay: 300,
        algorithm: Algorithm::RoundRobin,
        slow_start: 0,
        stickiness: Stickiness::default(),
        capacity: Capacity::default(),
        prefers_own_zone: false,
        elsewhere: Default::default(),
        declared: DeclaredTargetSettings::default(),
    }
}

/// 200 for HTTP. `UNIMPLEMENTED` for gRPC, because the default health check path names a service that no target
/// implements.
fn default_codes(in_grpc: bool) -> Vec<(u16, u16)> {
    let code = if in_grpc { 12 } else { 200 };
    vec![(code, code)]
}

/// Returns `spec` with `changes` applied.
pub(crate) fn changed(
    mut spec: TargetGroupSpec,
    changes: &elb::ModifyTargetGroupRequest,
) -> Result<TargetGroupSpec, Rejection> {
    if changes.health_check_enabled == Some(false) {
        return Err(Rejection::validation(
            "healthCheckEnabled must be true: health checks cannot be disabled",
        ));
    }
    if let Some(port) = changes.health_check_port.as_deref() {
        let own = port.parse().ok().filter(|port| *port != 0);
        if own.is_none() && port != TRAFFIC_PORT {
            return Err(Rejection::validation(format!(
                "healthCheckPort '{port}' must be 1 to 65535, or {TRAFFIC_PORT}"
            )));
        }
        spec.declared.health_check_port = own;
    }
    let used_grpc_health_check = spec.uses_grpc_health_check();
    let check = &mut spec.health_check;
    if let Some(protocol) = &changes.health_check_protocol {
        check.protocol = health_check_protocol(protocol)?;
    }
    if let Some(path) = &changes.health_check_path {
        check.path.clone_from(path);
    }
    let number = |given: Option<i32>, current: u32, field: &str| {
        let number = given.map_or(Ok(current), u32::try_from);
        number.map_err(|_| Rejection::validation(format!("{field} must not be negative")))
    };
    let interval = changes.health_check_interval_seconds;
    check.interval = number(interval, check.interval, "healthCheckIntervalSeconds")?;
    let timeout = changes.health_check_timeout_seconds;
    check.timeout = number(timeout, check.timeout, "healthCheckTimeoutSeconds")?;
    let healthy = changes.healthy_threshold_count;
    check.healthy_threshold = number(healthy, check.healthy_threshold, "healthyThresholdCount")?;
    let unhealthy = changes.unhealthy_threshold_count;
    check.unhealthy_threshold = number(
        unhealthy,
        check.unhealthy_threshold,
        "unhealthyThresholdCount",
    )?;
    let uses_grpc_health_check = spec.uses_grpc_health_check();
    let matcher = changes.matcher.clone().unwrap_or_default();
    let codes = match (uses_grpc_health_check, matcher.http_code, matcher.grpc_code) {
        (_, None, None) if used_grpc_health_check == uses_grpc_health_check => None,
        // The check switched between HTTP and gRPC, so the old codes no longer apply.
        (_, None, None) => Some(default_codes(uses_grpc_health_check)),
        (true, None, Some(codes)) => Some(success_codes("grpcCode", "0,12 or 0-99", &codes)?),
        (false, Some(codes), None) => {
            Some(success_codes("httpCode", "200,202 or 200-299", &codes)?)
        }
        (true, Some(_), _) => {
            return Err(Rejection::validation(
                "matcher.httpCode cannot be used with a gRPC health check; use grpcCode",
            ));
        }
        (false, _, Some(_)) => {
            return Err(Rejection::validation(
                "matcher.grpcCode requires protocol version GRPC and a gRPC health check; use httpCode",
            ));
        }
    };
    if let Some(codes) = codes {
        spec.health_check.success_codes = codes;
    }
    attribute::change(&mut spec, &changes.attributes)?;
    // Validate before proposing: a rejected command would still take up space in the raft log.
    spec.check()?;
    Ok(spec)
}

fn protocol_version(name: Option<&str>) -> Result<ProtocolVersion, Rejection> {
    let Some(name) = name else {
        return Ok(ProtocolVersion::default());
    };
    let known = ProtocolVersion::ALL.map(|version| (version.name(), version));
    named("protocolVersion", known, name)
}

fn health_check_protocol(name: &str) -> Result<HealthCheckProtocol, Rejection> {
    let known = HealthCheckProtocol::ALL.map(|protocol| (protocol.name(), protocol));
    named("healthCheckProtocol", known, name)
}

/// Reads codes such as `200`, `200,202` or `200-299`.
fn success_codes(matcher: &str, example: &str, text: &str) -> Result<Vec<(u16, u16)>, Rejection> {
    let refuse = || {
        Rejection::validation(format!(
            "matcher.{matcher} '{text}' must be codes and ranges of codes with commas between them, such as {example}"
        ))
    };
    let range = |part: &str| {
        let (from, to) = part.split_once('-').unwrap_or((part, part));
        Some((from.trim().parse().ok()?, to.trim().parse().ok()?))
    };
    text.split(',')
        .map(|part| range(part).ok_or_else(refuse))
        .collect()
}

pub(crate) fn to_proto(state: &ClusterState, group: &TargetGroup) -> elb::TargetGroup {
    let arns = state.arns();
    let check = &group.spec.health_check;
    let codes = check.success_codes.iter().map(|(from, to)| {
        if from == to {
            from.to_string()
        } else {
            format!("{from}-{to}")
        }
    });
    let codes = Some(codes.collect::<Vec<String>>().join(","));
    let (http_code, grpc_code) = if group.spec.uses_grpc_health_check() {
        (None, codes)
    } else {
        (codes, None)
    };
    let matcher = elb::Matcher {
        http_code,
        grpc_code,
    };
    let mut balancers: Vec<_> = state
        .listeners_to(&group.name)
        .map(|listener| &listener.id.load_balancer)
        .collect();
    balancers.dedup();
    let declared = &group.spec.declared;
    elb::TargetGroup {
        target_group_arn: Some(arns.target_group(&group.name)),
        target_group_name: Some(group.name.to_string()),
        protocol: Some(group.spec.protocol.name().to_owned()),
        health_check_path: Some(check.path.clone()),
        health_check_interval_seconds: Some(count(check.interval)),
        health_check_timeout_seconds: Some(count(check.timeout)),
        healthy_threshold_count: Some(count(check.healthy_threshold)),
        unhealthy_threshold_count: Some(count(check.unhealthy_threshold)),
        protocol_version: group
            .spec
            .protocol
            .is_http()
            .then(|| group.spec.protocol_version.name().to_owned()),
        health_check_protocol: Some(check.protocol.name().to_owned()),
        matcher: Some(matcher),
        load_balancer_arns: balancers
            .into_iter()
            .map(|name| arns.load_balancer(name))
            .collect(),
        attributes: attribute::to_proto(&group.spec),
        port: declared.port.map(i32::from),
        vpc_id: declared.vpc.clone(),
        target_type: Some(
            declared
                .target_type
                .clone()
                .unwrap_or_else(|| "instance".into()),
        ),
        health_check_enabled: Some(true),
        health_check_port: Some(
            declared
                .health_check_port
                .map_or_else(|| TRAFFIC_PORT.to_owned(), |port| port.to_string()),
        ),
        ip_address_type: Some("ipv4".to_owned()),
    }
}

/// Returns a target's ELB health state, using the load balancers' `verdict` if any of them checks it.
pub(crate) fn health(
    target: &Target,
    verdict: Option<&TargetHealth>,
    group_in_use: bool,
) -> elb::TargetHealth {
    let standing = |state: &str, reason: &str, description: &str| {
        let non_empty = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        elb::TargetHealth {
            state: Some(state.to_owned()),
            reason: non_empty(reason),
            description: non_empty(description),
        }
    };
    if target.draining_until.is_some() {
        return standing(
            "draining",
            "Target.DeregistrationInProgress",
            "Target deregistration is in progress",
        );
    }
    if !group_in_use {
        return standing(
            "unused",
            "Target.NotInUse",
            "Target group is not configured to receive traffic from the load balancer",
        );
    }
    match verdict {
        Some(TargetHealth::Healthy) => standing("healthy", "", ""),
        Some(TargetHealth::Unhealthy {
            reason,
            description,
        }) => standing("unhealthy", reason, description),
        Some(TargetHealth::Initial {
            reason,
            description,
        }) => standing("initial", reason, description),
        None => standing(
            "initial",
            "Elb.RegistrationInProgress",
            "Target registration is in progress",
        ),
    }
}

#[cfg(test)]
mod tests {
    use roadstead_core::Timestamp;
    use roadstead_core::id::TaskId;

    use super::*;

    #[test]
    fn a_groups_defaults_depend_on_its_protocol() {
        let of = |protocol, version| {
            let spec = spec_for(Some(protocol), version).unwrap();
            spec.check().unwrap();
            let check = &spec.health_check;
            let code = check.success_codes[0].0;
            (
                spec.protocol.name(),
                check.protocol.name(),
                check.timeout,
                code,
            )
        };
        assert_eq!(of("HTTP", None), ("HTTP", "HTTP", 5, 200));
        assert_eq!(of("HTTP", Some("GRPC")), ("HTTP", "HTTP", 5, 12));
        assert_eq!(of("HTTPS", Some("HTTP2")), ("HTTPS", "HTTPS", 5, 200));
        assert_eq!(of("HTTPS", Some("GRPC")), ("HTTPS", "HTTPS", 5, 12));
        assert_eq!(of("TCP", None), ("TCP", "TCP", 10, 200));
        assert_eq!(spec_for(None, None), spec_for(Some("HTTP"), None));
        for (protocol, version) in [
            ("TCP", Some("HTTP1")),
            ("GENEVE", None),
            ("HTTPS", Some("1")),
        ] {
            assert!(spec_for(Some(protocol), version).is_err(), "{protocol}");
        }
    }

    #[test]
    fn a_health_check_that_is_no_longer_a_call_has_codes_of_http() {
        let codes_with_check = |spec: TargetGroupSpec, protocol: &str| {
            let change = elb::ModifyTargetGroupRequest {
                health_check_protocol: Some(protocol.to_owned()),
                ..elb::ModifyTargetGroupRequest::default()
            };
            changed(spec, &change).unwrap().health_check.success_codes
        };
        let of = |protocol| spec_for(Some(protocol), Some("GRPC")).unwrap();
        // If a target serves gRPC in plaintext, its HTTPS endpoint is not gRPC.
        assert_eq!(codes_with_check(of("HTTP"), "HTTPS"), [(200, 200)]);
        assert_eq!(codes_with_check(of("HTTPS"), "HTTPS"), [(12, 12)]);
        assert_eq!(codes_with_check(of("HTTPS"), "HTTP"), [(12, 12)]);
        assert_eq!(codes_with_check(of("HTTPS"), "TCP"), [(200, 200)]);
    }

    #[test]
    fn a_checked_target_has_the_health_that_its_load_balancers_report() {
        let serving = Target {
            check: None,
            udp_port: None,
            task: TaskId::new("0123456789abcdef"),
            address: "127.0.0.1".to_owned(),
            port: 8080,
            draining_until: None,
            suspect: false,
            deployment: None,
            zone: String::new(),
        };
        let draining = Target {
            check: None,
            draining_until: Some(Timestamp::default()),
            ..serving.clone()
        };
        let unhealthy = TargetHealth::Unhealthy {
            reason: "Target.Timeout".to_owned(),
            description: "Request timed out".to_owned(),
        };
        for (target, verdict, in_use, state, reason) in [
            (
                &serving,
                Some(&TargetHealth::Healthy),
                true,
                "healthy",
                None,
            ),
            (
                &serving,
                Some(&unhealthy),
                true,
                "unhealthy",
                Some("Target.Timeout"),
            ),
            (
                &serving,
                None,
                true,
                "initial",
                Some("Elb.RegistrationInProgress"),
            ),
            (
                &serving,
                Some(&TargetHealth::Healthy),
                false,
                "unused",
                Some("Target.NotInUse"),
            ),
            (
                &draining,
                None,
                false,
                "draining",
                Some("Target.DeregistrationInProgress"),
            ),
        ] {
            let health = health(target, verdict, in_use);
            assert_eq!(
                (health.state.as_deref(), health.reason.as_deref()),
                (Some(state), reason)
            );
            assert_eq!(health.description.is_some(), reason.is_some(), "{state}");
        }
    }
}
