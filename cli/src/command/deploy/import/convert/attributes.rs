//! Selects the attributes of load balancers, listeners and target groups that differ from their defaults.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::command::deploy::import::{Report, text};

/// Defaults by key suffix. Other attributes are off by default.
const DEFAULTS: [(&str, &str); 18] = [
    ("algorithm.type", "round_robin"),
    ("client_keep_alive.seconds", "3600"),
    ("client_routing_policy", "any_availability_zone"),
    ("cookie.duration_seconds", "86400"),
    ("cross_zone.enabled", "true"),
    ("cross_zone.enabled", "use_load_balancer_configuration"),
    ("deregistration_delay.timeout_seconds", "300"),
    ("desync_mitigation_mode", "defensive"),
    ("http2.enabled", "true"),
    ("idle_timeout.timeout_seconds", "60"),
    ("minimum_healthy_targets.count", "1"),
    ("response.server.enabled", "true"),
    ("roadstead.capacity.waiting", "1000"),
    ("stickiness.type", "lb_cookie"),
    ("tcp.idle_timeout.seconds", "350"),
    ("traffic_inspection_behavior", "inspect_immediately"),
    ("unhealthy.connection_termination.enabled", "true"),
    ("xff_header_processing.mode", "append"),
];

/// Returns the changed attributes whose keys start with a supported prefix, and reports the other changed attributes.
pub(super) fn convert(
    source: &[Json],
    supported: &[&str],
    resource: &str,
    report: &mut Report,
) -> BTreeMap<String, String> {
    let (mut attributes, mut left_out) = (BTreeMap::new(), Vec::new());
    for attribute in source {
        let (key, value) = (text(&attribute["key"]), text(&attribute["value"]));
        if is_default(key, value) {
            continue;
        }
        if supported.iter().any(|prefix| key.starts_with(*prefix)) {
            attributes.insert(key.to_owned(), value.to_owned());
        } else {
            left_out.push(format!("{key}={value}"));
        }
    }
    report.left_out(resource, &left_out);
    attributes
}

fn is_default(key: &str, value: &str) -> bool {
    let mut defaults = DEFAULTS
        .into_iter()
        .filter(|(suffix, _)| key.ends_with(*suffix))
        .peekable();
    if defaults.peek().is_none() {
        return ["", "0", "false", "off"].contains(&value);
    }
    defaults.any(|(_, default)| default == value)
}
