//! Target group attributes, as ELB key-value pairs.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use roadstead_core::Rejection;
use roadstead_core::id::TargetGroupName;
use roadstead_core::state::target_group::{Algorithm, ProxyProtocol, TargetGroupSpec};
use roadstead_core::targets::ELB_DRAIN_SECONDS;
use roadstead_proto::elb::{TargetGroup, TargetGroupAttribute};

use super::dns::host_name;
use super::named;
use crate::webhook;

const DELAY: &str = "deregistration_delay.timeout_seconds";
const SLOW_START: &str = "slow_start.duration_seconds";
const ALGORITHM: &str = "load_balancing.algorithm.type";
/// With this off, ALB stays in a zone that has no healthy target. Roadstead uses another zone instead of failing the
/// request.
const CROSS_ZONE: &str = "load_balancing.cross_zone.enabled";
const STICKY: &str = "stickiness.enabled";
const STICKY_BY: &str = "stickiness.type";
const STICKY_FOR: &str = "stickiness.lb_cookie.duration_seconds";
const COOKIE: &str = "stickiness.app_cookie.cookie_name";
const COOKIE_FOR: &str = "stickiness.app_cookie.duration_seconds";
/// Version 2 is an NLB attribute. Version 1 is a Roadstead extension.
const PROXY_V2: &str = "proxy_protocol_v2.enabled";
const PROXY_V1: &str = "roadstead.proxy_protocol_v1.enabled";
// Roadstead extensions.
const REQUESTS: &str = "roadstead.capacity.requests_per_target";
const WAITING: &str = "roadstead.capacity.waiting";
const WAITING_FOR: &str = "roadstead.capacity.waiting_seconds";
const REMOTE: &str = "roadstead.remote.addresses";
const CHECK_HOST: &str = "roadstead.health_check.host";
const FAILOVER: &str = "roadstead.failover.target_group";
const DNS_FAILOVER: &str = "target_group_health.dns_failover.minimum_healthy_targets.count";
const TERMINATION: &str = "deregistration_delay.connection_termination.enabled";
// The attributes whose behaviour is fixed, as `KEY=DEFAULT`.
const FIXED: [&str; 4] = [
    "target_group_health.dns_failover.minimum_healthy_targets.count=1",
    "target_group_health.dns_failover.minimum_healthy_targets.percentage=off",
    "target_group_health.unhealthy_state_routing.minimum_healthy_targets.count=1",
    "target_group_health.unhealthy_state_routing.minimum_healthy_targets.percentage=off",
];
const FIXED_FOR_HTTP: [&str; 4] = [
    "lambda.multi_value_headers.enabled=false",
    "load_balancing.algorithm.anomaly_mitigation=off",
    "routing.http2.rst_stream_error_forwarding.enabled=false",
    "waf.http2.traffic_inspection_behavior=inspect_immediately",
];
const FIXED_FOR_NETWORK: [&str; 4] = [
    "deregistration_delay.connection_termination.enabled=false",
    "preserve_client_ip.enabled=false",
    "target_health_state.unhealthy.connection_termination.enabled=true",
    "target_health_state.unhealthy.draining_interval_seconds=0",
];
const BY_LOAD_BALANCER: &str = "lb_cookie";
const BY_APPLICATION: &str = "app_cookie";

pub(crate) fn to_proto(spec: &TargetGroupSpec) -> Vec<TargetGroupAttribute> {
    let (sticky, capacity) = (&spec.stickiness, &spec.capacity);
    let by = if sticky.by_application {
        BY_APPLICATION
    } else {
        BY_LOAD_BALANCER
    };
    let elsewhere = &spec.elsewhere;
    let remote: Vec<_> = elsewhere.remote.iter().map(ToString::to_string).collect();
    let failover = elsewhere.failover.as_ref().map(ToString::to_string);
    let mut declared = spec.declared.attributes.clone();
    declared.remove(DELAY);
    [
        (DELAY, spec.deregistration_delay.to_string()),
        (SLOW_START, spec.slow_start.to_string()),
        (ALGORITHM, spec.algorithm.name().to_owned()),
        (CROSS_ZONE, (!spec.prefers_own_zone).to_string()),
        (STICKY, sticky.enabled.to_string()),
        (STICKY_BY, by.to_owned()),
        (STICKY_FOR, sticky.duration.to_string()),
        (COOKIE, sticky.application_cookie.clone()),
        (COOKIE_FOR, sticky.application_duration.to_string()),
        (
            PROXY_V2,
            (spec.proxy_protocol == ProxyProtocol::V2).to_string(),
        ),
        (
            PROXY_V1,
            (spec.proxy_protocol == ProxyProtocol::V1).to_string(),
        ),
        (REQUESTS, capacity.requests_per_target.to_string()),
        (WAITING, capacity.waiting.to_string()),
        (WAITING_FOR, capacity.waiting_seconds.to_string()),
        (REMOTE, remote.join(",")),
        (CHECK_HOST, elsewhere.health_check_host.clone()),
        (FAILOVER, failover.unwrap_or_default()),
    ]
    .into_iter()
    .filter(|(key, _)| !declared.contains_key(*key))
    .map(|(key, value)| attribute(key, &value))
    .chain(declared.iter().map(|(key, value)| attribute(key, value)))
    .collect()
}

