//! Text output for certificates.

use roadstead_base::output::grid::{Columns, fields, joined, text, time, yes_no};
use roadstead_client::proto::acm::{CertificateDetail, CertificateSummary};

/// Returns one row for each certificate.
pub(crate) fn list(certificates: &[CertificateSummary]) -> String {
    Columns::new(certificates)
        .column("DOMAIN", |summary| text(summary.domain_name.as_ref()))
        .column("NAMES", |summary| {
            joined(&summary.subject_alternative_name_summaries)
        })
        .column("STATUS", |summary| {
            let fails = summary.order.iter().any(|order| order.failure.is_some());
            text(summary.status.as_ref()) + if fails { " (order fails)" } else { "" }
        })
        .column("VALID UNTIL", |summary| time(summary.not_after))
        .column("IN USE", |summary| yes_no(summary.in_use()))
        .column("ARN", |summary| text(summary.certificate_arn.as_ref()))
        .render()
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
