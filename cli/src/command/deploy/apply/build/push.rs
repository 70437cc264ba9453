//! Pushes built images to the cluster's registry. Layers that it has are mounted, and the others are compressed while they are sent.
//!
//! The builders' own pushes are not used: they need the registry's CA certificate, and they use gzip or drop the health check.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::num::NonZero;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use flate2::bufread::MultiGzDecoder;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use ring::digest::{Context, Digest, SHA256, digest};
use roadstead_archive::Compression;
use roadstead_client::proto::console::RegistryLogin;
use roadstead_client::registry::{Manifest, RemoteRepository};
use tokio::sync::mpsc;

use super::builder::{Builder, Image, private_directory};
use super::known_layers::{Descriptor, KnownLayers, ZSTD_LAYER};
use super::order;
use crate::command::data::registry::oci;

const CONCURRENT_IMAGES: usize = 4;
/// For each image.
const CONCURRENT_LAYERS: usize = 2;
/// For each layer. Four threads fill a link of 1 Gbit/s.
const MAX_THREADS: usize = 4;
const CHUNK_BYTES: usize = 8 << 20;
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";

pub(super) struct Target<'a> {
    pub(super) image: &'a Image,
    pub(super) repository: &'a str,
    pub(super) tag: String,
    /// The image's digest, if the repository has the tag already.
    pub(super) digest: Option<String>,
}

