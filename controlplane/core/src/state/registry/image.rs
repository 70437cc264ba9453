//! Images and their tags. No operation here removes anything that is in use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Contents, Edit, Scan};
use crate::advice::{FORCE_DELETION, LIST_IMAGES};
use crate::state::registry::{Digest, Reference, Users};
use crate::{Exception, Rejection, Timestamp};

/// Per-repository limit on images and, separately, on tags.
const MAX_IMAGES_OR_TAGS: usize = 20_000;
/// Limit on references across all of a repository's images. Every server holds them in memory.
const MAX_REFERENCES: usize = 400_000;

/// A manifest's metadata and references. As in ECR, indexes and artifacts also count as images.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    pub media_type: String,
    pub artifact_type: Option<String>,
    /// Its configuration, then its layers.
    pub blobs: Vec<Digest>,
    /// The manifests of an index.
    pub children: Vec<Child>,
    pub subject: Option<Digest>,
    /// Whether its layers make a file system.
    pub is_runnable: bool,
    /// Whether it came from an upstream registry. A cached index may lack children that were never pulled.
    pub is_cached: bool,
    pub pushed_at: Timestamp,
    pub scan: Option<Scan>,
    /// Set when a revision that ran it was retired, if `ctl up` has built it. It then expires once nothing uses it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_retired: bool,
}

/// One manifest of an index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Child {
    pub digest: Digest,
    /// Such as `linux/amd64`.
    pub platform: Option<String>,
}

impl Contents {
    /// Resolves a tag or digest to an image.
    ///
    /// # Errors
    /// Fails if the image does not exist.
    pub fn image(&self, reference: &Reference) -> Result<(&Digest, &Arc<Image>), Rejection> {
        let digest = match reference {
            Reference::Tag(tag) => self.tags.get(tag),
            Reference::Digest(digest) => Some(digest),
        };
        digest
            .and_then(|digest| self.images.get_key_value(digest))
            .ok_or_else(|| {
                let message = format!("The repository has no image '{reference}'; {LIST_IMAGES}");
                Rejection::new(Exception::ImageNotFoundException, message)
            })
    }

    /// Returns whether an image has only tags such as `ctl up` derives from an image's ID.
    #[must_use]
    pub fn has_only_build_tags(&self, digest: &Digest) -> bool {
        let is_from_build = |tag: &str| {
            tag.len() == 16
                && tag
                    .bytes()
                    .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        };
        let mut tags = self.tags.iter().filter(|(_, tagged)| *tagged == digest);
        tags.all(|(tag, _)| is_from_build(tag))
    }

    /// Returns the tags of each image that has any.
    #[must_use]
    pub fn tags_by_image(&self) -> BTreeMap<&Digest, Vec<String>> {
        let mut tags: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (tag, digest) in &self.tags {
            tags.entry(digest).or_default().push(tag.clone());
        }
        tags
    }

    /// Returns the runnable images for a digest: the image itself, or the children of an index.
    #[must_use]
    pub fn runnable(&self, digest: &Digest) -> Vec<Child> {
        let children = self
            .images
            .get(digest)
            .into_iter()
            .flat_map(|image| image.children.clone());
        let all = children.chain([Child {
            digest: digest.clone(),
            platform: None,
        }]);
        all.filter(|child| {
            self.images
                .get(&child.digest)
                .is_some_and(|image| image.is_runnable)
        })
        .collect()
    }

    /// Returns the indexes that list an image.
    pub fn indexes_of(&self, digest: &Digest) -> impl Iterator<Item = &Digest> {
        let indexes = self
            .images
            .iter()
            .filter(move |(_, image)| image.children.iter().any(|child| child.digest == *digest));
        indexes.map(|(index, _)| index)
    }

    /// Returns the images whose subject is this digest.
    pub fn referrers(&self, subject: &Digest) -> impl Iterator<Item = (&Digest, &Arc<Image>)> {
        self.images
            .iter()
            .filter(move |(_, image)| image.subject.as_ref() == Some(subject))
    }

    /// Returns the images that belong to another image in this repository: index children, referrers and cosign's
    /// tag-based attachments.
    #[must_use]
    pub fn parts(&self) -> BTreeSet<&Digest> {
        let mut parts = BTreeSet::new();
        for (digest, image) in &self.images {
            parts.extend(image.children.iter().map(|child| &child.digest));
            parts.extend(
                image
                    .subject
                    .iter()
                    .filter(|subject| self.images.contains_key(*subject))
                    .map(|_| digest),
            );
        }
        for (tag, digest) in &self.tags {
            if Digest::of_attachment(tag).is_some_and(|subject| self.images.contains_key(&subject))
            {
                parts.insert(digest);
            }
        }
        parts
    }
}

