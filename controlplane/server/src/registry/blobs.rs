//! Stores blobs on two servers or in the bucket, and reads them from any copy.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use roadstead_client::with_causes;
use roadstead_core::state::registry::{Blob, BlobId, Digest, Location, RegistryChange};
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_store::blobs::{Chunks, Draft};
use tokio::time::timeout;

use super::manifest::Manifest;
use super::{Registry, unavailable};
use crate::disk;
use crate::error::ApiError;

/// Roughly ECR's limit.
const MAX_BLOB_SIZE: u64 = 50 << 30;
/// The idle timeout for reads from a source.
const READ_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

impl Registry {
    /// Stores a draft as a blob that survives the loss of this server.
    pub(super) async fn keep(&self, draft: Draft) -> Result<Digest, ApiError> {
        let (digest, size) = (Digest::of_hex(&draft.hex)?, draft.size);
        let state = self
            .change(RegistryChange::ReserveBlob {
                digest: digest.clone(),
                size,
            })
            .await?;
        let reserved = state.registry.blobs.get(&digest).ok_or_else(|| {
            unavailable(format!(
                "blob {digest} was garbage-collected in the meantime; push it again"
            ))
        })?;
        let blob = reserved.id(&digest);
        let locations = if let Some(bucket) = self.bucket().await? {
            let written = async { bucket.write(&blob.to_string(), draft.read().await?).await };
            written
                .await
                .map_err(|error| self.cannot("write to the bucket", &error))?;
            vec![Location::Bucket]
        } else {
            self.commit(draft, &blob).await?;
            let second = Box::pin(self.give_copy(&digest, reserved)).await?;
            second
                .into_iter()
                .chain([self.node.id()])
                .map(Location::Server)
                .collect()
        };
        self.change(RegistryChange::AddCopies { blob, locations })
            .await?;
        Ok(digest)
    }

    /// Like `keep`, for bytes in memory.
    pub(crate) async fn keep_bytes(&self, bytes: Bytes) -> Result<Digest, ApiError> {
        let draft = self
            .receive(bytes.len() as u64, stream::iter([Ok(bytes)]).boxed())
            .await?;
        self.keep(draft).await
    }

    /// Checks a draft against a digest. The result is named with that digest's algorithm.
    pub(super) async fn verified(
        &self,
        mut draft: Draft,
        expected: &Digest,
    ) -> Result<Draft, ApiError> {
        if expected.is_sha512() {
            draft = draft
                .into_sha512()
                .await
                .map_err(|error| self.cannot("read a blob", &error))?;
        }
        check_digest(&draft, expected)?;
        Ok(draft)
    }

    pub(super) async fn keep_manifest(&self, manifest: &Manifest) -> Result<Digest, ApiError> {
        let draft = self
            .receive(
                manifest.bytes.len() as u64,
                stream::iter([Ok(manifest.bytes.clone())]).boxed(),
            )
            .await?;
        self.keep(self.verified(draft, &manifest.digest).await?)
            .await
    }

    /// Writes at most `size` bytes into a draft.
    pub(super) async fn receive(&self, size: u64, chunks: Chunks) -> Result<Draft, ApiError> {
        check_size(size)?;
        self.check_room(size)?;
        let (mut left, directory) = (size, self.config.data_dir.clone());
        let bounded = chunks.map(move |chunk| {
            let chunk = chunk?;
            // Check again for each chunk, because other writers also use disk space.
            if !disk::has_room_for_images(&directory, 0) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            left = left.checked_sub(chunk.len() as u64).ok_or_else(|| {
                io::Error::other(format!(
                    "it has more than the {size} bytes that were announced"
                ))
            })?;
            Ok(chunk)
        });
        self.disk
            .receive(bounded.boxed())
            .await
            .map_err(|error| self.cannot("take a blob", &error))
    }

    /// Copies a blob from other servers onto this one's disk.
    pub(super) async fn take_copy(
        self: &Arc<Self>,
        blob: &BlobId,
        size: u64,
        from: Vec<Location>,
    ) -> Result<(), ApiError> {
        let draft = self
            .receive(size, self.read_from(blob.clone(), 0..size, from))
            .await?;
        let draft = self.verified(draft, &blob.digest).await?;
        self.commit(draft, blob).await
    }

    pub(super) fn check_room(&self, bytes: u64) -> Result<(), Rejection> {
        let id = self.node.id();
        let directory = &self.config.data_dir;
        let percent = self.config.registry_share;
        let state = self.node.newest();
        let here = state
            .registry
            .blobs
            .values()
            .filter(|blob| blob.copies.contains(&Location::Server(id)));
        let rule = if !disk::has_room_for_images(directory, bytes) {
            format!("{} MiB must stay free", disk::ENOUGH_FOR_IMAGES >> 20)
        } else if here
            .map(|blob| blob.size)
            .sum::<u64>()
            .saturating_add(bytes)
            > disk::share(directory, percent)
        {
            format!("they may take {percent} % of it (registry_share)")
        } else {
            return Ok(());
        };
        let message = format!(
            "The disk of server {id} has no room for images: {rule}. Make room there, or delete images."
        );
        Err(Rejection::new(Exception::LimitExceeded, message))
    }

