//! Fetches images from their registries into containerd, and looks up stored images.

use std::collections::HashMap;
use std::sync::Arc;

use containerd_client::services::v1::{
    CreateImageRequest, GetImageRequest, Image, ListImagesRequest, UpdateImageRequest,
};
use futures_util::stream::{self, Stream, TryStreamExt};
use oci_spec::image::{Descriptor, ImageConfiguration, ImageManifest};
use prost_types::FieldMask;
use roadstead_client::registry::verify;
use roadstead_client::with_causes;
use tonic::Code;
use tracing::warn;

use super::super::client::{ContainerdError, Lease, answer};
use super::super::content::MAX_DOCUMENT_SIZE;
use super::layers::Step;
use super::manifest::{
    Document, chain_ids, config_labels, for_this_machine, manifest_labels, pointer, to_containerd,
};
use super::registry::{Registry, failure};
use super::{ImageError, ImageName, Images, Ready};
use crate::runtime::secrets::Login;

/// Labels images imported from an archive, which are never pulled.
pub(super) const IMPORTED: &str = "roadstead/imported";

/// Some tools wrap an index in another one.
const MAX_NESTED_INDEXES: usize = 4;

/// An image in containerd's store.
pub(super) struct Local {
    /// The digest of the manifest for this platform.
    pub(super) digest: String,
    pub(super) imported: bool,
}

/// An image's manifest and configuration.
#[derive(Debug, Clone, Copy)]
pub(super) struct Documents<'a> {
    pub(super) manifest: &'a ImageManifest,
    /// The raw manifest, from which its digest is computed.
    pub(super) bytes: &'a [u8],
    pub(super) config: &'a [u8],
}

/// An image's manifest for this platform.
pub(super) struct ResolvedManifest {
    pub(super) manifest: Box<ImageManifest>,
    pub(super) bytes: Vec<u8>,
    index_bytes: Option<Vec<u8>>,
}

