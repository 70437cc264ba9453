//! The certificate and the listeners of a host name, for `ctl up`, `ctl service expose` and Express services.

use roadstead_proto::acm::{CertificateSummary, RequestCertificateRequest};
use roadstead_proto::elb::{
    Action, Certificate, CreateListenerRequest, CreateRuleRequest, FixedResponseActionConfig,
    RedirectActionConfig, RuleCondition,
};

use crate::spec::Listener;

/// Leaves room for the user's own rules before it.
pub(super) const RULE_PRIORITY: i32 = 40_000;

/// Returns a certificate that covers the host, and prefers one that is issued.
#[must_use]
pub fn covering_certificate(mut all: Vec<CertificateSummary>, host: &str) -> Option<String> {
    let wildcard = host
        .split_once('.')
        .map(|(_, parent)| format!("*.{parent}"));
    all.retain(|certificate| {
        certificate
            .subject_alternative_name_summaries
            .iter()
            .any(|name| name == host || Some(name) == wildcard.as_ref())
    });
    ["ISSUED", "PENDING_VALIDATION"].iter().find_map(|status| {
        all.iter()
            .find(|certificate| certificate.status() == *status)?
            .certificate_arn
            .clone()
    })
}

/// Returns the request for a host name's certificate. Listeners name it by its domain until it exists.
#[must_use]
pub fn certificate_request(host: &str, uses_acme: bool) -> RequestCertificateRequest {
    RequestCertificateRequest {
        domain_name: Some(host.to_owned()),
        // The cluster's private authority issues a request with this method.
        validation_method: (!uses_acme).then(|| "DNS".to_owned()),
        ..Default::default()
    }
}

/// Returns a permanent redirect to HTTPS, under the same host name unless `host` is another.
#[must_use]
pub fn redirect(host: Option<String>, https_port: i32) -> Action {
    Action {
        r#type: Some("redirect".to_owned()),
        redirect_config: Some(RedirectActionConfig {
            protocol: Some("HTTPS".to_owned()),
            host,
            port: Some(https_port.to_string()),
            status_code: Some("HTTP_301".to_owned()),
            ..Default::default()
        }),
        ..Action::default()
    }
}

/// Returns a listener that answers 404. It uses HTTPS if it has a certificate.
#[must_use]
pub fn empty_listener(port: i32, certificate: Option<&str>) -> CreateListenerRequest {
    CreateListenerRequest {
        port: Some(port),
        protocol: Some(certificate.map_or("HTTP", |_| "HTTPS").to_owned()),
        certificates: Vec::from_iter(certificate.map(|arn| Certificate {
            certificate_arn: Some(arn.to_owned()),
            is_default: None,
        })),
        default_actions: vec![fixed_response("404")],
        ..Default::default()
    }
}

pub(super) fn fixed_response(status: &str) -> Action {
    Action {
        r#type: Some("fixed-response".to_owned()),
        fixed_response_config: Some(FixedResponseActionConfig {
            status_code: Some(status.to_owned()),
            ..Default::default()
        }),
        ..Action::default()
    }
}

/// Returns a rule that applies `action` to the requests for `host`.
#[must_use]
pub fn host_rule(host: &str, action: Action) -> CreateRuleRequest {
    let condition = RuleCondition {
        field: Some("host-header".to_owned()),
        values: vec![host.to_owned()],
        ..Default::default()
    };
    CreateRuleRequest {
        priority: Some(RULE_PRIORITY),
        conditions: vec![condition],
        actions: vec![action],
        ..Default::default()
    }
}

/// Returns a listener on a shared port that applies `action` to the requests for `host`, and answers 404 to others.
#[must_use]
pub fn listener(host: &str, port: i32, certificate: Option<&str>, action: Action) -> Listener {
    Listener {
        request: CreateListenerRequest {
            share_port: Some(true),
            ..empty_listener(port, certificate)
        },
        rules: vec![host_rule(host, action)],
        outdated: Vec::new(),
    }
}
