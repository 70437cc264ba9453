//! Text output for certificates.

use roadstead_base::output::grid::{fields, grid, joined, text, time};
use roadstead_client::proto::acm::{CertificateDetail, CertificateSummary};

/// Returns one row for each certificate.
pub(crate) fn list(certificates: &[CertificateSummary]) -> String {
    let rows = certificates.iter().map(|certificate| {
        let in_use = if certificate.in_use == Some(true) {
            "yes"
        } else {
            "no"
        };
        let fails = certificate
            .order
            .as_ref()
            .is_some_and(|order| order.failure.is_some());
        let warning = if fails { " (order fails)" } else { "" };
        [
            text(certificate.domain_name.as_ref()),
            joined(&certificate.subject_alternative_name_summaries),
            text(certificate.status.as_ref()) + warning,
            time(certificate.not_after),
            in_use.to_owned(),
            text(certificate.certificate_arn.as_ref()),
        ]
    });
    grid(
        ["DOMAIN", "NAMES", "STATUS", "VALID UNTIL", "IN USE", "ARN"],
        rows,
    )
}

/// Renders a certificate's details.
pub(crate) fn detail(certificate: Option<&CertificateDetail>) -> String {
    let Some(one) = certificate else {
        return String::new();
    };
    let order = one.order.iter().flat_map(|order| {
        [
            ("Next order", time(order.next_attempt_at)),
            ("Last failure", text(order.failure.as_ref())),
        ]
    });
    let own = [
        ("ARN", text(one.certificate_arn.as_ref())),
        ("Names", joined(&one.subject_alternative_names)),
        ("Status", text(one.status.as_ref())),
        ("Subject", text(one.subject.as_ref())),
        ("Issuer", text(one.issuer.as_ref())),
        ("Valid from", time(one.not_before)),
        ("Valid until", time(one.not_after)),
        ("Imported", time(one.imported_at)),
        ("In use by", joined(&one.in_use_by)),
    ];
    fields(own.into_iter().chain(order))
}
