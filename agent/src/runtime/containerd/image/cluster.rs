//! Fetches an image of the cluster's own registry into containerd.

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use oci_spec::image::{Arch, Descriptor, ImageManifest};
use roadstead_client::proto::agent::BlobSource;
use roadstead_client::with_causes;
use tracing::{debug, warn};

use super::super::client::Lease;
use super::super::content::MAX_DOCUMENT_SIZE;
use super::fetch::Documents;
use super::manifest::{self, Document};
use super::{ImageError, ImageName, Images, Ready};
use crate::runtime::cluster_registry::{ClusterRegistry, DownloadSlot};

impl Images {
    /// Fetches an image from the cluster. Returns `None` if it must be pulled from its origin registry.
    pub(super) async fn fetch_in_cluster(
        &self,
        cluster: &ClusterRegistry,
        name: &ImageName,
    ) -> Result<Option<Arc<Ready>>, ImageError> {
        let Some(digest) = resolve(cluster, name).await? else {
            return Ok(None);
        };
        if let Some(ready) = self.pinned(name, &digest).await? {
            return Ok(Some(ready));
        }
        let bytes = document(cluster, &digest).await?;
        let manifest = Document::parse_manifest(&digest, &bytes)?;
        let config = document(cluster, manifest.config().digest().as_ref()).await?;
        let lease = self.client.begin_lease().await?;
        let documents = Documents {
            manifest: &manifest,
            bytes: &bytes,
            config: &config,
        };
        let downloads = Vec::from_iter(
            manifest
                .layers()
                .iter()
                .map(|layer| self.fetch_layer(cluster, layer, &lease).boxed()),
        );
        let stored = self.store(name, documents, false, &lease, downloads).await;
        self.end_pull(lease, stored.as_ref().err()).await;
        stored.map(Some)
    }

    async fn fetch_layer(
        &self,
        cluster: &ClusterRegistry,
        layer: &Descriptor,
        lease: &Lease,
    ) -> Result<(), ImageError> {
        let (digest, mut failed) = (layer.digest().as_ref(), Vec::new());
        // After a few peers have failed, the servers offer themselves as the source.
        loop {
            let slot = cluster.locate(digest, layer.size(), &failed).await?;
            let written = Box::pin(self.download_layer(cluster, &slot, layer, lease)).await;
            match (written, &slot.source.neighbour) {
                (Ok(()), neighbour) => {
                    debug!(digest, neighbour, "fetched a layer");
                    return Ok(());
                }
                (Err(error), Some(neighbour)) if !error.is_absence() => {
                    warn!(
                        digest,
                        neighbour,
                        error = with_causes(&error),
                        "cannot fetch a layer from a neighbour"
                    );
                    failed.push(neighbour.clone());
                }
                (Err(error), _) => return Err(error),
            }
        }
    }

    /// Stores a layer, and passes it on to neighbours meanwhile.
    async fn download_layer(
        &self,
        cluster: &ClusterRegistry,
        slot: &DownloadSlot,
        layer: &Descriptor,
        lease: &Lease,
    ) -> Result<(), ImageError> {
        let (digest, size) = (layer.digest().as_ref(), layer.size());
        // Another pull may have fetched this layer during the wait for the slot.
        if self.client.has_blob(digest).await? {
            return Ok(());
        }
        let mut chunks = cluster.read(&slot.source, digest, size).await?;
        let first = chunks.try_next().await?;

        let client = self.client.clone();
        let content = Box::new(move |digest| client.read_blob(digest));
        // The relay outlives the commit, so that the layer is readable at every moment.
        let mut relay = cluster.offer(slot, digest, size, content).await;
        let chunks = relay.tee(stream::iter(first.map(Ok)).chain(chunks).boxed());
        self.client
            .write_blob(lease, layer, HashMap::new(), chunks.err_into())
            .await
    }
}

pub(super) async fn resolve(
    cluster: &ClusterRegistry,
    name: &ImageName,
) -> Result<Option<String>, ImageError> {
    Ok(cluster
        .resolve(name.to_string(), format!("linux/{}", Arch::default()))
        .await?)
}

/// Returns an image's manifest and configuration, or `None` if the cluster does not serve the image.
pub(super) async fn describe(
    cluster: &ClusterRegistry,
    name: &ImageName,
) -> Result<Option<(Box<ImageManifest>, Vec<u8>)>, ImageError> {
    let Some(digest) = resolve(cluster, name).await? else {
        return Ok(None);
    };
    let bytes = document(cluster, &digest).await?;
    let manifest = Box::new(Document::parse_manifest(&digest, &bytes)?);
    let config = document(cluster, manifest.config().digest().as_ref()).await?;
    Ok(Some((manifest, config)))
}

async fn document(cluster: &ClusterRegistry, digest: &str) -> Result<Vec<u8>, ImageError> {
    if !digest.starts_with("sha256:") {
        return Err(tonic::Status::failed_precondition(format!(
            "tasks can only run images with sha256 digests, not {digest}"
        ))
        .into());
    }
    let bytes = cluster
        .read(&BlobSource::default(), digest, MAX_DOCUMENT_SIZE as u64)
        .await?
        .try_concat()
        .await?;
    if manifest::digest(&bytes) != digest {
        return Err(tonic::Status::data_loss(format!("blob {digest} arrived damaged")).into());
    }
    Ok(bytes)
}
