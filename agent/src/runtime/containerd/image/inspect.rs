//! Reads an image's configuration and digest without fetching its layers.

use oci_spec::image::ImageConfiguration;
use roadstead_client::proto::stream::TagStatus;
use roadstead_client::with_causes;

use super::registry::Registry;
use super::{ImageError, ImageName, Images, cluster, manifest};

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

    /// Returns the digest that a pull would get now. An unchanged tag costs only a HEAD request, which registries do not limit.
    pub(in super::super) async fn resolve_tag(
        &self,
        name: &ImageName,
    ) -> Result<TagStatus, ImageError> {
        let found = |digest| TagStatus {
            digest,
            ..TagStatus::default()
        };
        if let Some(local) = self
            .local(name)
            .await?
            .filter(|local| local.imported && !name.has_registry())
        {
            return Ok(found(local.digest));
        }
        let in_cluster = match &self.cluster {
            Some(own) if name.has_registry() && own.has_address(name.registry()).await => {
                cluster::resolve(own, name).await?
            }
            Some(cache) if cache.caches(name.registry()) => {
                cluster::resolve(cache, name).await.unwrap_or_default()
            }
            Some(_) | None => None,
        };
        if let Some(digest) = in_cluster {
            return Ok(found(digest));
        }

        let registry = Registry::for_image(name, None, &self.registries).await?;
        match self.resolve(name, &registry).await {
            Ok(resolved) => Ok(found(manifest::digest(&resolved.bytes))),
            Err(error) => Ok(TagStatus {
                digest: String::new(),
                error: with_causes(&error),
                has_moved: match name.reference().tag() {
                    Some(tag) => registry.digest(tag).await?.is_some(),
                    None => false,
                },
            }),
        }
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