impl Edit<'_> {
    pub(super) fn put_image(
        &mut self,
        digest: &Digest,
        image: Arc<Image>,
    ) -> Result<(), Rejection> {
        for blob in &image.blobs {
            self.registry.linked_blob(&self.contents, blob)?;
        }
        let missing = image
            .children
            .iter()
            .find(|child| !self.contents.images.contains_key(&child.digest));
        if let Some(child) = missing.filter(|_| !image.is_cached) {
            let message = format!(
                "The repository does not have image {}; push it before its index.",
                child.digest
            );
            return Err(Rejection::new(
                Exception::ReferencedImagesNotFoundException,
                message,
            ));
        }
        if !self.contents.images.contains_key(digest) {
            self.check_room(self.contents.images.len(), MAX_IMAGES_OR_TAGS, "images")?;
            let references = self
                .contents
                .images
                .values()
                .map(|image| image.blobs.len() + image.children.len());
            self.check_room(references.sum(), MAX_REFERENCES, "layers in its images")?;
            self.registry.add_reference(digest)?;
            for blob in &image.blobs {
                self.contents.links[blob].references += 1;
            }
        }
        let scan = image.scan.clone();
        let kept = Arc::make_mut(self.contents.images.entry(digest.clone()).or_insert(image));
        kept.pushed_at = self.at;
        kept.scan = kept.scan.take().or(scan);
        Ok(())
    }

    pub(super) fn tag(
        &mut self,
        tag: String,
        digest: Digest,
        may_move: bool,
    ) -> Result<(), Rejection> {
        match self.contents.tags.get(&tag) {
            None => self.check_room(self.contents.tags.len(), MAX_IMAGES_OR_TAGS, "tags")?,
            Some(known) if may_move || *known == digest => {}
            Some(_) => {
                let message = format!(
                    "The image tag '{tag}' already exists in the '{}' repository and cannot be overwritten because the tag is immutable.",
                    self.name
                );
                return Err(Rejection::new(
                    Exception::ImageTagAlreadyExistsException,
                    message,
                ));
            }
        }
        self.contents.tags.insert(tag, digest);
        Ok(())
    }

    pub(super) fn untag(&mut self, tag: &str) -> Result<(), Rejection> {
        let reference = Reference::Tag(tag.to_owned());
        self.contents.image(&reference)?;
        self.users().check_unused(&reference)?;
        self.contents.tags.remove(tag);
        Ok(())
    }

    pub(super) fn delete_image(&mut self, reference: &Reference) -> Result<(), Rejection> {
        let digest = self.contents.image(reference)?.0.clone();
        let index = self.contents.indexes_of(&digest).next().cloned();
        if let Reference::Tag(tag) = reference {
            self.untag(tag)?;
            if index.is_some() || self.contents.tags.values().any(|other| *other == digest) {
                return Ok(());
            }
        }
        self.users().check_unused(&digest.clone().into())?;
        if let Some(index) = index {
            let message =
                format!("Image {digest} is a part of index {index}; delete that index first.");
            return Err(Rejection::new(
                Exception::ImageReferencedByManifestList,
                message,
            ));
        }
        self.remove_images(&[digest].into());
        Ok(())
    }

    pub(super) fn expire(&mut self, images: &[(Digest, Timestamp)]) {
        let (users, parts) = (self.users(), self.contents.parts());
        let expired = images.iter().filter(|(digest, pushed_at)| {
            let is_unchanged = self
                .contents
                .images
                .get(digest)
                .is_some_and(|image| image.pushed_at == *pushed_at);
            is_unchanged && !parts.contains(digest) && !users.uses(digest)
        });
        self.remove_images(&expired.map(|(digest, _)| digest.clone()).collect());
    }

    pub(super) fn clear(&mut self, force: bool) -> Result<(), Rejection> {
        if !force && !self.contents.images.is_empty() {
            let message = format!(
                "The repository with name '{}' cannot be deleted because it still contains images; {FORCE_DELETION}",
                self.name
            );
            return Err(Rejection::new(
                Exception::RepositoryNotEmptyException,
                message,
            ));
        }
        let (users, before) = (self.users(), self.contents.clone());
        for digest in before.images.keys() {
            users.check_unused(&digest.clone().into())?;
        }
        self.remove_images(&before.images.keys().cloned().collect());
        for digest in before.links.keys() {
            self.remove_link(digest);
        }
        Ok(())
    }

    pub(super) fn keep_only_deployed(&mut self) {
        let (users, before) = (self.users(), self.contents.clone());

        // A host of another platform needs the index and its other manifests.
        let mut kept = BTreeSet::from_iter(
            before
                .images
                .keys()
                .filter(|digest| users.is_deployed(digest)),
        );
        kept.extend(Vec::from_iter(
            kept.iter().flat_map(|digest| before.indexes_of(digest)),
        ));
        let children = kept
            .iter()
            .flat_map(|digest| &before.images[*digest].children);
        kept.extend(Vec::from_iter(children.map(|child| &child.digest)));

        let others = before.images.keys().filter(|digest| !kept.contains(digest));
        self.remove_images(&others.cloned().collect());
        self.contents.tags.clear();
        for digest in kept {
            let Some(image) = self.contents.images.get_mut(digest).map(Arc::make_mut) else {
                continue;
            };
            image.is_retired = true;
            if let Some(report) = image.scan.take().as_ref().and_then(Scan::report) {
                self.registry.remove_reference(report, self.at);
            }
        }
        for (digest, link) in &self.contents.links.clone() {
            if link.references == 0 {
                self.remove_link(digest);
            }
        }
    }

    fn remove_images(&mut self, digests: &BTreeSet<Digest>) {
        for (tag, digest) in &self.contents.tags.clone() {
            if digests.contains(digest) {
                self.contents.tags.remove(tag);
            }
        }
        for digest in digests {
            let Some(image) = self.contents.images.remove(digest) else {
                continue;
            };
            for own in image.scan.iter().filter_map(Scan::report).chain([digest]) {
                self.registry.remove_reference(own, self.at);
            }
            // Keep the links for a grace period, so a pull that has already fetched the manifest can finish.
            for blob in &image.blobs {
                let link = &mut self.contents.links[blob];
                link.references -= 1;
                link.needed_at = self.at;
            }
        }
    }

    fn users(&self) -> Users {
        Users::for_repository(self.state, self.name)
    }

    fn check_room(&self, count: usize, max: usize, what: &str) -> Result<(), Rejection> {
        if count < max {
            return Ok(());
        }
        let message = format!(
            "Repository {} has {max} {what} already; delete some, or give it a lifecycle policy.",
            self.name
        );
        Err(Rejection::limit_exceeded(message))
    }
}
