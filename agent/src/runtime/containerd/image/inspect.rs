//! Reads an image's configuration without fetching its layers.

use oci_spec::image::ImageConfiguration;

use super::registry::Registry;
use super::{ImageError, ImageName, Images, cluster};

impl Images {
    /// Prefers a cached image, because public registries limit the rate of requests.
    pub(in super::super) async fn inspect(
        &self,
        name: &ImageName,
    ) -> Result<ImageConfiguration, ImageError> {
        if let Some(local) = self.local(name).await? {
            return Ok(self.ready(&local.digest).await?.config.clone());
        }
        let bytes = if let Some(bytes) = self.config_in_cluster(name).await? {
            bytes
        } else {
            let registry = Registry::for_image(name, None, &self.registries).await?;
            let resolved = self.resolve(name, &registry).await?;
            self.fetch_config(name, &registry, &resolved.manifest)
                .await?
        };
        serde_json::from_slice(&bytes).map_err(|cause| ImageError::Document {
            document: format!("the configuration of {name}"),
            cause,
        })
    }

    async fn config_in_cluster(&self, name: &ImageName) -> Result<Option<Vec<u8>>, ImageError> {
        match &self.cluster {
            Some(own) if name.has_registry() && own.has_address(name.registry()).await => {
                cluster::config(own, name).await
            }
            // As in a pull, the upstream registry is the fallback for a cache.
            Some(cache) if cache.caches(name.registry()) => {
                Ok(cluster::config(cache, name).await.unwrap_or_default())
            }
            Some(_) | None => Ok(None),
        }
    }
}
