//! AWS Certificate Manager over gRPC: each operation and the handler that carries it out.

pub(in crate::api) mod certificate;
mod order;

use crate::api::operations;

operations! {
    [aws(Acm), grpc(acm::acm_rpc)] {
        ImportCertificate: certificate::import, write(Global(Operator)).on(&[on::certificate]);
        DescribeCertificate: certificate::describe, read(InAnyCluster(Viewer)).on(&[on::certificate]);
        ListCertificates: certificate::list, read(InAnyCluster(Viewer));
        DeleteCertificate: certificate::delete, write(Global(Operator)).on(&[on::certificate]);
        RequestCertificate: order::request, write(Global(Operator)).transaction();
        RenewCertificate: order::renew, write(Global(Operator)).on(&[on::certificate]);
    }
    [grpc(acm::acme_rpc)] {
        RegisterAccount: order::register, write(Global(Admin));
        DescribeAccount: order::account, read(Global(Viewer));
    }
}
