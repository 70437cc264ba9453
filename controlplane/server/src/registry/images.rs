//! Handles manifest uploads, and the blob checks and mounts that precede them.

use std::collections::BTreeSet;
use std::sync::Arc;

use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::registry::{
    Blob, Contents, Digest, Location, Reference, RepositoryChange, Scan,
};
use roadstead_core::{ClusterState, Exception, Rejection};

use super::Registry;
use super::manifest::{self, Manifest};
use crate::clock;
use crate::error::ApiError;

impl Registry {
    /// Stores a manifest pushed by a client.
    pub(crate) async fn push(
        &self,
        state: &ClusterState,
        repository: &str,
        reference: &Reference,
        manifest: &Manifest,
    ) -> Result<(), ApiError> {
        self.put_image(state, &for_push(state, repository)?, reference, manifest)
            .await
    }

    /// Links a blob from another repository into this one.
    pub(crate) async fn mount(
        &self,
        state: &ClusterState,
        repository: &str,
        digest: &Digest,
    ) -> Result<(), ApiError> {
        for_push(state, repository)?;
        self.change(RepositoryChange::Link(digest.clone()).of(repository))
            .await
            .map(drop)
    }

    /// Returns a blob's size and keeps it from being collected before the manifest arrives, because the client will
    /// skip uploading it.
    pub(crate) async fn promise(
        &self,
        state: &ClusterState,
        repository: &str,
        digest: &Digest,
    ) -> Result<u64, ApiError> {
        let contents = state.repository(repository)?;
        let size = self.reachable(state, &contents, digest)?.size;
        if contents.links[digest]
            .is_garbage(state.registry.settings.grace_period / 10, clock::now())
        {
            self.change(RepositoryChange::Link(digest.clone()).of(repository))
                .await?;
        }
        Ok(size)
    }

    /// Returns a repository's blob. It counts as absent if all its servers are unreachable, so that a push restores it.
    pub(crate) fn reachable<'a>(
        &self,
        state: &'a ClusterState,
        contents: &Contents,
        digest: &Digest,
    ) -> Result<&'a Blob, Rejection> {
        let blob = state.registry.linked_blob(contents, digest)?;
        if blob
            .copies
            .iter()
            .all(|copy| matches!(copy, Location::Server(id) if self.peers.is_away(*id)))
        {
            return Err(Rejection::new(
                Exception::LayersNotFoundException,
                format!("No server that has blob {digest} answers."),
            ));
        }
        Ok(blob)
    }

    pub(crate) async fn manifest(
        self: &Arc<Self>,
        state: &ClusterState,
        digest: &Digest,
    ) -> Result<Manifest, ApiError> {
        Ok(
            Manifest::parse(self.read_whole(state, digest).await?, None)?
                .with_algorithm_of(digest)?,
        )
    }

    pub(super) async fn put_image(
        &self,
        state: &ClusterState,
        repository: &Repository,
        reference: &Reference,
        manifest: &Manifest,
    ) -> Result<(), ApiError> {
        let tag = match reference {
            Reference::Tag(tag) => Some(tag.clone()),
            Reference::Digest(digest) if *digest == manifest.digest => None,
            Reference::Digest(digest) => {
                let message = format!(
                    "The manifest has the digest {}, and not {digest}.",
                    manifest.digest
                );
                return Err(Rejection::new(Exception::InvalidLayerException, message).into());
            }
        };
        let contents = state.repository(&repository.name)?;
        for (digest, descriptor) in manifest.image.blobs.iter().zip(&manifest.blobs) {
            let size = state.registry.linked_blob(&contents, digest)?.size;
            if size != descriptor.size {
                return Err(manifest::invalid(&format!(
                    "blob {digest} has {size} bytes, and not {}",
                    descriptor.size
                ))
                .into());
            }
        }
        let mut image = manifest.image.clone();
        let is_scanned =
            repository.scanning.scan_on_push || state.registry.settings.refused_severity.is_some();
        image.scan = (is_scanned && image.is_runnable).then_some(Scan::Pending);
        let may_move = tag.as_ref().is_some_and(|tag| repository.may_move(tag));
        let digest = Box::pin(self.keep_manifest(manifest)).await?;
        self.change(
            RepositoryChange::PutImage {
                digest,
                image: Arc::new(image),
                tag,
                may_move,
            }
            .of(&repository.name),
        )
        .await
        .map(drop)
    }
}

/// Returns a repository that clients may write to.
pub(crate) fn for_push(state: &ClusterState, name: &str) -> Result<Repository, Rejection> {
    match state.registry.settings.cache_rule(name) {
        Some((rule, _)) => {
            let message = format!(
                "Repository {name} is a cache of {}, and does not accept pushes.",
                rule.address()
            );
            Err(Rejection::new(Exception::OperationNotPermitted, message))
        }
        None => Repository::find(state, name),
    }
}

/// Returns the total size of an image's blobs in bytes, including its children's.
pub(crate) fn size(state: &ClusterState, contents: &Contents, digest: &Digest) -> u64 {
    let own = contents.images.get(digest);
    let children = own
        .iter()
        .flat_map(|image| &image.children)
        .filter_map(|child| contents.images.get(&child.digest));
    let blobs: BTreeSet<_> = own
        .into_iter()
        .chain(children)
        .flat_map(|image| &image.blobs)
        .collect();
    blobs
        .into_iter()
        .filter_map(|digest| state.registry.blobs.get(digest))
        .map(|blob| blob.size)
        .sum()
}
