//! Fetches an image of the cluster's own registry into containerd.

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::{FutureExt as _, TryStreamExt as _};
use oci_spec::image::{Arch, Descriptor};
use roadstead_client::proto::agent::BlobSource;
use roadstead_client::with_causes;
use tracing::{debug, warn};

use super::super::client::Lease;
use super::super::content::MAX_DOCUMENT_SIZE;
use super::fetch::Documents;
use super::manifest::{self, Document};
use super::{ImageError, ImageName, Images, Ready};
use crate::runtime::cluster_registry::ClusterRegistry;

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
        let Document::Manifest(manifest) = Document::parse(&digest, &bytes)? else {
            return Err(ImageError::Platform(digest));
        };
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
            let turn = cluster.locate(digest, layer.size(), &failed).await?;
            let written = async {
                // Another pull may have fetched this layer during the wait.
                if self.client.has_blob(digest).await? {
                    return Ok(());
                }
                let chunks = cluster.read(&turn.source, digest, layer.size()).await?;
                self.client
                    .write_blob(lease, layer, HashMap::new(), chunks.err_into())
                    .await
            };
            match (Box::pin(written).await, &turn.source.neighbour) {
                (Ok(()), neighbour) => {
                    debug!(digest, neighbour, "fetched a layer");
                    let client = self.client.clone();
                    cluster
                        .offer(
                            turn,
                            digest,
                            Box::new(move |digest| client.read_blob(digest)),
                        )
                        .await;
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
}

pub(super) async fn resolve(
    cluster: &ClusterRegistry,
    name: &ImageName,
) -> Result<Option<String>, ImageError> {
    Ok(cluster
        .resolve(name.to_string(), format!("linux/{}", Arch::default()))
        .await?)
}

/// Returns an image's configuration, or `None` if the cluster does not serve the image.
pub(super) async fn config(
    cluster: &ClusterRegistry,
    name: &ImageName,
) -> Result<Option<Vec<u8>>, ImageError> {
    let Some(digest) = resolve(cluster, name).await? else {
        return Ok(None);
    };
    match Document::parse(&digest, &document(cluster, &digest).await?)? {
        Document::Manifest(manifest) => document(cluster, manifest.config().digest().as_ref())
            .await
            .map(Some),
        Document::Index(_) => Err(ImageError::Platform(digest)),
    }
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