impl Images {
    /// Looks up a stored image by its fully qualified name.
    pub(super) async fn local(&self, name: &ImageName) -> Result<Option<Local>, ImageError> {
        let request = GetImageRequest {
            name: name.to_string(),
        };
        let mut images = self.client.images();
        let image = match answer(images.get(self.client.request(request)).await) {
            Ok(found) => found.image.unwrap_or_default(),
            Err(error) if error.is(Code::NotFound) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        Ok(Some(Local {
            digest: image.target.unwrap_or_default().digest,
            imported: image.labels.contains_key(IMPORTED),
        }))
    }

    /// Returns the records of all images.
    pub(super) async fn stored(&self) -> Result<Vec<Image>, ContainerdError> {
        let list = ListImagesRequest::default();
        let mut images = self.client.images();
        Ok(answer(images.list(self.client.request(list)).await)?.images)
    }

    /// Returns the stored image with this digest, under any name. A digest is immutable, so no registry is contacted.
    pub(super) async fn pinned(
        &self,
        name: &ImageName,
        digest: &str,
    ) -> Result<Option<Arc<Ready>>, ImageError> {
        if !self.client.has_blob(digest).await? {
            return Ok(None);
        }
        let bytes = self.client.read_document(digest).await?;
        let Document::Manifest(manifest) = Document::parse(digest, &bytes)? else {
            // An index does not show which of its images are stored locally.
            return Ok(None);
        };
        match self.unpacked(digest).await {
            Ok(ready) => {
                // Add this name too, or the image would be garbage-collected when its tag moves.
                let target = pointer(&manifest, &bytes);
                let imported = is_imported(&self.stored().await?, digest);
                self.name(name, &target, imported).await?;
                Ok(Some(ready))
            }
            Err(error) if error.is_absence() => Err(error),
            // The local copy is incomplete.
            Err(_) => Ok(None),
        }
    }

    pub(super) async fn resolve(
        &self,
        name: &ImageName,
        registry: &Registry,
    ) -> Result<ResolvedManifest, ImageError> {
        let image = name.reference();
        let reference = image
            .digest()
            .or(image.tag())
            .expect("a name has a digest or a tag");
        let (mut bytes, mut digest) = self.fetch_manifest(registry, reference).await?;
        let mut index_bytes = None;
        for _ in 0..=MAX_NESTED_INDEXES {
            let index = match Document::parse(&digest, &bytes)? {
                Document::Manifest(manifest) => {
                    return Ok(ResolvedManifest {
                        manifest,
                        bytes,
                        index_bytes,
                    });
                }
                Document::Index(index) => index,
            };
            let chosen = for_this_machine(&index)?.digest();
            index_bytes.get_or_insert(bytes);
            (bytes, digest) = self.fetch_manifest(registry, chosen.as_ref()).await?;
        }
        Err(ImageError::Platform(digest))
    }

    /// Resolves an image in its registry and fetches the missing blobs.
    pub(super) async fn fetch(
        &self,
        name: &ImageName,
        login: Option<&Login>,
    ) -> Result<Arc<Ready>, ImageError> {
        let registry = Registry::for_image(name, login, &self.registries).await?;
        let ResolvedManifest {
            manifest,
            bytes,
            index_bytes,
        } = self.resolve(name, &registry).await?;
        let lease = self.client.begin_lease().await?;
        let fetched = self
            .fetch_parts(name, &registry, &manifest, &bytes, &lease)
            .await;
        if let (Ok(_), Some(index)) = (&fetched, index_bytes)
            && let Err(error) = self.store_index(name, index, &lease).await
        {
            warn!(image = %name, error = with_causes(&error), "cannot store the image index");
        }
        self.end_pull(lease, fetched.as_ref().err()).await;
        fetched
    }

    pub(super) async fn fetch_config(
        &self,
        name: &ImageName,
        registry: &Registry,
        manifest: &ImageManifest,
    ) -> Result<Vec<u8>, ImageError> {
        let digest = manifest.config().digest().as_ref();
        if self.client.has_blob(digest).await? {
            return self.client.read_document(digest).await;
        }
        let bytes = document(digest, registry.blob(manifest.config()).await?).await?;
        verify(&bytes, digest).map_err(|cause| failure(name, cause))?;
        Ok(bytes)
    }

    async fn fetch_parts(
        &self,
        name: &ImageName,
        registry: &Registry,
        manifest: &ImageManifest,
        bytes: &[u8],
        lease: &Lease,
    ) -> Result<Arc<Ready>, ImageError> {
        let config = self.fetch_config(name, registry, manifest).await?;
        let mut downloads = Vec::<Step<'_>>::new();
        for layer in manifest.layers() {
            downloads.push(Box::pin(async move {
                let chunks = registry.blob(layer).await?;
                self.client
                    .write_blob(lease, layer, HashMap::new(), chunks)
                    .await
            }));
        }
        let documents = Documents {
            manifest,
            bytes,
            config: &config,
        };
        self.store(name, documents, false, lease, downloads).await
    }

    /// Downloads and unpacks the missing layers of an image, and gives it its name.
    pub(super) async fn store(
        &self,
        name: &ImageName,
        documents: Documents<'_>,
        imported: bool,
        lease: &Lease,
        downloads: Vec<Step<'_>>,
    ) -> Result<Arc<Ready>, ImageError> {
        let Documents {
            manifest,
            bytes,
            config,
        } = documents;
        let target = pointer(manifest, bytes);
        let ready = ready(target.digest().as_ref(), manifest, config)?;
        self.unpack(manifest, &ready, lease, downloads).await?;
        let once = |bytes: &[u8]| stream::iter([Ok(bytes.to_vec())]);
        let labels = config_labels(&ready.chain_id);
        self.client
            .write_blob(lease, manifest.config(), labels, once(config))
            .await?;
        self.client
            .write_blob(lease, &target, manifest_labels(manifest), once(bytes))
            .await?;
        self.name(name, &target, imported).await?;
        Ok(Arc::new(ready))
    }

    /// Returns a stored image by its manifest digest, unpacking it if necessary.
    pub(super) async fn unpacked(&self, digest: &str) -> Result<Arc<Ready>, ImageError> {
        let ready = self.ready(digest).await?;
        if !ready.chain_id.is_empty() && !self.client.has_snapshot(&ready.chain_id).await? {
            let lease = self.client.begin_lease().await?;
            let unpacked = match self.manifest(digest).await {
                Ok(manifest) => self.unpack(&manifest, &ready, &lease, Vec::new()).await,
                Err(error) => Err(error),
            };
            self.client.end_lease(lease).await;
            unpacked?;
        }
        Ok(ready)
    }

    /// Reads an image from the content store.
    pub(super) async fn read(&self, digest: &str) -> Result<Ready, ImageError> {
        let manifest = self.manifest(digest).await?;
        let config = manifest.config().digest();
        let config = self.client.read_document(config.as_ref()).await?;
        ready(digest, &manifest, &config)
    }

    pub(super) async fn manifest(&self, digest: &str) -> Result<ImageManifest, ImageError> {
        let bytes = self.client.read_document(digest).await?;
        Document::parse_manifest(digest, &bytes)
    }

    async fn name(
        &self,
        name: &ImageName,
        target: &Descriptor,
        imported: bool,
    ) -> Result<(), ContainerdError> {
        let label = imported.then(|| (IMPORTED.to_owned(), "true".to_owned()));
        let image = Image {
            name: name.to_string(),
            labels: label.into_iter().collect(),
            target: Some(to_containerd(target)),
            ..Image::default()
        };
        let mut images = self.client.images();
        let create = CreateImageRequest {
            image: Some(image.clone()),
            ..CreateImageRequest::default()
        };
        match answer(images.create(self.client.request(create)).await) {
            Err(error) if error.is(Code::AlreadyExists) => {}
            other => return other.map(drop),
        }
        let update = UpdateImageRequest {
            image: Some(image),
            update_mask: Some(FieldMask {
                paths: vec!["target".to_owned(), "labels".to_owned()],
            }),
            ..UpdateImageRequest::default()
        };
        answer(images.update(self.client.request(update)).await).map(drop)
    }
}

/// Returns whether a manifest was imported under any name. A new name for it must be labelled as imported too, because
/// it cannot be pulled either.
fn is_imported(images: &[Image], digest: &str) -> bool {
    images.iter().any(|image| {
        let target = image.target.as_ref();
        target.is_some_and(|target| target.digest == digest) && image.labels.contains_key(IMPORTED)
    })
}

/// Reads a document with a size limit, because the size declared by the registry is untrusted.
async fn document(
    digest: &str,
    chunks: impl Stream<Item = Result<Vec<u8>, ImageError>>,
) -> Result<Vec<u8>, ImageError> {
    let append = |mut document: Vec<u8>, chunk: Vec<u8>| async move {
        document.extend_from_slice(&chunk);
        if document.len() > MAX_DOCUMENT_SIZE {
            return Err(ImageError::TooLarge(digest.to_owned()));
        }
        Ok(document)
    };
    chunks.try_fold(Vec::new(), append).await
}

fn ready(digest: &str, manifest: &ImageManifest, config: &[u8]) -> Result<Ready, ImageError> {
    let health_check = crate::task::health::ImageCheck::from_config(config);
    let config: ImageConfiguration =
        serde_json::from_slice(config).map_err(|cause| ImageError::Document {
            document: manifest.config().digest().to_string(),
            cause,
        })?;
    let diff_ids = config.rootfs().diff_ids();
    if diff_ids.len() != manifest.layers().len() {
        return Err(ImageError::Layers {
            layers: manifest.layers().len(),
            diff_ids: diff_ids.len(),
        });
    }
    Ok(Ready {
        digest: digest.to_owned(),
        chain_id: chain_ids(diff_ids).pop().unwrap_or_default(),
        config,
        pull_error: None,
        health_check,
    })
}

#[cfg(test)]
mod tests {
    use containerd_client::types;

    use super::*;

    #[test]
    fn an_imported_image_is_one_under_every_name() {
        let image = |digest: &str, label: Option<&str>| Image {
            labels: label
                .map(|label| (label.to_owned(), "true".to_owned()))
                .into_iter()
                .collect(),
            target: Some(types::Descriptor {
                digest: digest.to_owned(),
                ..types::Descriptor::default()
            }),
            ..Image::default()
        };
        let images = [
            image("sha256:a", None),
            image("sha256:a", Some(IMPORTED)),
            image("sha256:b", None),
        ];
        assert!(is_imported(&images, "sha256:a"));
        assert!(!is_imported(&images, "sha256:b"));
    }

    #[tokio::test]
    async fn a_document_without_an_end_is_refused() {
        let endless = stream::repeat_with(|| Ok(vec![b' '; 1 << 20]));
        let refused = document("sha256:x", endless).await.unwrap_err();
        assert_eq!(refused.to_string(), "document sha256:x is too large");
        let chunks = stream::iter([Ok(b"{".to_vec()), Ok(b"}".to_vec())]);
        assert_eq!(document("sha256:x", chunks).await.unwrap(), b"{}");
    }
}
