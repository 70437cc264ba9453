//! Load balancer attributes, as ELB key-value pairs. `ctl doctor` lists those that are stored but have no effect.

use roadstead_core::Rejection;
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::change;
use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;

/// Application load balancer attributes and their defaults.
const KNOWN: [(&str, &str); 25] = [
    ("access_logs.s3.bucket", ""),
    ("access_logs.s3.enabled", "false"),
    ("access_logs.s3.prefix", ""),
    ("client_keep_alive.seconds", "3600"),
    ("connection_logs.s3.bucket", ""),
    ("connection_logs.s3.enabled", "false"),
    ("connection_logs.s3.prefix", ""),
    ("deletion_protection.enabled", "false"),
    ("health_check_logs.s3.bucket", ""),
    ("health_check_logs.s3.enabled", "false"),
    ("health_check_logs.s3.prefix", ""),
    ("idle_timeout.timeout_seconds", "60"),
    ("ipv6.deny_all_igw_traffic", "false"),
    ("load_balancing.cross_zone.enabled", "true"),
    ("routing.http.desync_mitigation_mode", "defensive"),
    ("routing.http.drop_invalid_header_fields.enabled", "false"),
    ("routing.http.preserve_host_header.enabled", "false"),
    (
        "routing.http.x_amzn_tls_version_and_cipher_suite.enabled",
        "false",
    ),
    ("routing.http.x_amzn_tls_kx.enabled", "false"),
    ("routing.http.xff_client_port.enabled", "false"),
    ("routing.http.xff_header_processing.mode", "append"),
    ("routing.http2.enabled", "true"),
    ("secondary_ips.auto_assigned.per_subnet", "0"),
    ("waf.fail_open.enabled", "false"),
    ("zonal_shift.config.enabled", "false"),
];

const OF_NETWORK: [(&str, &str); 9] = [
    ("access_logs.s3.bucket", ""),
    ("access_logs.s3.enabled", "false"),
    ("access_logs.s3.prefix", ""),
    ("deletion_protection.enabled", "false"),
    ("dns_record.client_routing_policy", "any_availability_zone"),
    ("ipv6.deny_all_igw_traffic", "false"),
    ("load_balancing.cross_zone.enabled", "true"),
    ("secondary_ips.auto_assigned.per_subnet", "0"),
    ("zonal_shift.config.enabled", "false"),
];

type Defaults = &'static [(&'static str, &'static str)];

fn defaults(settings: &LoadBalancerSettings) -> Defaults {
    if settings.is_network {
        &OF_NETWORK
    } else {
        &KNOWN
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Attribute {
    key: String,
    value: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyLoadBalancerAttributesRequest {
    load_balancer_arn: Option<String>,
    attributes: Vec<Attribute>,
}

pub(super) async fn modify(
    api: &Api,
    request: ModifyLoadBalancerAttributesRequest,
) -> Result<Value, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let settings = change(api, &name, |_, settings| {
        for attribute @ Attribute { key, value } in &request.attributes {
            check(attribute, defaults(settings))?;
            let usual = |(known, usual): &(&str, &str)| known == key && usual == value;
            if defaults(settings).iter().any(usual) {
                settings.attributes.remove(key);
            } else {
                settings.attributes.insert(key.clone(), value.clone());
            }
        }
        Ok(())
    });
    Ok(response(&settings.await?))
}

fn check(attribute: &Attribute, defaults: Defaults) -> Result<(), Rejection> {
    let Attribute { key, value } = attribute;
    if !defaults.iter().any(|(known, _)| known == key) {
        let text = format!("Load balancer attribute key '{key}' is not recognized");
        return Err(Rejection::validation(text));
    }
    if key == "idle_timeout.timeout_seconds" && !matches!(value.parse(), Ok(1..=4000_u32)) {
        let text = format!("{key} must be 1 to 4000, not '{value:.20}'");
        return Err(Rejection::validation(text));
    }
    if key == "routing.http.drop_invalid_header_fields.enabled" && value.parse::<bool>().is_err() {
        let text = format!("{key} must be true or false, not '{value:.20}'");
        return Err(Rejection::validation(text));
    }
    Ok(())
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeLoadBalancerAttributesRequest {
    load_balancer_arn: Option<String>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLoadBalancerAttributesRequest,
) -> Result<Value, ApiError> {
    let name = name::load_balancer(request.load_balancer_arn.as_deref())?;
    let state = api.read().await?;
    Ok(response(&state.load_balancer(&name)?.settings))
}

fn response(settings: &LoadBalancerSettings) -> Value {
    let changed = &settings.attributes;
    let attributes = defaults(settings).iter().map(|(key, usual)| Attribute {
        key: (*key).to_owned(),
        value: changed.get(*key).map_or(*usual, String::as_str).to_owned(),
    });
    json!({"Attributes": attributes.collect::<Vec<_>>()})
}
