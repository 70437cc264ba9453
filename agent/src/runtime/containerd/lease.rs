//! Leases, which protect new resources from containerd's garbage collector. If the agent is killed, its leases expire
//! automatically.

use std::collections::HashMap;
use std::time::{Duration, SystemTime};

use containerd_client::services::v1::{CreateRequest, DeleteRequest};
use roadstead_client::with_causes;
use tonic::Code;
use tracing::warn;

use super::client::{Client, ContainerdError, Lease, Tolerate, answer};

const EXPIRY: &str = "containerd.io/gc.expire";
/// Longer than any pull may take.
const LIFETIME: Duration = Duration::from_secs(3 * 3600);

impl Client {
    pub(super) async fn begin_lease(&self) -> Result<Lease, ContainerdError> {
        let id = format!("pull-{:016x}", rand::random::<u64>());
        let expiry = humantime::format_rfc3339_seconds(SystemTime::now() + LIFETIME);
        let request = CreateRequest {
            id: id.clone(),
            labels: HashMap::from([(EXPIRY.to_owned(), expiry.to_string())]),
        };
        let mut leases = self.leases();
        answer(leases.create(self.request(request)).await)?;
        let id = id.parse().map_err(|_| ContainerdError::Refused {
            code: Code::InvalidArgument,
            message: "the lease's id is not a header value".to_owned(),
        })?;
        Ok(Lease { id })
    }

    /// Deletes a lease. If that fails, the lease expires later.
    pub(super) async fn end_lease(&self, lease: Lease) {
        let id = lease.id.to_str().unwrap_or_default().to_owned();
        let request = DeleteRequest { id, sync: false };
        let mut leases = self.leases();
        let ended = leases.delete(self.request(request)).await;
        if let Err(error) = ended.unless(Code::NotFound) {
            warn!(
                error = with_causes(&error),
                "cannot delete a lease; leaving it to expire"
            );
        }
    }
}
