//! Parses the references in a manifest or index. The original bytes are stored, so unknown fields can be ignored.

use std::collections::BTreeMap;

use bytes::Bytes;
use oci_client::manifest::{
    IMAGE_CONFIG_MEDIA_TYPE, IMAGE_DOCKER_CONFIG_MEDIA_TYPE, IMAGE_MANIFEST_LIST_MEDIA_TYPE,
    IMAGE_MANIFEST_MEDIA_TYPE, OCI_IMAGE_INDEX_MEDIA_TYPE, OCI_IMAGE_MEDIA_TYPE,
};
use roadstead_core::Rejection;
use roadstead_core::state::registry::{Child, Digest, Image};
use roadstead_store::blobs::{sha256, sha512};
use serde::Deserialize;

/// The manifest size that the distribution specification asks registries to accept.
pub(crate) const MAX_MANIFEST_BYTES: usize = 4 << 20;
pub(super) const MEDIA_TYPES: [&str; 4] = [
    OCI_IMAGE_MEDIA_TYPE,
    IMAGE_MANIFEST_MEDIA_TYPE,
    OCI_IMAGE_INDEX_MEDIA_TYPE,
    IMAGE_MANIFEST_LIST_MEDIA_TYPE,
];
/// Maximum number of layers in a manifest, or of manifests in an index.
const MAX_PARTS: usize = 1_000;
/// Maximum length of a media type (RFC 6838) or platform.
const MAX_NAME_LENGTH: usize = 255;

pub(crate) type Annotations = BTreeMap<String, String>;

