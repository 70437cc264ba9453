//! Avoids downloading a manifest twice, because Docker Hub counts each download against its pull limit.

use std::collections::HashMap;

use containerd_client::services::v1::{Image, UpdateImageRequest};
use futures_util::stream;
use oci_spec::image::{Descriptor, Digest, MediaType};
use prost_types::FieldMask;

use super::super::client::{Lease, answer};
use super::registry::Registry;
use super::{ImageError, ImageName, Images, manifest};

/// Protects an image's index from containerd's garbage collector. The image itself points to one platform's manifest.
const INDEX_LABEL: &str = "containerd.io/gc.ref.content.index";

impl Images {
    /// Returns the manifest or index that a tag or digest refers to, and its digest.
    pub(super) async fn fetch_manifest(
        &self,
        registry: &Registry,
        reference: &str,
    ) -> Result<(Vec<u8>, String), ImageError> {
        let digest = if reference.contains(':') {
            Some(reference.to_owned())
        } else {
            registry.digest(reference).await?
        };
        if let Some(digest) = digest
            && let Ok(bytes) = self.client.read_document(&digest).await
        {
            return Ok((bytes, digest));
        }
        registry.manifest(reference).await
    }

    /// Stores the index of a multi-platform image for as long as the image exists.
    pub(super) async fn store_index(
        &self,
        name: &ImageName,
        bytes: Vec<u8>,
        lease: &Lease,
    ) -> Result<(), ImageError> {
        let digest: Digest = manifest::digest(&bytes)
            .parse()
            .expect("a SHA-256 hash is a valid digest");
        let index = Descriptor::new(MediaType::ImageIndex, bytes.len() as u64, digest);
        self.client
            .write_blob(lease, &index, HashMap::new(), stream::iter([Ok(bytes)]))
            .await?;
        let update = UpdateImageRequest {
            image: Some(Image {
                name: name.to_string(),
                labels: [(INDEX_LABEL.to_owned(), index.digest().to_string())].into(),
                // The mask excludes the target, but containerd may still read the field.
                target: Some(manifest::to_containerd(&index)),
                ..Image::default()
            }),
            update_mask: Some(FieldMask {
                paths: vec![format!("labels.{INDEX_LABEL}")],
            }),
            ..UpdateImageRequest::default()
        };
        answer(
            self.client
                .images()
                .update(self.client.request(update))
                .await,
        )?;
        Ok(())
    }
}
