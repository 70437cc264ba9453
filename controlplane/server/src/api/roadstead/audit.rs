//! Reads the audit log, for `ctl audit`.

use roadstead_proto::console::{ReadAuditRequest, ReadAuditResponse};
use tonic::Status;

use crate::api::{Api, operations};

operations! {
    [grpc(console::audit_rpc)] {
        ReadAudit: read_audit, read(Global(Admin));
    }
}

async fn read_audit(api: &Api, request: ReadAuditRequest) -> Result<ReadAuditResponse, Status> {
    api.services.audit.read(request).await
}
