//! Blobs, their copies, and the links from repositories to blobs.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Contents, Edit, Registry};
use crate::state::registry::Digest;
use crate::{Exception, Rejection, Timestamp};

/// Minimum time allowed for writing a blob's first copies.
const MIN_UPLOAD_GRACE: Duration = Duration::from_hours(1);

/// Where a copy of a blob is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Location {
    Server(u64),
    Bucket,
}

/// A layer, image configuration, manifest, scan report or set of advisories.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blob {
    pub size: u64,
    pub generation: u64,
    pub copies: Vec<Location>,
    /// Invariant: equals the number of links, images, scans and advisories that reference the blob.
    pub references: u32,
    /// Start of the garbage collection grace period.
    pub needed_at: Timestamp,
}

/// Identifies a blob's files. A blob that is collected and pushed again gets a new generation, so a delayed deletion
/// cannot remove the new files.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BlobId {
    pub digest: Digest,
    pub generation: u64,
}

/// Records that a repository contains a layer or an image configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Link {
    /// Invariant: equals the number of references from the repository's images.
    pub references: u32,
    /// Start of the garbage collection grace period.
    pub needed_at: Timestamp,
}

impl fmt::Display for Location {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(id) => write!(formatter, "server {id}"),
            Self::Bucket => formatter.write_str("bucket"),
        }
    }
}

impl BlobId {
    /// Parses a blob file name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        let (hex, generation) = name.split_once('.')?;
        Some(Self {
            digest: Digest::of_hex(hex).ok()?,
            generation: generation.parse().ok()?,
        })
    }
}

impl fmt::Display for BlobId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.digest.hex(), self.generation)
    }
}

impl Blob {
    /// Returns whether the blob is in the bucket, and so survives the loss of all servers.
    #[must_use]
    pub fn is_in_bucket(&self) -> bool {
        self.copies.contains(&Location::Bucket)
    }

    /// Returns the name of its files.
    #[must_use]
    pub fn id(&self, digest: &Digest) -> BlobId {
        BlobId {
            digest: digest.clone(),
            generation: self.generation,
        }
    }

    pub(crate) fn is_garbage(&self, grace: Duration, now: Timestamp) -> bool {
        let grace = if self.copies.is_empty() {
            grace.max(MIN_UPLOAD_GRACE)
        } else {
            grace
        };
        self.references == 0 && now.since(self.needed_at) >= grace
    }
}

impl Link {
    /// Returns whether the link has been unreferenced for at least `grace`.
    #[must_use]
    pub fn is_garbage(&self, grace: Duration, now: Timestamp) -> bool {
        self.references == 0 && now.since(self.needed_at) >= grace
    }
}

impl Registry {
    /// Returns a blob. A blob with no copies is treated as missing, so that the next push restores it.
    ///
    /// # Errors
    /// Fails if the blob is missing.
    pub fn blob(&self, digest: &Digest) -> Result<&Blob, Rejection> {
        self.blobs
            .get(digest)
            .filter(|blob| !blob.copies.is_empty())
            .ok_or_else(|| unknown(digest))
    }

    /// Returns a blob of one repository.
    ///
    /// # Errors
    /// Fails when that repository does not have it.
    pub fn linked_blob(&self, contents: &Contents, digest: &Digest) -> Result<&Blob, Rejection> {
        contents.links.get(digest).ok_or_else(|| unknown(digest))?;
        self.blob(digest)
    }

    pub(crate) fn reserve(&mut self, digest: Digest, size: u64, at: Timestamp) {
        let blob = self.blobs.entry(digest).or_insert_with(|| {
            self.generation += 1;
            Blob {
                size,
                generation: self.generation,
                copies: Vec::new(),
                references: 0,
                needed_at: at,
            }
        });
        blob.needed_at = blob.needed_at.max(at);
    }

    pub(crate) fn add_copies(
        &mut self,
        id: &BlobId,
        locations: Vec<Location>,
        at: Timestamp,
    ) -> Result<(), Rejection> {
        let blob = self.of_generation(id)?;
        blob.copies.extend(locations);
        blob.copies.sort();
        blob.copies.dedup();
        blob.needed_at = blob.needed_at.max(at);
        Ok(())
    }

    pub(crate) fn remove_copy(&mut self, id: &BlobId, location: Location) -> Result<(), Rejection> {
        self.of_generation(id)?
            .copies
            .retain(|copy| *copy != location);
        Ok(())
    }

    pub(crate) fn collect(&mut self, digests: &[Digest], at: Timestamp) {
        for digest in digests {
            if self
                .blobs
                .get(digest)
                .is_some_and(|blob| blob.is_garbage(self.settings.grace_period, at))
            {
                self.blobs.remove(digest);
            }
        }
    }

    pub(super) fn add_reference(&mut self, digest: &Digest) -> Result<(), Rejection> {
        self.blob(digest)?;
        self.blobs[digest].references += 1;
        Ok(())
    }

    pub(super) fn remove_reference(&mut self, digest: &Digest, needed_at: Timestamp) {
        if let Some(blob) = self.blobs.get_mut(digest) {
            blob.references -= 1;
            blob.needed_at = blob.needed_at.max(needed_at);
        }
    }

    fn of_generation(&mut self, id: &BlobId) -> Result<&mut Blob, Rejection> {
        let blob = self
            .blobs
            .get_mut(&id.digest)
            .filter(|blob| blob.generation == id.generation);
        blob.ok_or_else(|| {
            Rejection::stale(format!(
                "blob {} was collected meanwhile; push it again",
                id.digest
            ))
        })
    }
}

impl Edit<'_> {
    pub(super) fn link(&mut self, digest: Digest) -> Result<(), Rejection> {
        if !self.contents.links.contains_key(&digest) {
            self.registry.add_reference(&digest)?;
        }
        self.contents.links.entry(digest).or_default().needed_at = self.at;
        Ok(())
    }

    pub(super) fn unlink(&mut self, digest: &Digest) -> Result<(), Rejection> {
        self.contents
            .links
            .get(digest)
            .ok_or_else(|| unknown(digest))?;
        if let Some((image, _)) = self
            .contents
            .images
            .iter()
            .find(|(_, image)| image.blobs.contains(digest))
        {
            let message =
                format!("Blob {digest} is a part of image {image}; delete that image first.");
            return Err(Rejection::new(Exception::ResourceInUse, message));
        }
        self.remove_link(digest);
        Ok(())
    }

    pub(super) fn collect_links(&mut self, digests: &[Digest]) {
        let grace = self.registry.settings.grace_period;
        for digest in digests {
            if self
                .contents
                .links
                .get(digest)
                .is_some_and(|link| link.is_garbage(grace, self.at))
            {
                self.remove_link(digest);
            }
        }
    }

    pub(super) fn remove_link(&mut self, digest: &Digest) {
        if let Some(link) = self.contents.links.remove(digest) {
            self.registry.remove_reference(digest, link.needed_at);
        }
    }
}

fn unknown(digest: &Digest) -> Rejection {
    Rejection::new(
        Exception::LayersNotFoundException,
        format!("The repository does not have blob {digest}; push it first."),
    )
}
