//! Replicated registry metadata: names, references and blob locations.
//!
//! ```text
//! tag ──► image ──► link ──► blob ──► copies on servers, or in a bucket
//! ```
//!
//! A link records that a repository contains a blob. Links and blobs are reference-counted, so `apply` can identify
//! garbage without a scan. Repository settings are stored as a document.

mod blob;
mod image;
pub(crate) mod name;
pub(crate) mod scan;
mod settings;
pub(crate) mod users;

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::document::{DocumentId, DocumentKind};
use crate::advice::CREATE_REPOSITORY;
use crate::{Exception, Rejection, Timestamp};
pub use blob::{Blob, BlobId, Link, Location};
pub use image::{Child, Image};
pub(crate) use name::canonical_address;
pub use name::{
    Digest, ImageName, Reference, check_address, check_repository_name, is_at_ecr, may_be_in_aws,
};
pub use scan::{Advisories, Scan, Severity};
pub use settings::{Bucket, CacheRule, RegistrySettings};
pub use users::{User, Users};

/// All images of a control plane.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Registry {
    pub settings: Arc<RegistrySettings>,
    /// Keyed by name. Contains only repositories that have been pushed to, and deleted ones whose images are still in use.
    pub repositories: OrdMap<String, Contents>,
    pub blobs: OrdMap<Digest, Blob>,
    /// The generation of the newest blob.
    pub generation: u64,
    /// Keyed by distribution release, such as `Debian:12`.
    pub advisories: OrdMap<String, Advisories>,
}

/// The contents of a repository.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Contents {
    pub images: OrdMap<Digest, Arc<Image>>,
    pub tags: OrdMap<String, Digest>,
    pub links: OrdMap<Digest, Link>,
}

/// One write to the registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegistryChange {
    Configure {
        before: Arc<RegistrySettings>,
        after: Arc<RegistrySettings>,
    },
    /// Assigns a blob's generation before any copy is written.
    ReserveBlob {
        digest: Digest,
        size: u64,
    },
    AddCopies {
        blob: BlobId,
        locations: Vec<Location>,
    },
    RemoveCopy {
        blob: BlobId,
        location: Location,
    },
    /// Removes the listed blobs that are still garbage.
    CollectBlobs(Vec<Digest>),
    PutAdvisories {
        release: String,
        digest: Digest,
        count: u64,
    },
    Repository(String, RepositoryChange),
}

/// One write to a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RepositoryChange {
    /// Also restarts the grace period of an existing link.
    Link(Digest),
    Unlink(Digest),
    /// Removes the listed links that are still garbage.
    CollectLinks(Vec<Digest>),
    /// `may_move` allows moving the tag from another image.
    PutImage {
        digest: Digest,
        image: Arc<Image>,
        tag: Option<String>,
        may_move: bool,
    },
    /// Removes a tag but keeps its image.
    Untag(String),
    /// As in ECR, deleting by tag removes the image only if that was its last tag.
    DeleteImage(Reference),
    /// Deletes each listed image that is unused and has not been pushed again since the paired timestamp.
    ExpireImages(Vec<(Digest, Timestamp)>),
    SetScan {
        image: Digest,
        scan: Scan,
    },
    /// `force` deletes its images too, unless one is in use.
    Delete {
        force: bool,
    },
    /// Deletes the repository whatever uses it. The images that services run stay, without tags, until they are unused.
    ForceDelete,
}

impl RepositoryChange {
    /// Wraps this change in a [`RegistryChange`] for `repository`.
    #[must_use]
    pub fn of(self, repository: &str) -> RegistryChange {
        RegistryChange::Repository(repository.to_owned(), self)
    }
}

impl ClusterState {
    /// Returns a repository's contents.
    ///
    /// # Errors
    /// Fails if the repository does not exist.
    pub fn repository(&self, name: &str) -> Result<Contents, Rejection> {
        if !self.documents.contains_key(&document(name)) {
            return Err(unknown_repository(name));
        }
        Ok(self
            .registry
            .repositories
            .get(name)
            .cloned()
            .unwrap_or_default())
    }

    /// Returns the images that outlive a deleted repository. Only hosts can pull them.
    #[must_use]
    pub fn deleted_repository(&self, name: &str) -> Option<Contents> {
        let contents = self.registry.repositories.get(name)?;
        (!self.documents.contains_key(&document(name))).then(|| contents.clone())
    }
}

/// An in-progress change to a repository.
pub(crate) struct Edit<'a> {
    /// The state before the change.
    pub(crate) state: &'a ClusterState,
    pub(crate) registry: &'a mut Registry,
    pub(crate) name: &'a str,
    pub(crate) contents: Contents,
    pub(crate) at: Timestamp,
}

impl Edit<'_> {
    /// Returns the repository's new contents, or `None` if it was deleted.
    pub(crate) fn apply(mut self, change: RepositoryChange) -> Result<Option<Contents>, Rejection> {
        match change {
            RepositoryChange::Link(digest) => self.link(digest)?,
            RepositoryChange::Unlink(digest) => self.unlink(&digest)?,
            RepositoryChange::CollectLinks(digests) => self.collect_links(&digests),
            RepositoryChange::PutImage {
                digest,
                image,
                tag,
                may_move,
            } => {
                self.put_image(&digest, image)?;
                if let Some(tag) = tag {
                    self.tag(tag, digest, may_move)?;
                }
            }
            RepositoryChange::Untag(tag) => self.untag(&tag)?,
            RepositoryChange::DeleteImage(reference) => self.delete_image(&reference)?,
            RepositoryChange::ExpireImages(images) => self.expire(&images),
            RepositoryChange::SetScan { image, scan } => self.set_scan(&image, scan)?,
            RepositoryChange::Delete { force } => return self.clear(force).map(|()| None),
            RepositoryChange::ForceDelete => self.keep_only_deployed(),
        }
        Ok(Some(self.contents))
    }
}

/// Returns ECR's error for a repository that does not exist.
#[must_use]
pub fn unknown_repository(name: &str) -> Rejection {
    let message = format!(
        "The repository with name '{name}' does not exist in the registry; {CREATE_REPOSITORY}"
    );
    Rejection::new(Exception::RepositoryNotFoundException, message)
}

pub(crate) fn document(name: &str) -> DocumentId {
    DocumentId::new(DocumentKind::Repository, name)
}
