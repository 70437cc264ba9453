//! AWS Certificate Manager over gRPC: each operation and the handler that carries it out.

pub(super) mod certificate;
mod order;

use roadstead_proto::acm as wire;

use crate::api::operations;

operations! {
    /// Serves the operations of AWS Certificate Manager.
    Acm as acm_server::Acm {
        import_certificate: ImportCertificateRequest => ImportCertificateResponse, certificate::import,
        describe_certificate: DescribeCertificateRequest => DescribeCertificateResponse, certificate::describe,
        list_certificates: ListCertificatesRequest => ListCertificatesResponse, certificate::list,
        delete_certificate: DeleteCertificateRequest => DeleteCertificateResponse, certificate::delete,
        request_certificate: RequestCertificateRequest => RequestCertificateResponse, order::request,
        renew_certificate: RenewCertificateRequest => RenewCertificateResponse, order::renew,
    }
}

operations! {
    /// Serves the account with the authority from which certificates are ordered.
    Acme as acme_server::Acme {
        register_account: RegisterAccountRequest => Account, order::register,
        describe_account: DescribeAccountRequest => Account, order::account,
    }
}