fn attribute(key: &str, value: &str) -> TargetGroupAttribute {
    TargetGroupAttribute {
        key: Some(key.to_owned()),
        value: Some(value.to_owned()),
    }
}

/// Adds the defaults of the attributes that a description lists only when they have another value.
pub(crate) fn add_implied(attributes: &mut Vec<TargetGroupAttribute>) {
    for (key, value) in [(DNS_FAILOVER, "1"), (TERMINATION, "false")] {
        if attributes.iter().all(|known| known.key() != key) {
            attributes.push(attribute(key, value));
        }
    }
}

/// Returns a group's attributes with the fixed ones. Terraform treats a missing attribute as a change.
pub(crate) fn with_defaults(group: TargetGroup) -> Vec<TargetGroupAttribute> {
    let is_http = group.protocol().starts_with("HTTP");
    let own = if is_http {
        FIXED_FOR_HTTP
    } else {
        FIXED_FOR_NETWORK
    };
    let mut all = group.attributes;
    for (key, value) in FIXED
        .iter()
        .chain(&own)
        .filter_map(|pair| pair.split_once('='))
    {
        if all.iter().all(|known| known.key() != key) {
            all.push(attribute(key, value));
        }
    }
    all
}

/// Accepts an attribute only if it has the value that `fixed` lists as `KEY=VALUE`.
pub(super) fn check_fixed(
    resource: &str,
    fixed: &[&str],
    key: &str,
    value: &str,
) -> Result<(), Rejection> {
    let default = fixed
        .iter()
        .find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
    Err(Rejection::validation(match default {
        Some(default) if default == value => return Ok(()),
        Some(default) => format!(
            "{resource} attribute {key} is not supported with the value '{value:.40}'; omit it, or use '{default}'"
        ),
        None => format!("{resource} attribute key '{key}' is not supported"),
    }).unsupported())
}

/// Returns the supported value that behaves like `value`.
fn equivalent<'a>(spec: &TargetGroupSpec, key: &str, value: &'a str) -> &'a str {
    match (key, value) {
        // Load balancers always use every zone.
        (CROSS_ZONE, "use_load_balancer_configuration") => "true",
        // DNS answers never depend on the number of healthy targets.
        (DNS_FAILOVER, "off") => "1",
        // `roadstead_core::targets` reads the declared value.
        (TERMINATION, "true") => "false",
        // These groups reject stickiness unless it is disabled.
        (STICKY_BY, "source_ip") if !spec.protocol.is_http() => BY_LOAD_BALANCER,
        _ => value,
    }
}

/// Applies the given attributes to `spec`.
pub(crate) fn change(
    spec: &mut TargetGroupSpec,
    attributes: &[TargetGroupAttribute],
) -> Result<(), Rejection> {
    for attribute in attributes {
        let key = attribute.key.as_deref().unwrap_or_default();
        let value = equivalent(spec, key, attribute.value());
        let declared = &mut spec.declared.attributes;
        // A delay that the user has chosen applies to idle connections too, even if it equals the default.
        let is_explicit_default = key == DELAY && value.parse() == Ok(ELB_DRAIN_SECONDS);
        if value == attribute.value() && !is_explicit_default {
            declared.remove(key);
        } else {
            declared.insert(key.to_owned(), attribute.value().to_owned());
        }
        let (sticky, capacity) = (&mut spec.stickiness, &mut spec.capacity);
        match key {
            DELAY => spec.deregistration_delay = number(key, value)?,
            SLOW_START => spec.slow_start = number(key, value)?,
            ALGORITHM => spec.algorithm = algorithm(value)?,
            CROSS_ZONE => spec.prefers_own_zone = !one_of(key, value, ["false", "true"])?,
            STICKY => sticky.enabled = one_of(key, value, ["false", "true"])?,
            STICKY_BY => {
                sticky.by_application = one_of(key, value, [BY_LOAD_BALANCER, BY_APPLICATION])?;
            }
            STICKY_FOR => sticky.duration = number(key, value)?,
            COOKIE => value.clone_into(&mut sticky.application_cookie),
            COOKIE_FOR => sticky.application_duration = number(key, value)?,
            PROXY_V1 => proxy_protocol(spec, key, value, ProxyProtocol::V1)?,
            PROXY_V2 => proxy_protocol(spec, key, value, ProxyProtocol::V2)?,
            REQUESTS => capacity.requests_per_target = number(key, value)?,
            WAITING => capacity.waiting = number(key, value)?,
            WAITING_FOR => capacity.waiting_seconds = number(key, value)?,
            REMOTE => spec.elsewhere.remote = addresses(value)?,
            CHECK_HOST if value.is_empty() => spec.elsewhere.health_check_host.clear(),
            CHECK_HOST => spec.elsewhere.health_check_host = host_name(value)?,
            FAILOVER if value.is_empty() => spec.elsewhere.failover = None,
            FAILOVER => spec.elsewhere.failover = Some(TargetGroupName::new(value)),
            _ => {
                let fixed = [FIXED, FIXED_FOR_HTTP, FIXED_FOR_NETWORK];
                check_fixed("target group", fixed.as_flattened(), key, value)?;
            }
        }
    }
    Ok(())
}

