//! Which images are here, who has them, and how long nobody has had the others.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use containerd_client::services::v1::introspection_client::IntrospectionClient;
use containerd_client::services::v1::{Container, DeleteImageRequest, PluginsRequest};
use oci_spec::image::Descriptor;
use tokio::time::Instant;
use tonic::Code;

use super::super::client::{ContainerdError, Tolerate, answer};
use super::super::snapshot::SNAPSHOTTER;
use super::super::sweep::COLLECT_DEADLINE;
use super::fetch::IMPORTED;
use super::{ImageError, ImageName, Images};

/// An image in this host's containerd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredImage {
    /// The complete name, such as `docker.io/library/nginx:latest`.
    pub name: String,
    pub digest: String,
    /// Of its layers as they are sent; layers that images share count for each.
    pub size: u64,
    /// From an archive: no registry is asked for it, and only people remove it.
    pub imported: bool,
    /// A container of a task has it.
    pub used: bool,
}

impl Images {
    /// Returns the images that are here, by name.
    ///
    /// # Errors
    /// Fails when containerd does not answer.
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

    /// Removes an image, by its name as a task definition has it; containerd then gives back what no other needs.
    ///
    /// # Errors
    /// Fails when there is none, or a container has it.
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

    /// Returns the images that no container has and that registries may have, each with how long nobody has had or pulled
    /// it; `seen` is what the last look has found.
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

    /// Returns the directory on whose disk the images are, as far as containerd tells it.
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

    /// Returns the complete names of the images that containers have.
    async fn used(&self) -> Result<BTreeSet<String>, ContainerdError> {
        let name = |record: Container| record.image.parse::<ImageName>().ok();
        let names = self.client.each_container(name).await?;
        Ok(names.iter().map(ImageName::to_string).collect())
    }

    /// A manifest that cannot be read belongs to an image that is broken, and that is found when it is used.
    async fn size(&self, digest: &str) -> u64 {
        let manifest = self.manifest(digest).await;
        let sizes = manifest.map(|manifest| manifest.layers().iter().map(Descriptor::size).sum());
        sizes.unwrap_or(0)
    }

    /// Removes an image by its complete name; that it is gone already is a success.
    ///
    /// It waits until the layers are gone. Otherwise the next pull could reuse a damaged one.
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
