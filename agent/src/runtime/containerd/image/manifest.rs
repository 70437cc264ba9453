//! Image manifests, indexes, digests and layer chain IDs.

use std::collections::HashMap;

use containerd_client::types;
use oci_spec::image::{Arch, Descriptor, ImageIndex, ImageManifest, MediaType, Os, Platform};
use sha2::{Digest, Sha256};

use super::super::snapshot::SNAPSHOTTER;
use super::ImageError;

/// The document that an image reference resolves to.
#[derive(Debug)]
pub(super) enum Document {
    Manifest(Box<ImageManifest>),
    /// A list of manifests, one for each platform.
    Index(Box<ImageIndex>),
}

impl Document {
    pub(super) fn parse(digest: &str, bytes: &[u8]) -> Result<Self, ImageError> {
        let index = serde_json::from_slice(bytes).map(Self::Index);
        index
            .or_else(|_| serde_json::from_slice(bytes).map(Self::Manifest))
            .map_err(|cause| ImageError::Document {
                document: digest.to_owned(),
                cause,
            })
    }

    /// Parses a document that must be the manifest of one platform.
    pub(super) fn parse_manifest(digest: &str, bytes: &[u8]) -> Result<ImageManifest, ImageError> {
        match Self::parse(digest, bytes)? {
            Self::Manifest(manifest) => Ok(*manifest),
            Self::Index(_) => Err(ImageError::Platform(digest.to_owned())),
        }
    }
}

/// Returns the descriptor of a manifest with these bytes.
pub(super) fn pointer(manifest: &ImageManifest, bytes: &[u8]) -> Descriptor {
    let media_type = manifest.media_type().clone();
    let digest = digest(bytes).parse::<oci_spec::image::Digest>();
    Descriptor::new(
        media_type.unwrap_or(MediaType::ImageManifest),
        bytes.len() as u64,
        digest.expect("a hash in hexadecimal digits is a digest"),
    )
}

/// Converts a descriptor to containerd's type.
pub(crate) fn to_containerd(descriptor: &Descriptor) -> types::Descriptor {
    types::Descriptor {
        media_type: descriptor.media_type().to_string(),
        digest: descriptor.digest().to_string(),
        size: size(descriptor),
        ..types::Descriptor::default()
    }
}

/// Returns a descriptor's size as containerd's `i64`.
pub(crate) fn size(descriptor: &Descriptor) -> i64 {
    i64::try_from(descriptor.size()).unwrap_or(i64::MAX)
}

/// Returns the manifest for this machine; one without a platform fits any.
///
/// Of several variants, such as `amd64` and `amd64/v3`, the lowest runs on the most CPUs.
pub(super) fn for_this_machine(index: &ImageIndex) -> Result<&Descriptor, ImageError> {
    let architecture = Arch::default();
    let fits = |platform: &Platform| {
        *platform.os() == Os::Linux && *platform.architecture() == architecture
    };
    let manifests = index.manifests();
    manifests
        .iter()
        .filter(|manifest| manifest.platform().as_ref().is_some_and(fits))
        .min_by_key(|&manifest| manifest.platform().as_ref().map(Platform::variant))
        .or_else(|| {
            manifests
                .iter()
                .find(|manifest| manifest.platform().is_none())
        })
        .ok_or_else(|| {
            let platforms = manifests
                .iter()
                .filter_map(|manifest| manifest.platform().as_ref());
            wrong_platform(platforms.map(|platform| (platform.os(), platform.architecture())))
        })
}

/// The control plane recognises this error by the text "image has no manifest for linux/", and tries a host of another architecture.
pub(crate) fn wrong_platform<'a>(
    supported: impl Iterator<Item = (&'a Os, &'a Arch)>,
) -> ImageError {
    let mut supported: Vec<_> = supported
        .map(|(os, architecture)| format!("{os}/{architecture}"))
        // Attestations are listed with this platform.
        .filter(|platform| platform != "unknown/unknown")
        .collect();
    supported.dedup();
    let host = format!("linux/{}", Arch::default());
    ImageError::Platform(format!(
        "{host}: it supports [{}]. Build it for {host}, or run it on a host that it supports",
        supported.join(", ")
    ))
}

/// Returns the garbage collection labels by which a manifest retains its configuration and layers.
pub(super) fn manifest_labels(manifest: &ImageManifest) -> HashMap<String, String> {
    let config = (
        "containerd.io/gc.ref.content.config".to_owned(),
        manifest.config().digest().to_string(),
    );
    let layers = manifest.layers().iter().enumerate().map(|(index, layer)| {
        let key = format!("containerd.io/gc.ref.content.l.{index}");
        (key, layer.digest().to_string())
    });
    std::iter::once(config).chain(layers).collect()
}

