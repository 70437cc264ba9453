//! The certificate and the listeners of a host name, for `ctl up --host` and Express services.

use roadstead_proto::acm::CertificateSummary;
use roadstead_proto::elb::{
    Action, Certificate, CreateListenerRequest, CreateRuleRequest, FixedResponseActionConfig,
    RuleCondition,
};

use crate::spec::Listener;

/// Leaves room for the user's own rules before it.
pub const RULE_PRIORITY: i32 = 40_000;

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

/// Returns a listener on a shared port that applies `action` to the requests for `host`, and answers 404 to others.
#[must_use]
pub fn listener(host: &str, port: i32, certificate: Option<&str>, action: Action) -> Listener {
    let not_found = FixedResponseActionConfig {
        status_code: Some("404".to_owned()),
        ..Default::default()
    };
    let request = CreateListenerRequest {
        port: Some(port),
        protocol: Some(certificate.map_or("HTTP", |_| "HTTPS").to_owned()),
        certificates: Vec::from_iter(certificate.map(|arn| Certificate {
            certificate_arn: Some(arn.to_owned()),
            is_default: None,
        })),
        default_actions: vec![Action {
            r#type: Some("fixed-response".to_owned()),
            fixed_response_config: Some(not_found),
            ..Action::default()
        }],
        share_port: Some(true),
        ..Default::default()
    };
    let condition = RuleCondition {
        field: Some("host-header".to_owned()),
        values: vec![host.to_owned()],
        ..Default::default()
    };
    let rule = CreateRuleRequest {
        priority: Some(RULE_PRIORITY),
        conditions: vec![condition],
        actions: vec![action],
        ..Default::default()
    };
    Listener {
        request,
        rules: vec![rule],
        outdated: Vec::new(),
    }
}
