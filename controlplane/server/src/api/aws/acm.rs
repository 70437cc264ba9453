//! AWS Certificate Manager operations and their handlers.

pub(in crate::api) mod certificate;
mod order;

use crate::api::operations;

operations! {
    [aws(Acm), grpc(acm::acm_rpc)] {
        ImportCertificate: certificate::import, write(Global(Operator)).on(&[on::certificate]);
        DescribeCertificate: certificate::describe, read(InAnyCluster(Viewer)).on(&[on::certificate]);
        ListCertificates: certificate::list, read(InAnyCluster(Viewer));
        DeleteCertificate: certificate::delete, write(Owner(Operator)).on(&[on::certificate]);
        RequestCertificate: order::request, write(Owner(Operator)).owned_by(on::owner::request_tag);
        RenewCertificate: order::renew, write(Owner(Operator)).on(&[on::certificate]);
    }
    [grpc(acm::acme_rpc)] {
        RegisterAccount: order::register, write(Global(Admin)).direct(OtherEffects);
        DescribeAccount: order::account, read(InAnyCluster(Viewer));
    }
}