/// A manifest or an index.
#[derive(Debug)]
pub(crate) struct Manifest {
    pub(crate) bytes: Bytes,
    pub(crate) digest: Digest,
    pub(crate) image: Image,
    /// One for each of the image's blobs.
    pub(super) blobs: Vec<Descriptor>,
    pub(crate) annotations: Option<Annotations>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Descriptor {
    #[serde(default)]
    pub(super) media_type: String,
    pub(super) digest: String,
    pub(super) size: u64,
    pub(super) annotations: Option<Annotations>,
    urls: Option<Vec<String>>,
    platform: Option<Platform>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Platform {
    os: String,
    architecture: String,
    variant: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    schema_version: u32,
    media_type: Option<String>,
    artifact_type: Option<String>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
    manifests: Option<Vec<Descriptor>>,
    subject: Option<Descriptor>,
    annotations: Option<Annotations>,
}

impl Manifest {
    /// Parses a manifest, given the media type that its sender declared, if any.
    pub(crate) fn parse(bytes: Bytes, content_type: Option<&str>) -> Result<Self, Rejection> {
        if bytes.len() > MAX_MANIFEST_BYTES {
            return Err(invalid("it has more than 4 MiB"));
        }
        let document: Document =
            serde_json::from_slice(&bytes).map_err(|error| invalid(&error.to_string()))?;
        let media_type = document.media_type(content_type)?.to_owned();
        let mut layers = document.layers.unwrap_or_default();
        let mut manifests = document.manifests.unwrap_or_default();
        if layers.len().max(manifests.len()) > MAX_PARTS {
            return Err(invalid(&format!(
                "it has more than {MAX_PARTS} layers or manifests"
            )));
        }
        // An agent gets the first child for its architecture, and the lowest variant runs on the most CPUs.
        manifests.sort_by_key(|child| child.platform.as_ref()?.variant.clone());
        let config_type = document
            .config
            .as_ref()
            .map(|config| config.media_type.clone());
        let is_runnable = matches!(
            config_type.as_deref(),
            Some(IMAGE_CONFIG_MEDIA_TYPE | IMAGE_DOCKER_CONFIG_MEDIA_TYPE)
        ) && layers
            .iter()
            .all(|layer| layer.media_type.contains(".tar") && !layer.is_foreign());
        layers.retain(|layer| !layer.is_foreign());
        let blobs: Vec<_> = document.config.into_iter().chain(layers).collect();
        let image = Image {
            is_retired: false,
            media_type,
            artifact_type: document
                .artifact_type
                .filter(|artifact_type| !artifact_type.is_empty())
                .or(config_type)
                .map(bounded)
                .transpose()?,
            blobs: blobs
                .iter()
                .map(|blob| blob.digest.parse())
                .collect::<Result<_, _>>()?,
            children: manifests
                .into_iter()
                .map(Descriptor::into_child)
                .collect::<Result<_, _>>()?,
            subject: document
                .subject
                .map(|subject| subject.digest.parse())
                .transpose()?,
            is_runnable,
            ..Image::default()
        };
        Ok(Self {
            digest: Digest::of_hex(&sha256(&bytes))?,
            bytes,
            image,
            blobs,
            annotations: document.annotations,
        })
    }

    /// Recomputes the manifest's digest with the algorithm of the client's digest.
    pub(crate) fn with_algorithm_of(mut self, digest: &Digest) -> Result<Self, Rejection> {
        if digest.is_sha512() {
            self.digest = Digest::of_hex(&sha512(&self.bytes))?;
        }
        Ok(self)
    }
}

impl Document {
    /// Rejects an ambiguous document, which a client and the scanner could interpret as different images.
    fn media_type(&self, content_type: Option<&str>) -> Result<&'static str, Rejection> {
        let fitting = match (
            self.schema_version,
            &self.config,
            &self.layers,
            &self.manifests,
        ) {
            (2, Some(_), _, None) => &MEDIA_TYPES[..2],
            (2, None, None, Some(_)) => &MEDIA_TYPES[2..],
            _ => {
                return Err(invalid(
                    "it must have schemaVersion 2, and either config and layers, or manifests",
                ));
            }
        };
        let content_type = content_type.filter(|content_type| MEDIA_TYPES.contains(content_type));
        let own = self.media_type.as_deref().filter(|own| !own.is_empty());
        let found = fitting.iter().copied().find(|media_type| {
            [content_type, own]
                .into_iter()
                .flatten()
                .all(|named| named == *media_type)
        });
        found.ok_or_else(|| {
            invalid(&format!(
                "its mediaType and its Content-Type must both be {}",
                fitting.join(" or ")
            ))
        })
    }
}

impl Descriptor {
    /// Clients do not push non-distributable layers.
    fn is_foreign(&self) -> bool {
        self.urls.as_ref().is_some_and(|urls| !urls.is_empty())
            && ["foreign", "nondistributable"]
                .iter()
                .any(|word| self.media_type.contains(word))
    }

    fn into_child(self) -> Result<Child, Rejection> {
        let platform = self
            .platform
            .map(|platform| bounded(format!("{}/{}", platform.os, platform.architecture)));
        Ok(Child {
            digest: self.digest.parse()?,
            platform: platform.transpose()?,
        })
    }
}

fn bounded(name: String) -> Result<String, Rejection> {
    Some(name)
        .filter(|name| name.len() <= MAX_NAME_LENGTH)
        .ok_or_else(|| {
            invalid(&format!(
                "a type or a platform has more than {MAX_NAME_LENGTH} bytes"
            ))
        })
}

pub(super) fn invalid(why: &str) -> Rejection {
    Rejection::invalid(format!("The manifest is not valid: {why:.500}."))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_children_of_an_index_start_with_the_lowest_variant() {
        let digest = |digit: &str| format!("sha256:{}", digit.repeat(64));
        let manifests =
            [("3", Some("v3")), ("1", None), ("2", Some("v2"))].map(|(digit, variant)| {
                let platform = json!({"os": "linux", "architecture": "amd64", "variant": variant});
                json!({"mediaType": "x", "digest": digest(digit), "size": 1, "platform": platform})
            });
        let index = json!({"schemaVersion": 2, "manifests": manifests}).to_string();
        let children = Manifest::parse(index.into(), None).unwrap().image.children;
        let digests = Vec::from_iter(children.iter().map(|child| child.digest.to_string()));
        assert_eq!(digests, ["1", "2", "3"].map(digest));
    }
}