pub(super) async fn all(
    builder: Builder,
    login: &RegistryLogin,
    targets: &[&Target<'_>],
    mut known: KnownLayers,
) -> Result<()> {
    // Only the first image that has a new layer sends it. The others wait, and then mount it.
    let first_with = |layer: &String| {
        let mut images = targets.iter().map(|target| target.image);
        images.position(|image| image.layers.contains(layer))
    };
    let rounds = order::rounds(targets.len(), CONCURRENT_IMAGES, |later, earlier| {
        let mut layers = targets[later].image.layers.iter();
        layers.any(|layer| !known.contains_key(layer) && first_with(layer) == Some(earlier))
    });

    for round in rounds {
        let pushes = round
            .iter()
            .map(|index| Box::pin(push_image(builder, login, targets[*index], &known)));
        let pushed = try_join_all(pushes).await?;
        known.extend(pushed.into_iter().flatten());
    }
    Ok(())
}

/// Returns the image's layers.
async fn push_image(
    builder: Builder,
    login: &RegistryLogin,
    target: &Target<'_>,
    known: &KnownLayers,
) -> Result<KnownLayers> {
    let name = target.repository;
    let ids = &target.image.layers;
    eprintln!("pushing {}/{name}:{}", login.address(), target.tag);
    let repository = &oci::repository(login, name)?;

    // Mount first: a layer that the export omits could not be sent after a failed mount.
    let mounted = try_join_all(ids.iter().map(|id| mount(repository, known.get(id)))).await?;
    let omitted = ids.iter().zip(&mounted).filter_map(|(id, blob)| {
        let blob = blob.as_ref()?;
        Some([id.clone(), blob.digest.clone()])
    });
    let omitted = Vec::from_iter(omitted.flatten());

    let scratch = private_directory()?;
    let (image, directory) = (target.image.clone(), scratch.path().to_owned());
    let export = move || builder.export(&image, &omitted, &directory);
    let export = roadstead_client::spawn_blocking(export).await??;
    ensure!(
        export.layers.len() == ids.len(),
        "the export has other layers than the image"
    );

    let layers = mounted.into_iter().zip(export.layers).enumerate();
    let layers = stream::iter(layers).map(|(index, (blob, path))| async move {
        if let Some(blob) = blob {
            return Ok((index, blob));
        }
        eprintln!("  {name}: layer {} of {}", index + 1, ids.len());
        anyhow::Ok((index, Box::pin(push_layer(repository, path)).await?))
    });
    let layers = layers.buffer_unordered(CONCURRENT_LAYERS);
    let mut layers: Vec<(usize, Descriptor)> = layers.try_collect().await?;
    layers.sort_by_key(|(index, _)| *index);
    let layers = Vec::from_iter(layers.into_iter().map(|(_, blob)| blob));

    Box::pin(push_manifest(
        repository,
        &target.tag,
        &export.config,
        &layers,
    ))
    .await?;
    let blobs = layers.into_iter().map(|blob| (name.to_owned(), blob));
    Ok(ids.iter().cloned().zip(blobs).collect())
}

/// Returns the blob of a known layer, if the repository has it now.
async fn mount(
    repository: &RemoteRepository,
    layer: Option<&(String, Descriptor)>,
) -> Result<Option<Descriptor>> {
    let Some((source, blob)) = layer else {
        return Ok(None);
    };
    let is_mounted = repository.mount_blob(&blob.digest, source).await?;
    Ok(is_mounted.then(|| blob.clone()))
}

async fn push_layer(repository: &RemoteRepository, path: PathBuf) -> Result<Descriptor> {
    let layer = BufReader::new(File::open(path)?);
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let threads = u32::try_from(threads.min(MAX_THREADS))?;
    let (sender, mut chunks) = mpsc::channel(1);
    let output = BufWriter::with_capacity(CHUNK_BYTES, Chunks(sender));
    let compression = roadstead_client::spawn_blocking(move || compress(layer, output, threads));

    let upload = repository.begin_upload().await?;
    let (mut hash, mut size) = (Context::new(&SHA256), 0);
    while let Some(chunk) = chunks.recv().await {
        hash.update(&chunk);
        size += chunk.len() as u64;
        repository.continue_upload(&upload, chunk).await?;
    }
    compression.await??;

    let digest = format_digest(hash.finish());
    repository.finish_upload(&upload, &digest).await?;
    Ok(Descriptor {
        media_type: ZSTD_LAYER.to_owned(),
        digest,
        size,
    })
}

/// Writes a layer with zstd, whichever compression it has. The bytes are the same for any number of threads above zero.
fn compress(mut layer: impl BufRead, mut output: impl Write, threads: u32) -> io::Result<()> {
    let compression = Compression::detect(layer.fill_buf()?);
    if compression == Some(Compression::Zstd) {
        io::copy(&mut layer, &mut output)?;
        return output.flush();
    }

    let mut encoder = zstd::stream::write::Encoder::new(output, zstd::DEFAULT_COMPRESSION_LEVEL)?;
    encoder.multithread(threads)?;
    if compression == Some(Compression::Gzip) {
        io::copy(&mut MultiGzDecoder::new(layer), &mut encoder)?;
    } else {
        io::copy(&mut layer, &mut encoder)?;
    }
    encoder.finish()?.flush()
}

/// Passes each write to an upload, and waits while the upload is behind.
struct Chunks(mpsc::Sender<Vec<u8>>);

impl Write for Chunks {
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        let sent = self.0.blocking_send(chunk.to_vec());
        sent.map(|()| chunk.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

async fn push_manifest(
    repository: &RemoteRepository,
    tag: &str,
    config: &[u8],
    layers: &[Descriptor],
) -> Result<()> {
    let blob = Descriptor {
        media_type: CONFIG.to_owned(),
        digest: format_digest(digest(&SHA256, config)),
        size: config.len() as u64,
    };
    repository.put_blob(&blob.digest, config).await?;

    let content = serde_json::to_vec(&serde_json::json!({
        "schemaVersion": 2, "mediaType": MANIFEST, "config": blob, "layers": layers,
    }))?;
    let manifest = Manifest {
        digest: format_digest(digest(&SHA256, &content)),
        content,
        media_type: Some(MANIFEST.to_owned()),
    };
    Ok(repository.put_manifest(tag, manifest).await?)
}

fn format_digest(hash: Digest) -> String {
    format!("sha256:{}", hex::encode(hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compressed(layer: &[u8], threads: u32) -> Vec<u8> {
        let mut output = Vec::new();
        compress(layer, &mut output, threads).unwrap();
        output
    }

    #[test]
    fn the_number_of_threads_does_not_change_a_blob() {
        // Each thread takes 8 MiB at a time.
        let block = Vec::from_iter((0..250_000_u32).flat_map(u32::to_le_bytes));
        let layer = block.repeat(20);
        let blob = compressed(&layer, 1);
        assert!(blob == compressed(&layer, 4));
        assert!(zstd::decode_all(blob.as_slice()).unwrap() == layer);
    }

    #[test]
    fn every_compression_gives_the_same_blob() {
        let blob = compressed(b"layer", 1);
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(b"layer").unwrap();
        assert_eq!(compressed(&gzip.finish().unwrap(), 1), blob);
        assert_eq!(compressed(&blob, 1), blob);
    }
}
