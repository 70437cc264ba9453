//! Lists the registry's images by name, each with the manifests and blobs that a restore needs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use roadstead_core::state::registry::{Contents, Digest, Image, Registry};

/// A tag, or an untagged image that is not part of another image.
#[derive(Debug)]
pub struct NamedImage {
    pub repository: String,
    pub tag: Option<String>,
    pub digest: Digest,
    /// Its own manifest and those of its platforms and referrers. An index comes after its children.
    pub manifests: Vec<(Digest, Arc<Image>)>,
}

impl NamedImage {
    /// Returns `REPOSITORY:TAG` or `REPOSITORY@DIGEST`.
    #[must_use]
    pub fn name(&self) -> String {
        match &self.tag {
            Some(tag) => format!("{}:{tag}", self.repository),
            None => format!("{}@{}", self.repository, self.digest),
        }
    }

    /// Returns the digests of its layers, configurations and manifests.
    pub fn blobs(&self) -> impl Iterator<Item = &Digest> {
        self.manifests
            .iter()
            .flat_map(|(digest, image)| image.blobs.iter().chain([digest]))
    }
}

/// Lists each repository's images, oldest first. Omits pull-through caches, which refill from their upstream.
#[must_use]
pub fn named_images(registry: &Registry) -> Vec<NamedImage> {
    let mut named = Vec::new();
    for (repository, contents) in &registry.repositories {
        let (tags, parts) = (contents.tags_by_image(), contents.parts());
        let mut referrers: BTreeMap<&Digest, Vec<&Digest>> = BTreeMap::new();
        for (digest, image) in &contents.images {
            if let Some(subject) = &image.subject {
                referrers.entry(subject).or_default().push(digest);
            }
        }
        let mut images =
            Vec::from_iter(contents.images.iter().filter(|(_, image)| !image.is_cached));
        images.sort_by_key(|(_, image)| image.pushed_at.0);
        for (digest, _) in images {
            let names: Vec<Option<String>> = match tags.get(digest) {
                Some(tags) => tags.iter().cloned().map(Some).collect(),
                None if parts.contains(digest) => continue,
                None => vec![None],
            };
            named.extend(names.into_iter().map(|tag| NamedImage {
                repository: repository.clone(),
                tag,
                digest: digest.clone(),
                manifests: in_push_order(contents, &referrers, digest),
            }));
        }
    }
    named
}

/// Does not recurse, because clients decide how deeply indexes nest.
fn in_push_order<'a>(
    contents: &'a Contents,
    referrers: &BTreeMap<&'a Digest, Vec<&'a Digest>>,
    root: &'a Digest,
) -> Vec<(Digest, Arc<Image>)> {
    let (mut ordered, mut visited) = (Vec::new(), BTreeSet::new());
    let mut pending = VecDeque::from([(root, false)]);
    while let Some((digest, children_done)) = pending.pop_back() {
        let Some(image) = contents.images.get(digest) else {
            continue;
        };
        if children_done {
            ordered.push((digest.clone(), Arc::clone(image)));
            for referrer in referrers.get(digest).into_iter().flatten() {
                pending.push_front((*referrer, false));
            }
        } else if visited.insert(digest) {
            pending.push_back((digest, true));
            pending.extend(image.children.iter().map(|child| (&child.digest, false)));
        }
    }
    ordered
}

#[cfg(test)]
pub(super) mod tests {
    use roadstead_core::state::registry::Child;

    use super::*;

    pub(crate) fn digest(number: u8) -> Digest {
        Digest::of_hex(&format!("{number:064x}")).unwrap()
    }

    /// `web:1` is index 1, with platform 2, signature 3 and layer 4.
    pub(crate) fn registry() -> Registry {
        let children = vec![Child {
            digest: digest(2),
            platform: None,
        }];
        let mut contents = Contents::default();
        for (number, image) in (1..).zip([
            Image {
                children,
                ..Image::default()
            },
            Image {
                blobs: vec![digest(4)],
                ..Image::default()
            },
            Image {
                subject: Some(digest(1)),
                ..Image::default()
            },
        ]) {
            contents.images.insert(digest(number), Arc::new(image));
        }
        contents.tags.insert("1".to_owned(), digest(1));
        let mut registry = Registry::default();
        registry.repositories.insert("web".to_owned(), contents);
        registry
    }

    #[test]
    fn an_index_follows_its_platforms_and_includes_its_signature() {
        let images = named_images(&registry());
        assert_eq!(
            Vec::from_iter(images.iter().map(NamedImage::name)),
            ["web:1"]
        );
        assert_eq!(
            Vec::from_iter(images[0].blobs().cloned()),
            [4, 2, 1, 3].map(digest)
        );
    }
}
