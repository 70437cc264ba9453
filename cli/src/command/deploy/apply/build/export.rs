//! Pushes an image that a builder has exported with `save`, for engines that cannot be given the registry's CA certificate.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Seek as _};
use std::path::Path;

use anyhow::{Context as _, Result};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use ring::digest::{Context, SHA256};
use roadstead_client::registry::{Manifest, RemoteRepository};
use serde::{Deserialize, Serialize};

use super::known_layers::KnownLayers;

const CONCURRENT_LAYERS: usize = 4;
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
pub(super) const GZIP_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
pub(super) const ZSTD_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+zstd";

/// An entry of the archive's `manifest.json`. The values are paths in the archive.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SavedImage {
    config: String,
    layers: Option<Vec<String>>,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Descriptor {
    pub(super) media_type: String,
    pub(super) digest: String,
    pub(super) size: u64,
}

/// Returns the uncompressed digests of the layers in an image's configuration.
pub(super) fn diff_ids(config: &[u8]) -> serde_json::Result<Vec<String>> {
    let mut config: serde_json::Value = serde_json::from_slice(config)?;
    let ids = config
        .pointer_mut("/rootfs/diff_ids")
        .map(serde_json::Value::take);
    serde_json::from_value(ids.unwrap_or_default()).map(Option::unwrap_or_default)
}

/// Pushes the image of the archive that was unpacked in `directory`.
pub(super) async fn push(
    directory: &Path,
    repository: &RemoteRepository,
    tag: &str,
    known: &KnownLayers,
) -> Result<()> {
    let index = fs::read(directory.join("manifest.json"));
    let images: Vec<SavedImage> =
        serde_json::from_slice(&index.context("the exported image has no manifest.json")?)?;
    let image = images.first().context("the export contains no image")?;
    let (paths, config) = (
        image.layers.as_deref().unwrap_or_default(),
        directory.join(&image.config),
    );
    let ids = diff_ids(&fs::read(&config)?)?;

    let push_layer = async |(index, path): (usize, &String)| {
        if let Some((source, blob)) = ids.get(index).and_then(|id| known.get(id))
            && repository.mount_blob(&blob.digest, source).await?
        {
            return Ok(blob.clone());
        }
        eprintln!("  layer {} of {}", index + 1, paths.len());
        let path = directory.join(path);
        let (media_type, file) =
            roadstead_client::spawn_blocking(move || compressed(&path)).await??;
        push_blob(repository, media_type, file).await
    };
    let layers = stream::iter(paths.iter().enumerate()).map(push_layer);
    let layers: Vec<Descriptor> = layers.buffered(CONCURRENT_LAYERS).try_collect().await?;
    let config = push_blob(repository, CONFIG, File::open(config)?).await?;

    let content = serde_json::to_vec(&serde_json::json!({
        "schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": layers,
    }))?;
    let manifest = Manifest {
        digest: digest(&content[..])?,
        content,
        media_type: Some(MANIFEST.to_owned()),
    };
    Ok(repository.put_manifest(tag, manifest).await?)
}

/// Returns a compressed layer and its media type. The same layer always gives the same bytes, so it is uploaded once.
fn compressed(path: &Path) -> io::Result<(&'static str, File)> {
    let mut layer = BufReader::new(File::open(path)?);
    match layer.fill_buf()? {
        [0x1f, 0x8b, ..] => Ok((GZIP_LAYER, layer.into_inner())),
        [0x28, 0xb5, 0x2f, 0xfd, ..] => Ok((ZSTD_LAYER, layer.into_inner())),
        _ => {
            let file = tempfile::tempfile()?;
            zstd::stream::copy_encode(layer, &file, zstd::DEFAULT_COMPRESSION_LEVEL)?;
            Ok((ZSTD_LAYER, file))
        }
    }
}

async fn push_blob(
    repository: &RemoteRepository,
    media_type: &'static str,
    mut file: File,
) -> Result<Descriptor> {
    file.rewind()?;
    let descriptor = Descriptor {
        media_type: media_type.to_owned(),
        digest: digest(BufReader::new(&file))?,
        size: file.metadata()?.len(),
    };

    if !repository.has_blob(&descriptor.digest).await? {
        file.rewind()?;
        repository.put_blob(&descriptor.digest, file).await?;
    }
    Ok(descriptor)
}

fn digest(mut source: impl io::BufRead) -> io::Result<String> {
    let mut hash = Context::new(&SHA256);
    loop {
        let chunk = source.fill_buf()?;
        if chunk.is_empty() {
            return Ok(format!("sha256:{}", hex::encode(hash.finish())));
        }
        hash.update(chunk);
        let length = chunk.len();
        source.consume(length);
    }
}
