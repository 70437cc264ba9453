//! Certificates, without their keys: those never leave the control plane but for load balancers.

use roadstead_core::document;
use roadstead_core::document::acme::Order;
use roadstead_core::state::certificate::Certificate;
use roadstead_core::{ClusterState, Rejection, Timestamp};
use roadstead_proto::acm;

use super::seconds;

/// Describes a certificate.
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
    Ok(acm::CertificateDetail {
        certificate_arn: Some(arns.certificate(&certificate.id)),
        domain_name: certificate.domains.first().cloned(),
        subject_alternative_names: certificate.domains.clone(),
        subject: issued.then(|| certificate.subject.clone()),
        issuer: issued.then(|| certificate.issuer.clone()),
        imported_at: issued.then(|| seconds(certificate.imported_at)),
        status: Some(status.to_owned()),
        not_before: issued.then(|| seconds(certificate.not_before)),
        not_after: issued.then(|| seconds(certificate.not_after)),
        in_use_by: users.map(|one| arns.listener(&one.id)).collect(),
        r#type: Some(kind.to_owned()),
        order: order.map(|order| acm::Order {
            next_attempt_at: Some(seconds(order.due)),
            failures: Some(order.failures),
            failure: order.failure,
        }),
    })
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