fn addresses(list: &str) -> Result<BTreeSet<SocketAddr>, Rejection> {
    let read = |text: &str| {
        let address = text.trim().parse::<SocketAddr>().ok();
        let address = address.filter(|address| address.port() != 0);
        let address = address.ok_or_else(|| {
            format!("{REMOTE} has '{text}', which is not an IP address with a port")
        })?;
        webhook::check_address(address.ip()).map(|()| address)
    };
    let all: Result<_, String> = list.split_terminator(',').map(read).collect();
    all.map_err(Rejection::validation)
}

/// Parses a numeric attribute.
pub(super) fn number(key: &str, value: &str) -> Result<u32, Rejection> {
    let number = value.parse();
    number.map_err(|_| Rejection::validation(format!("{key} '{value}' is not a whole number")))
}

/// Enables or disables a PROXY protocol version. Enabling one replaces the other.
fn proxy_protocol(
    spec: &mut TargetGroupSpec,
    key: &str,
    value: &str,
    version: ProxyProtocol,
) -> Result<(), Rejection> {
    if one_of(key, value, ["false", "true"])? {
        spec.proxy_protocol = version;
    } else if spec.proxy_protocol == version {
        spec.proxy_protocol = ProxyProtocol::Off;
    }
    Ok(())
}

/// Parses a two-valued attribute: `true` for `yes`, `false` for `no`.
pub(super) fn one_of(key: &str, value: &str, [no, yes]: [&str; 2]) -> Result<bool, Rejection> {
    match value {
        _ if value == no => Ok(false),
        _ if value == yes => Ok(true),
        _ => Err(Rejection::validation(format!(
            "{key} must be {no} or {yes}, not '{value}'"
        ))),
    }
}

fn algorithm(value: &str) -> Result<Algorithm, Rejection> {
    let known = Algorithm::ALL.map(|algorithm| (algorithm.name(), algorithm));
    named(ALGORITHM, known, value)
}

#[cfg(test)]
mod tests {
    use roadstead_core::state::target_group::ProtocolVersion;

    use super::super::target_group::default_spec;
    use super::*;

    fn changed(pairs: &[(&str, &str)]) -> Result<TargetGroupSpec, Rejection> {
        let attributes: Vec<_> = pairs
            .iter()
            .map(|(key, value)| TargetGroupAttribute {
                key: Some((*key).to_owned()),
                value: Some((*value).to_owned()),
            })
            .collect();
        let mut spec = default_spec(ProtocolVersion::Http1);
        change(&mut spec, &attributes)?;
        Ok(spec)
    }

    #[test]
    fn described_attributes_round_trip() {
        let spec = changed(&[
            (DELAY, "5"),
            (ALGORITHM, "weighted_random"),
            (STICKY, "true"),
            (STICKY_BY, "app_cookie"),
            (COOKIE, "SESSION"),
            (REQUESTS, "8"),
            (WAITING_FOR, "20"),
        ])
        .unwrap();
        let mut again = default_spec(ProtocolVersion::Http1);
        change(&mut again, &to_proto(&spec)).unwrap();
        assert_eq!(again, spec);
        assert_eq!(spec.stickiness.application_cookie, "SESSION");
    }

    #[test]
    fn an_explicit_default_delay_is_remembered_until_it_changes() {
        let explicit = changed(&[(DELAY, "300")]).unwrap();
        assert!(explicit.declared.attributes.contains_key(DELAY));

        let later = changed(&[(DELAY, "300"), (DELAY, "90")]).unwrap();
        assert!(to_proto(&later).contains(&attribute(DELAY, "90")));
    }

    #[test]
    fn a_key_or_a_value_that_is_not_known_is_named() {
        for (key, value, names) in [
            ("load_balancing.cross_zone.enabled", "use", "cross_zone"),
            (
                "target_failover.on_unhealthy",
                "rebalance",
                "target_failover",
            ),
            (ALGORITHM, "fastest", "least_outstanding_requests"),
            (STICKY, "yes", "true"),
            (DELAY, "5s", "5s"),
            (SLOW_START, "-1", "-1"),
        ] {
            let message = changed(&[(key, value)]).unwrap_err().message;
            assert!(message.contains(names), "{message}");
        }
    }
}
