//! Certificate descriptions. They omit private keys, which the control plane sends only to load balancers.

use roadstead_core::state::certificate::Certificate;
use roadstead_core::state::document;
use roadstead_core::state::document::acme::{KEY_ALGORITHM, Order};
use roadstead_core::{ClusterState, Rejection, Timestamp};
use roadstead_proto::acm;

use super::seconds;

pub(crate) fn detail(
    state: &ClusterState,
    certificate: &Certificate,
    now: Timestamp,
) -> Result<acm::CertificateDetail, Rejection> {
    let arns = state.arns();
    let users = state.listeners_with(&certificate.id);
    let order = document::find::<Order>(state, certificate.id.as_str())?;
    let issued = order.as_ref().is_none_or(|order| order.issued);
    let status = match issued {
        false => "PENDING_VALIDATION",
        true if now >= certificate.not_after => "EXPIRED",
        true => "ISSUED",
    };
    let kind = order.as_ref().map_or("IMPORTED", |_| "AMAZON_ISSUED");
    let dns = order.as_ref().and_then(|order| order.dns.as_ref());
    // An authority may reorder the names, and Terraform would then replace the certificate.
    let domains = dns
        .and(order.as_ref())
        .map_or(&certificate.domains, |order| &order.domains);
    Ok(acm::CertificateDetail {
        certificate_arn: Some(arns.certificate(&certificate.id)),
        domain_name: domains.first().cloned(),
        subject_alternative_names: domains.clone(),
        domain_validation_options: dns
            .iter()
            .flat_map(|_| domains)
            .map(|domain| validation(domain, issued))
            .collect(),
        key_algorithm: dns.map(|dns| {
            dns.key_algorithm
                .as_deref()
                .unwrap_or(KEY_ALGORITHM)
                .to_owned()
        }),
        options: dns.map(|_| acm::CertificateOptions {
            certificate_transparency_logging_preference: Some("ENABLED".to_owned()),
        }),
        issued_at: dns
            .filter(|_| issued)
            .map(|_| seconds(certificate.imported_at)),
        subject: issued.then(|| certificate.subject.clone()),
        issuer: issued.then(|| certificate.issuer.clone()),
        imported_at: issued.then(|| seconds(certificate.imported_at)),
        status: Some(status.to_owned()),
        not_before: issued.then(|| seconds(certificate.not_before)),
        not_after: issued.then(|| seconds(certificate.not_after)),
        in_use_by: users.map(|listener| arns.listener(&listener.id)).collect(),
        r#type: Some(kind.to_owned()),
        failure_reason: None,
        order: order.map(|order| acm::Order {
            next_attempt_at: Some(seconds(order.due)),
            failures: Some(order.failures),
            failure: order.failure,
        }),
    })
}

/// Projects create this record, but ACME uses a TXT record that Roadstead publishes itself. As in ACM, a wildcard shares the record of
/// its parent name.
fn validation(domain: &str, issued: bool) -> acm::DomainValidation {
    let base = domain.trim_start_matches("*.");
    let label = roadstead_core::arn::name_id(base);
    acm::DomainValidation {
        domain_name: Some(domain.to_owned()),
        validation_method: Some("DNS".to_owned()),
        validation_status: Some(
            if issued {
                "SUCCESS"
            } else {
                "PENDING_VALIDATION"
            }
            .to_owned(),
        ),
        resource_record: Some(acm::ValidationRecord {
            name: Some(format!("_{label}.{base}.")),
            r#type: Some("CNAME".to_owned()),
            value: Some(format!("_{label}.acm-validations.invalid.")),
        }),
    }
}

/// Describes a certificate in a list.
pub(crate) fn summary(
    state: &ClusterState,
    certificate: &Certificate,
    now: Timestamp,
) -> Result<acm::CertificateSummary, Rejection> {
    let detail = detail(state, certificate, now)?;
    Ok(acm::CertificateSummary {
        certificate_arn: detail.certificate_arn,
        domain_name: detail.domain_name,
        subject_alternative_name_summaries: detail.subject_alternative_names,
        status: detail.status,
        r#type: detail.r#type,
        in_use: Some(!detail.in_use_by.is_empty()),
        not_before: detail.not_before,
        not_after: detail.not_after,
        imported_at: detail.imported_at,
        order: detail.order,
    })
}
