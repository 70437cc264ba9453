//! Stops a clone of a server's machine before it starts any job. See docs/design/0042-copies-of-a-server.md.

use std::time::Duration;

use roadstead_client::{Credentials, durable};
use roadstead_proto::raft::ProgressRequest;
use roadstead_proto::raft::raft_client::RaftClient;
use tokio::time::timeout;

use super::ServerError;
use crate::{Config, raft};

/// Keeps the clone stopped while the original restarts.
const MARKER: &str = "is-a-clone";
/// Delays each start where packets to the server's own address are dropped, as behind some NATs.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Fails if this member responds at its address, or did at an earlier start. Call it before the server listens.
pub(super) async fn check(config: &Config) -> Result<(), ServerError> {
    let credentials = Credentials::load(&Credentials::directory(&config.data_dir))?;
    let Some((remote, credentials)) = config.remote.as_ref().zip(credentials) else {
        return Ok(());
    };

    let marker = config.data_dir.join(MARKER);
    if !marker.exists() {
        let call = async {
            let channel = remote.endpoint.connect(Some(&credentials)).await.ok()?;
            let request = raft::request_for(config.id, ProgressRequest {});
            RaftClient::new(channel).progress(request).await.ok()
        };
        if !matches!(timeout(TIMEOUT, call).await, Ok(Some(_))) {
            return Ok(());
        }

        durable::replace(&marker, b"").map_err(|cause| ServerError::DataDirectory {
            path: config.data_dir.clone(),
            cause,
        })?;
    }

    Err(ServerError::Clone {
        id: config.id,
        endpoint: remote.endpoint.clone(),
        marker,
    })
}
