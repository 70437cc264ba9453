//! Finds the layers that the registry already has, by their uncompressed digests, so that a push need not compress them to find out.
//!
//! Hosts verify that digest when they unpack a layer, so a wrong entry cannot change an image's files.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use futures_util::future::join_all;
use roadstead_base::connection::Connection;
use roadstead_client::proto::console::RegistryLogin;
use roadstead_client::registry::RemoteRepository;
use serde::{Deserialize, Serialize};

use crate::command::data::registry::oci;
use crate::command::data::repository;

/// For each repository.
const NEWEST_IMAGES: usize = 3;
const GZIP_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
pub(super) const ZSTD_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+zstd";

/// The repository and the blob of each layer.
pub(super) type KnownLayers = BTreeMap<String, (String, Descriptor)>;

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Descriptor {
    pub(super) media_type: String,
    pub(super) digest: String,
    pub(super) size: u64,
}

#[derive(Deserialize)]
pub(super) struct ImageManifest {
    pub(super) config: Descriptor,
    pub(super) layers: Vec<Descriptor>,
}

/// Searches repositories, of which later ones take precedence. An unreadable image only makes the push longer.
pub(super) async fn find(
    connection: &Connection,
    login: &RegistryLogin,
    repositories: &[String],
) -> KnownLayers {
    let search = async |name: &String| {
        let listed = repository::images(connection, name).await.ok()?;
        let repository = oci::repository(login, name).ok()?;
        let newest = listed.images.iter().take(NEWEST_IMAGES);
        let images = join_all(newest.map(|image| layers(&repository, image.digest()))).await;
        let layers = images.into_iter().flatten().flatten();
        Some(Vec::from_iter(
            layers.map(|(id, blob)| (id, (name.clone(), blob))),
        ))
    };
    let found = join_all(repositories.iter().map(search)).await;
    found.into_iter().flatten().flatten().collect()
}

async fn layers(repository: &RemoteRepository, image: &str) -> Option<Vec<(String, Descriptor)>> {
    let manifest = repository.manifest(image).await.ok()?;
    let manifest: ImageManifest = serde_json::from_slice(&manifest.content).ok()?;
    let config = repository.blob(&manifest.config.digest).await.ok()?;
    let config = config.map_ok(Vec::from).try_concat().await.ok()?;
    let config: serde_json::Value = serde_json::from_slice(&config).ok()?;

    let ids = Vec::<String>::deserialize(&config["rootfs"]["diff_ids"]).ok()?;
    let layers = ids.into_iter().zip(manifest.layers);
    // Docker's own media types do not belong in an OCI manifest.
    let in_oci_form = |(id, blob): (String, Descriptor)| {
        let mut types = [("gzip", GZIP_LAYER), ("zstd", ZSTD_LAYER)].into_iter();
        let (_, media_type) = types.find(|(suffix, _)| blob.media_type.ends_with(suffix))?;
        let media_type = media_type.to_owned();
        Some((id, Descriptor { media_type, ..blob }))
    };
    Some(layers.filter_map(in_oci_form).collect())
}
