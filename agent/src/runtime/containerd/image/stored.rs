//! Lists and removes stored images, and tracks how long each has been unused.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use containerd_client::services::v1::introspection_client::IntrospectionClient;
use containerd_client::services::v1::{Container, DeleteImageRequest, PluginsRequest};
use oci_spec::image::Descriptor;
use serde::Serialize;
use tokio::time::Instant;
use tonic::Code;

use super::super::client::{ContainerdError, Tolerate, answer};
use super::super::snapshot::SNAPSHOTTER;
use super::super::sweep::COLLECT_DEADLINE;
use super::fetch::IMPORTED;
use super::{ImageError, ImageName, Images};

/// An image in this host's containerd. `ctl image list -o json` prints these fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StoredImage {
    /// The fully qualified name, such as `docker.io/library/nginx:latest`.
    pub name: String,
    pub digest: String,
    /// The total download size of the layers. A shared layer counts towards every image that uses it.
    #[serde(rename = "sizeBytes")]
    pub size: u64,
    /// Whether the image was imported from an archive. Such images are never pulled or garbage-collected.
    pub imported: bool,
    /// Whether a container uses the image.
    pub used: bool,
}

impl Images {
    /// Lists the stored images, sorted by name.
    ///
    /// # Errors
    /// Fails if containerd is unreachable.
    pub async fn list(&self) -> Result<Vec<StoredImage>, ImageError> {
        let used = self.used().await?;
        let mut stored = Vec::new();
        for image in self.stored().await? {
            let digest = image.target.unwrap_or_default().digest;
            stored.push(StoredImage {
                size: self.size(&digest).await,
                imported: image.labels.contains_key(IMPORTED),
                used: used.contains(&image.name),
                name: image.name,
                digest,
            });
        }
        stored.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(stored)
    }

    /// Removes an image, named as in a task definition. containerd then frees the layers that no other image uses.
    ///
    /// # Errors
    /// Fails if the image does not exist or a container uses it.
    pub async fn remove(&self, name: &str) -> Result<(), ImageError> {
        let name: ImageName = name.parse()?;
        let complete = name.to_string();
        if self.local(&name).await?.is_none() {
            return Err(ImageError::Absent(complete));
        }
        if self.used().await?.contains(&complete) {
            return Err(ImageError::Used(complete));
        }
        Ok(self.delete(&complete).await?)
    }

    /// Returns each unused, non-imported image with the time since it was last used or pulled. `seen` carries state
    /// between calls.
    pub(crate) async fn idle(
        &self,
        seen: &mut BTreeMap<String, Instant>,
    ) -> Result<BTreeMap<String, Duration>, ImageError> {
        let now = Instant::now();
        let mut stored = self.list().await?;
        stored.retain(|image| !image.used && !image.imported);
        let idle: BTreeSet<String> = stored.into_iter().map(|image| image.name).collect();
        seen.retain(|name, _| idle.contains(name));
        let mut pulled = self.pulled.lock();
        pulled.retain(|name, _| idle.contains(name));
        let since = idle.into_iter().map(|name| {
            let seen = *seen.entry(name.clone()).or_insert(now);
            let since = pulled.get(&name).map_or(seen, |pulled| seen.max(*pulled));
            (name, now.saturating_duration_since(since))
        });
        Ok(since.collect())
    }

    /// Returns the snapshotter's root directory, if containerd reports it.
    pub(crate) async fn directory(&self) -> Option<PathBuf> {
        let filter = format!("type==io.containerd.snapshotter.v1,id=={SNAPSHOTTER}");
        let request = PluginsRequest {
            filters: vec![filter],
        };
        let mut introspection = IntrospectionClient::new(self.client.channel());
        let plugins = answer(introspection.plugins(self.client.request(request)).await).ok()?;
        let mut plugins = plugins.plugins.into_iter();
        plugins
            .find_map(|plugin| plugin.exports.get("root").cloned())
            .map(PathBuf::from)
    }

    /// Returns the fully qualified names of the images used by containers.
    async fn used(&self) -> Result<BTreeSet<String>, ContainerdError> {
        let name = |record: Container| record.image.parse::<ImageName>().ok();
        let names = self.client.each_container(name).await?;
        Ok(names.iter().map(ImageName::to_string).collect())
    }

    /// Returns 0 if the manifest is unreadable. The error surfaces when the image is used.
    async fn size(&self, digest: &str) -> u64 {
        let manifest = self.manifest(digest).await;
        let sizes = manifest.map(|manifest| manifest.layers().iter().map(Descriptor::size).sum());
        sizes.unwrap_or(0)
    }

    /// Removes an image by its fully qualified name, if it exists.
    ///
    /// Waits until the layers are deleted. Otherwise the next pull could reuse a damaged one.
    pub(crate) async fn delete(&self, name: &str) -> Result<(), ContainerdError> {
        let delete = DeleteImageRequest {
            name: name.to_owned(),
            sync: true,
            ..DeleteImageRequest::default()
        };
        self.client
            .images()
            .delete(self.client.long(delete, COLLECT_DEADLINE))
            .await
            .unless(Code::NotFound)
    }
}
