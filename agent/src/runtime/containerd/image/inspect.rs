//! Reads an image's configuration, size and digest without fetching its layers.

use oci_spec::image::{Descriptor, ImageConfiguration, ImageManifest};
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
        let (_, bytes) = self.describe(name).await?;
        serde_json::from_slice(&bytes).map_err(|cause| ImageError::Document {
            document: format!("the configuration of {name}"),
            cause,
        })
    }

    /// Returns the total size of an image's layers, or `None` if this host needs no download to run it.
    pub(crate) async fn download_size(&self, name: &str) -> Result<Option<u64>, ImageError> {
        let name: ImageName = name.parse()?;
        let tagged = self.local(&name.clone().by_tag()).await?;
        if tagged.is_some_and(|image| image.imported) || self.local(&name).await?.is_some() {
            return Ok(None);
        }
        let (manifest, _) = self.describe(&name).await?;
        let sizes = manifest.layers().iter().map(Descriptor::size);
        Ok(Some(sizes.fold(0, u64::saturating_add)))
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

    /// Fetches an image's manifest and configuration.
    async fn describe(
        &self,
        name: &ImageName,
    ) -> Result<(Box<ImageManifest>, Vec<u8>), ImageError> {
        let in_cluster = match &self.cluster {
            Some(own) if name.has_registry() && own.has_address(name.registry()).await => {
                cluster::describe(own, name).await?
            }
            // As in a pull, the upstream registry is the fallback for a cache.
            Some(cache) if cache.caches(name.registry()) => {
                cluster::describe(cache, name).await.unwrap_or_default()
            }
            Some(_) | None => None,
        };
        if let Some(documents) = in_cluster {
            return Ok(documents);
        }

        let registry = Registry::for_image(name, None, &self.registries).await?;
        let manifest = self.resolve(name, &registry).await?.manifest;
        let config = self.fetch_config(name, &registry, &manifest).await?;
        Ok((manifest, config))
    }
}
