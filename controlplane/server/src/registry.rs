//! The server side of the image registry. The rules are in `roadstead_core::registry`, and the protocols in
//! `front::oci` and `api::aws::ecr`.
//!
//! ```text
//! push    uploads ──► blobs ──► peers, or a bucket      images: the manifest, last
//! pull    agents ──► cache ──► checks (signature, scanner) ──► sources ──► blobs
//! ```
//!
//! `upkeep` runs the re-replication and garbage collection loops.

mod address;
mod agents;
mod blobs;
mod cache;
mod checks;
pub(crate) mod images;
pub(crate) mod lifecycle;
pub(crate) mod manifest;
mod peers;
mod referrers;
mod scanner;
mod secrets;
pub(crate) mod signature;
mod sources;
mod upkeep;
mod uploads;

use std::error::Error;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use http::StatusCode;
use roadstead_client::with_causes;
use roadstead_core::state::registry::{RegistryChange, RegistrySettings};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_store::blobs::Disk;
use roadstead_wire::Fault;
use tokio_util::sync::CancellationToken;

use crate::error::ApiError;
use crate::raft::Node;
use crate::sealing::Sealing;
use crate::store::MAX_UPDATE_ATTEMPTS;
use crate::{Config, clock};
pub(crate) use agents::{AgentRegistryService, desired_images};
pub(crate) use images::size;
pub(crate) use peers::PeerRegistryService;
pub(crate) use referrers::Referrers;
pub(crate) use uploads::Upload;

/// The bound address of this server's AWS API listener.
pub(crate) type Address = Arc<OnceLock<SocketAddr>>;

/// One server's part of the registry.
#[derive(Debug)]
pub(crate) struct Registry {
    node: Arc<Node>,
    sealing: Arc<Sealing>,
    config: Arc<Config>,
    /// The address that clients connect to.
    pub(crate) listening: Address,
    disk: Disk,
    bucket: secrets::OpenBucket,
    peers: peers::Peers,
    imports: cache::Imports,
    sources: sources::Sources,
    troubles: upkeep::LoopErrors,
    stop: CancellationToken,
}

impl Registry {
    pub(crate) fn new(
        node: &Arc<Node>,
        sealing: &Arc<Sealing>,
        config: &Arc<Config>,
        stop: CancellationToken,
    ) -> Self {
        // Needed for buckets and upstream registries.
        roadstead_client::crypto::install();
        Self {
            node: Arc::clone(node),
            sealing: Arc::clone(sealing),
            config: Arc::clone(config),
            listening: Address::default(),
            disk: Disk::new(&config.data_dir.join("registry")),
            bucket: secrets::OpenBucket::default(),
            peers: peers::Peers::default(),
            imports: cache::Imports::default(),
            sources: sources::Sources::default(),
            troubles: upkeep::LoopErrors::default(),
            stop,
        }
    }

    /// Writes a change, and returns a state that holds it.
    pub(crate) async fn change(
        &self,
        change: RegistryChange,
    ) -> Result<Arc<ClusterState>, ApiError> {
        Box::pin(self.node.write(command(change))).await??;
        Ok(self.node.newest())
    }

    /// Updates the settings, retrying after a concurrent change.
    pub(crate) async fn configure(
        &self,
        change: impl Fn(&mut RegistrySettings) -> Result<(), ApiError>,
    ) -> Result<Arc<ClusterState>, ApiError> {
        for _ in 0..MAX_UPDATE_ATTEMPTS {
            let before = Arc::clone(&self.node.read().await?.registry.settings);
            let mut after = Arc::clone(&before);
            change(Arc::make_mut(&mut after))?;
            match self
                .change(RegistryChange::Configure { before, after })
                .await
            {
                Err(ApiError::Rejected(Rejection {
                    exception: Exception::Stale,
                    ..
                })) => {}
                written => return written,
            }
        }
        Err(unavailable(
            "the registry settings keep being changed by other requests; try again",
        ))
    }

    /// Returns a retryable error that names this server, the operation and the cause.
    fn cannot(&self, what: &str, cause: &(dyn Error + 'static)) -> ApiError {
        unavailable(format!(
            "server {} cannot {what}: {}",
            self.node.id(),
            with_causes(cause)
        ))
    }
}

fn command(change: RegistryChange) -> Command {
    Command::ChangeRegistry {
        change,
        at: clock::now(),
    }
}

/// Returns an error that clients retry.
fn unavailable(message: impl Into<String>) -> ApiError {
    Fault::new("ServiceUnavailable", message)
        .with_status(StatusCode::SERVICE_UNAVAILABLE)
        .into()
}

/// Runs slow work on another thread to avoid blocking raft.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    roadstead_client::spawn_blocking(work)
        .await
        .map_err(|error| unavailable(error.to_string()))
}
