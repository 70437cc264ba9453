//! Client for the cluster's built-in registry. Connects to the agent's known servers with the agent's certificate.
//!
//! Large blobs are fetched from another agent when possible (`download`, `neighbours`). `prefetch` pulls the images that
//! deployments are waiting for.

mod download;
mod neighbours;
pub(crate) mod prefetch;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::BoxStream;
use roadstead_client::proto::agent::image_sources_client::ImageSourcesClient;
use roadstead_client::proto::agent::{
    BlobSource, DesiredImages, ListSpareImagesRequest, LocateBlobRequest, OfferBlobRequest,
    ResolveImageRequest, SpareImages,
};
use roadstead_client::{ControlPlane, with_causes};
use tokio::sync::watch;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};
use tracing::debug;

use crate::network::peers;
use neighbours::{Content, Neighbours, Relay};

/// How long a newly started agent waits to learn the registry's addresses.
const FIRST_SET_DEADLINE: Duration = Duration::from_secs(10);
/// Long, because a pull-through cache may have to fetch the image and a scan may have to run.
const RESOLVE_DEADLINE: Duration = Duration::from_mins(30);
/// Idle timeout for a blob source.
const SOURCE_IDLE_TIMEOUT: Duration = Duration::from_secs(40);
/// Short, because the download waits meanwhile.
const OFFER_DEADLINE: Duration = Duration::from_secs(2);
/// Smaller blobs are not worth fetching from another agent.
const MIN_SHARED_BLOB_BYTES: u64 = 1 << 20;

/// The bytes of a blob.
pub(crate) type Chunks = BoxStream<'static, Result<Vec<u8>, Status>>;

#[derive(Debug)]
pub(crate) struct ClusterRegistry {
    control_plane: ControlPlane,
    container_instance_id: String,
    listener: Arc<peers::Listener>,
    /// The latest value received by the session.
    pub(crate) desired: watch::Sender<Option<DesiredImages>>,
    pub(crate) neighbours: Arc<Neighbours>,
}

/// This host's download slot at a blob source. Released on drop.
#[derive(Debug, Default)]
pub(crate) struct DownloadSlot {
    pub(crate) source: BlobSource,
    call: Option<Streaming<BlobSource>>,
}

impl ClusterRegistry {
    pub(crate) fn new(
        control_plane: ControlPlane,
        container_instance_id: String,
        listener: Arc<peers::Listener>,
        data_dir: PathBuf,
    ) -> Self {
        Self {
            control_plane,
            container_instance_id,
            listener,
            desired: watch::Sender::default(),
            neighbours: Arc::new(Neighbours::new(data_dir)),
        }
    }

    /// Returns whether `address` refers to this registry.
    pub(crate) async fn has_address(&self, address: &str) -> bool {
        let mut desired = self.desired.subscribe();
        let known = timeout(FIRST_SET_DEADLINE, desired.wait_for(Option::is_some)).await;
        known
            .iter()
            .flatten()
            .flat_map(|known| &**known)
            .flat_map(|known| &known.registry_addresses)
            .any(|own| own.eq_ignore_ascii_case(address))
    }

    /// Returns whether this registry is a pull-through cache for the registry at `address`.
    pub(crate) fn caches(&self, address: &str) -> bool {
        self.desired
            .borrow()
            .iter()
            .flat_map(|known| &known.cached_registries)
            .any(|cached| cached == address)
    }

    /// Returns the digest of an image's manifest, or `None` if the image must be pulled from another registry.
    pub(crate) async fn resolve(
        &self,
        name: String,
        platform: String,
    ) -> Result<Option<String>, Status> {
        let mut sources = ImageSourcesClient::new(self.server().await?);
        let resolved = within(
            RESOLVE_DEADLINE,
            sources.resolve_image(ResolveImageRequest { name, platform }),
        )
        .await;
        Ok(resolved?.into_inner().digest)
    }

    /// Waits for a free source for a blob. Small blobs are read from any server without waiting.
    pub(crate) async fn locate(
        &self,
        digest: &str,
        size: u64,
        failed: &[String],
    ) -> Result<DownloadSlot, Status> {
        if size < MIN_SHARED_BLOB_BYTES || self.control_plane.credentials().is_none() {
            return Ok(DownloadSlot::default());
        }
        let request = LocateBlobRequest {
            container_instance_id: self.container_instance_id.clone(),
            digest: digest.to_owned(),
            failed: failed.to_vec(),
        };
        // The server applies a timeout based on the size of the blob.
        let mut call = ImageSourcesClient::new(self.server().await?)
            .locate_blob(request)
            .await?
            .into_inner();
        Ok(DownloadSlot {
            source: call.message().await?.unwrap_or_default(),
            call: Some(call),
        })
    }

    /// Offers a blob to other agents while it arrives. `content` reads it once it is stored.
    ///
    /// Call this only after the first chunk has arrived. Two hosts could otherwise wait for each other.
    pub(crate) async fn offer(
        &self,
        slot: &DownloadSlot,
        digest: &str,
        size: u64,
        content: Content,
    ) -> Relay {
        if slot.call.is_none() || !self.listener.open() {
            return Relay::default();
        }
        let relay = self.neighbours.offer(digest, size, content);

        let request = OfferBlobRequest {
            container_instance_id: self.container_instance_id.clone(),
            digest: digest.to_owned(),
            port: peers::PORT.into(),
        };
        let announced = async {
            let mut sources = ImageSourcesClient::new(self.server().await?);
            sources.offer_blob(request).await
        };
        if let Err(status) = within(OFFER_DEADLINE, announced).await {
            debug!(digest, reason = status.message(), "cannot announce a blob");
        }
        relay
    }

    /// Returns the images of the services that could get a task on this host.
    pub(crate) async fn spare_images(&self) -> Result<SpareImages, Status> {
        let request = ListSpareImagesRequest {
            container_instance_id: self.container_instance_id.clone(),
        };
        let mut sources = ImageSourcesClient::new(self.server().await?);
        let response = within(SOURCE_IDLE_TIMEOUT, sources.list_spare_images(request)).await?;
        Ok(response.into_inner())
    }

    async fn server(&self) -> Result<Channel, Status> {
        within(SOURCE_IDLE_TIMEOUT, async {
            Box::pin(self.control_plane.connect())
                .await
                .map_err(|error| Status::unavailable(with_causes(&error)))
        })
        .await
    }
}

/// Returns whether a retry would fail with the same error.
pub(crate) fn is_final(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::NotFound | Code::PermissionDenied | Code::InvalidArgument | Code::FailedPrecondition
    )
}

async fn within<T>(
    deadline: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    timeout(deadline, call).await.map_err(|_| {
        Status::deadline_exceeded(format!(
            "no answer within {}",
            humantime::format_duration(deadline)
        ))
    })?
}