/// Returns the garbage collection labels by which a configuration retains its unpacked layers.
pub(super) fn config_labels(chain_id: &str) -> HashMap<String, String> {
    if chain_id.is_empty() {
        return HashMap::new();
    }
    let key = format!("containerd.io/gc.ref.snapshot.{SNAPSHOTTER}");
    HashMap::from([(key, chain_id.to_owned())])
}

/// Returns the names of the snapshots of an image's layers, lowest first (OCI image specification,
/// "Layer ChainID").
pub(super) fn chain_ids(diff_ids: &[String]) -> Vec<String> {
    let mut ids: Vec<String> = Vec::with_capacity(diff_ids.len());
    for diff_id in diff_ids {
        ids.push(match ids.last() {
            None => diff_id.clone(),
            Some(below) => digest(format!("{below} {diff_id}").as_bytes()),
        });
    }
    ids
}

pub(super) fn digest(bytes: &[u8]) -> String {
    digest_of(Sha256::new_with_prefix(bytes))
}

/// Formats a hash as a `sha256:` digest.
pub(super) fn digest_of(hash: Sha256) -> String {
    format!("sha256:{}", hex::encode(hash.finalize()))
}

#[cfg(test)]
mod tests {
    use oci_client::manifest::OCI_IMAGE_MEDIA_TYPE;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_chain_id_covers_all_layers_below() {
        let ids = chain_ids(&["sha256:a".into(), "sha256:b".into()]);
        assert_eq!(ids, ["sha256:a".to_owned(), digest(b"sha256:a sha256:b")]);
        assert!(chain_ids(&[]).is_empty());
    }

    #[test]
    fn an_index_gives_the_manifest_for_this_machine() {
        let manifest = |digit: &str, os: &str, architecture: &str| {
            let platform = json!({"os": os, "architecture": architecture});
            let mut descriptor = descriptor(digit);
            descriptor["platform"] = platform;
            descriptor
        };
        let index = json!({"schemaVersion": 2, "manifests": [
            manifest("0", "windows", "amd64"),
            manifest("1", "linux", "amd64"),
            manifest("2", "linux", "arm64"),
        ]});
        let Document::Index(index) = Document::parse("x", index.to_string().as_bytes()).unwrap()
        else {
            panic!("not an index");
        };
        let chosen = for_this_machine(&index).unwrap().digest().to_string();
        assert!(chosen == digest_with("1") || chosen == digest_with("2"));
    }

    #[test]
    fn the_lowest_variant_is_chosen() {
        for variants in [
            [Some("v3"), None],
            [Some("v3"), Some("v2")],
            [Some("v8.2"), Some("v8")],
        ] {
            let mut manifests = [descriptor("0"), descriptor("1")];
            for (manifest, variant) in manifests.iter_mut().zip(variants) {
                manifest["platform"] =
                    json!({"os": "linux", "architecture": Arch::default(), "variant": variant});
            }
            let index = serde_json::from_value(json!({"schemaVersion": 2, "manifests": manifests}))
                .unwrap();
            let chosen = for_this_machine(&index).unwrap().digest().to_string();
            assert_eq!(chosen, digest_with("1"));
        }
    }

    #[test]
    fn a_manifest_keeps_its_configuration_and_layers() {
        let json = json!({
            "schemaVersion": 2, "config": descriptor("c"), "layers": [descriptor("1")],
        });
        let json = json.to_string();
        let Document::Manifest(manifest) = Document::parse("x", json.as_bytes()).unwrap() else {
            panic!("not a manifest");
        };
        let labels = manifest_labels(&manifest);
        let label = |key: &str| labels[&format!("containerd.io/gc.ref.content.{key}")].clone();
        assert_eq!(label("config"), digest_with("c"));
        assert_eq!(label("l.0"), digest_with("1"));
        let pointer = to_containerd(&pointer(&manifest, json.as_bytes()));
        assert_eq!(pointer.media_type, OCI_IMAGE_MEDIA_TYPE);
        assert_eq!(pointer.digest, digest(json.as_bytes()));
    }

    #[test]
    fn an_index_for_other_machines_names_its_platforms() {
        let mut manifest = descriptor("1");
        manifest["platform"] = json!({"os": "linux", "architecture": "s390x"});
        let index =
            serde_json::from_value(json!({"schemaVersion": 2, "manifests": [manifest]})).unwrap();
        let error = for_this_machine(&index).unwrap_err().to_string();
        assert!(
            error.starts_with("image has no manifest for linux/")
                && error.contains("[linux/s390x]"),
            "{error}"
        );
    }

    fn digest_with(digit: &str) -> String {
        format!("sha256:{}", digit.repeat(64))
    }

    fn descriptor(digit: &str) -> Value {
        json!({"mediaType": "x", "digest": digest_with(digit), "size": 1})
    }
}
