//! Reads the `docker save` format: `manifest.json`, image configurations and one tar file per layer.
//!
//! The format has no registry manifest, so one is generated.

use std::io::{self, Read};

use oci_spec::image::{ImageManifest, MediaType, SCHEMA_VERSION};
use roadstead_archive::Compression;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::super::manifest::{digest, digest_of};
use super::{Archive, CHUNK, ImageError, Packed, Part};

const MANIFEST: &str = "manifest.json";

/// One image of `manifest.json`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Saved {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Vec<String>,
}

impl Archive {
    /// Returns the tagged images of a `docker save` archive. Empty if the archive has another format.
    pub(super) fn by_docker(&self) -> Result<Vec<Packed>, ImageError> {
        let mut images = Vec::new();
        if !self.files.contains_key(MANIFEST) {
            return Ok(images);
        }
        for saved in self.json::<Vec<Saved>>(MANIFEST)? {
            let names = saved.repo_tags.unwrap_or_default();
            let names: Result<Vec<_>, _> = names.iter().map(|name| name.parse()).collect();
            let names = names?;
            if names.is_empty() {
                continue;
            }
            let config = self.document(&saved.config)?;
            let (manifest, bytes) = self.manifest_of(&config, &saved.layers)?;
            images.extend(names.into_iter().map(|name| Packed {
                name,
                manifest: manifest.clone(),
                bytes: bytes.clone(),
                config: config.clone(),
                layers: saved.layers.clone(),
            }));
        }
        Ok(images)
    }

    fn manifest_of(
        &self,
        config: &[u8],
        layers: &[String],
    ) -> Result<(ImageManifest, Vec<u8>), ImageError> {
        let mut described = Vec::new();
        for name in layers {
            let part = self.part(name)?;
            let size = part.rest.size;
            let (digest, kind) = describe(part).map_err(|cause| self.broken(cause))?;
            described.push(json!({"mediaType": kind, "digest": digest, "size": size}));
        }
        let manifest = json!({
            "schemaVersion": SCHEMA_VERSION,
            "mediaType": MediaType::ImageManifest,
            "config": {
                "mediaType": MediaType::ImageConfig,
                "digest": digest(config),
                "size": config.len(),
            },
            "layers": described,
        });
        let error = |cause| ImageError::Document {
            document: MANIFEST.to_owned(),
            cause,
        };
        let bytes = serde_json::to_vec(&manifest).map_err(error)?;
        Ok((serde_json::from_value(manifest).map_err(error)?, bytes))
    }
}

/// Returns a layer's digest and media type.
fn describe(mut layer: Part) -> io::Result<(String, MediaType)> {
    let (mut hash, mut chunk, mut gzip) = (Sha256::new(), vec![0; CHUNK], None);
    loop {
        let length = layer.read(&mut chunk)?;
        if length == 0 {
            break;
        }
        gzip.get_or_insert(Compression::detect(&chunk[..length]) == Some(Compression::Gzip));
        hash.update(&chunk[..length]);
    }
    let kind = if gzip.unwrap_or(false) {
        MediaType::ImageLayerGzip
    } else {
        MediaType::ImageLayer
    };
    Ok((digest_of(hash), kind))
}