    /// Reads a range of a blob, failing over to the next source on errors.
    pub(crate) fn read(
        self: &Arc<Self>,
        digest: &Digest,
        blob: &Blob,
        range: Range<u64>,
    ) -> Chunks {
        self.read_from(blob.id(digest), range, blob.copies.clone())
    }

    /// Reads a blob that is known to fit into memory.
    pub(crate) async fn read_whole(
        self: &Arc<Self>,
        state: &ClusterState,
        digest: &Digest,
    ) -> Result<Bytes, ApiError> {
        let blob = state.registry.blob(digest)?;
        let chunks: Result<Vec<_>, _> = self.read(digest, blob, 0..blob.size).try_collect().await;
        Ok(chunks
            .map_err(|error| unavailable(error.to_string()))?
            .concat()
            .into())
    }

    fn read_from(
        self: &Arc<Self>,
        blob: BlobId,
        range: Range<u64>,
        mut sources: Vec<Location>,
    ) -> Chunks {
        sources.sort_by_key(|source| match source {
            Location::Server(id) => (!self.peers.is_away(*id), *id == self.node.id()),
            Location::Bucket => (true, false),
        });
        let reading = BlobReader {
            registry: Arc::clone(self),
            blob,
            range,
            sources,
            open: None,
            failures: Vec::new(),
        };
        stream::try_unfold(reading, BlobReader::next_chunk).boxed()
    }

    async fn open(&self, source: Location, blob: &BlobId, offset: u64) -> io::Result<Chunks> {
        match source {
            Location::Server(id) if id == self.node.id() => {
                self.disk.read(&blob.to_string(), offset).await
            }
            Location::Server(id) => Box::pin(self.read_copy(id, blob, offset)).await,
            Location::Bucket => {
                let bucket = self
                    .bucket()
                    .await
                    .map_err(|refusal| io::Error::other(refusal.into_message()))?;
                bucket
                    .ok_or(io::ErrorKind::NotFound)?
                    .read(&blob.to_string(), offset)
                    .await
            }
        }
    }

    async fn commit(&self, draft: Draft, blob: &BlobId) -> Result<(), ApiError> {
        self.disk
            .commit(draft, &blob.to_string())
            .await
            .map_err(|error| self.cannot("keep a blob", &error))
    }
}

/// An in-progress blob read.
struct BlobReader {
    registry: Arc<Registry>,
    blob: BlobId,
    /// The remaining byte range.
    range: Range<u64>,
    /// The preferred source is last.
    sources: Vec<Location>,
    /// The stream from the last source, once it has returned data.
    open: Option<Chunks>,
    failures: Vec<String>,
}

impl BlobReader {
    async fn next_chunk(mut self) -> io::Result<Option<(Bytes, Self)>> {
        if self.range.is_empty() {
            return Ok(None);
        }
        while let Some(source) = self.sources.last().copied() {
            let was_open = self.open.is_some();
            match timeout(READ_IDLE_TIMEOUT, self.next_of(source))
                .await
                .unwrap_or_else(|elapsed| Err(elapsed.into()))
            {
                Ok(mut chunk) => {
                    chunk.truncate(
                        usize::try_from(self.range.end - self.range.start).unwrap_or(usize::MAX),
                    );
                    self.range.start += chunk.len() as u64;
                    return Ok(Some((chunk, self)));
                }
                // The bytes already returned may be corrupt, so another source cannot resume from here.
                Err(error) if was_open && error.kind() == io::ErrorKind::InvalidData => {
                    return Err(error);
                }
                // The source made progress, so retry it on a new connection.
                Err(_) if was_open => {}
                Err(error) => {
                    self.failures
                        .push(format!("{source}: {}", with_causes(&error)));
                    self.sources.pop();
                }
            }
        }
        Err(io::Error::other(format!(
            "no copy of blob {} can be read ({})",
            self.blob.digest,
            self.failures.join("; ")
        )))
    }

    async fn next_of(&mut self, source: Location) -> io::Result<Bytes> {
        let mut chunks = match self.open.take() {
            Some(chunks) => chunks,
            None => {
                self.registry
                    .open(source, &self.blob, self.range.start)
                    .await?
            }
        };
        let chunk = chunks
            .try_next()
            .await?
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        self.open = Some(chunks);
        Ok(chunk)
    }
}

fn check_digest(draft: &Draft, expected: &Digest) -> Result<(), Rejection> {
    if draft.hex == expected.hex() {
        return Ok(());
    }
    let message = format!(
        "The {} bytes that have come have the digest {}, and not {expected}.",
        draft.size,
        Digest::of_hex(&draft.hex)?
    );
    Err(Rejection::new(Exception::InvalidLayerException, message))
}

pub(super) fn check_size(size: u64) -> Result<(), Rejection> {
    if size <= MAX_BLOB_SIZE {
        return Ok(());
    }
    Err(Rejection::new(
        Exception::LimitExceeded,
        format!("A blob may have {} GiB at most.", MAX_BLOB_SIZE >> 30),
    ))
}
