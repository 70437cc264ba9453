//! Serves blobs to other agents. Only blobs that this host fetches from the cluster's registry are served.
//!
//! containerd cannot read a blob before its last byte, so a download is also copied to an unnamed file, which its readers follow.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};

use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use nix::sys::statvfs::statvfs;
use parking_lot::Mutex;
use roadstead_client::proto::agent::blobs_server::Blobs;
use roadstead_client::proto::agent::{BlobChunk, ReadBlobRequest};
use roadstead_client::spawn_blocking;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use super::Chunks;

const CHUNK_BYTES: u32 = 512 << 10;
/// A blob whose copy would leave less of the disk free is served only once it is stored.
const MIN_FREE_PERCENT: u64 = 15;

/// Reads a stored blob by digest.
pub(crate) type Content = Box<dyn Fn(String) -> Chunks + Send + Sync>;

pub(crate) struct Neighbours {
    directory: PathBuf,
    content: OnceLock<Content>,
    /// A copy lasts as long as its download or one of its readers.
    offered: Mutex<BTreeMap<String, Weak<PartialBlob>>>,
}

/// The part of a blob that has arrived.
struct PartialBlob {
    file: File,
    size: u64,
    arrived: watch::Receiver<u64>,
}

/// Writes a download to its copy. Dropping it early fails the readers. The default has no readers, and writes nothing.
#[derive(Default)]
pub(crate) struct Relay(Option<(Arc<PartialBlob>, watch::Sender<u64>)>);

impl std::fmt::Debug for Neighbours {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.offered.fmt(formatter)
    }
}

impl Neighbours {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self {
            directory,
            content: OnceLock::new(),
            offered: Mutex::default(),
        }
    }

    pub(super) fn offer(&self, digest: &str, size: u64, content: Content) -> Relay {
        self.content.get_or_init(|| content);
        let (progress, arrived) = watch::channel(0);
        // Volumes and records are on that disk too.
        let has_room = statvfs(&self.directory).is_ok_and(|disk| {
            let reserve = disk.blocks() / 100 * MIN_FREE_PERCENT;
            disk.blocks_available().saturating_sub(reserve) * disk.fragment_size() >= size
        });
        let file = has_room
            .then(|| tempfile::tempfile_in(&self.directory).ok())
            .flatten();
        let copy = file.map(|file| {
            Arc::new(PartialBlob {
                file,
                size,
                arrived,
            })
        });

        let offer = copy.as_ref().map_or_else(Weak::new, Arc::downgrade);
        self.offered.lock().insert(digest.to_owned(), offer);
        Relay(copy.map(|copy| (copy, progress)))
    }

    fn read(&self, digest: String) -> Option<Chunks> {
        let copy = self.offered.lock().get(&digest)?.upgrade();
        Some(match copy {
            Some(copy) => stream::try_unfold((copy, 0), follow).boxed(),
            None => self.content.get()?(digest),
        })
    }
}

impl Relay {
    /// Copies each chunk as it passes.
    pub(crate) fn tee<'a>(
        &'a mut self,
        chunks: BoxStream<'a, Result<Vec<u8>, Status>>,
    ) -> BoxStream<'a, Result<Vec<u8>, Status>> {
        let copied = stream::try_unfold((self, chunks), |(relay, mut chunks)| async move {
            let Some(chunk) = chunks.try_next().await? else {
                return Ok(None);
            };
            relay.append(&chunk).await;
            Ok(Some((chunk, (relay, chunks))))
        });
        copied.boxed()
    }

    /// A full disk only ends the sharing: the readers continue from a server.
    async fn append(&mut self, chunk: &[u8]) {
        let Some((copy, progress)) = &self.0 else {
            return;
        };
        let (copy, offset, data) = (Arc::clone(copy), *progress.borrow(), chunk.to_vec());
        match spawn_blocking(move || copy.file.write_all_at(&data, offset)).await {
            Ok(Ok(())) => progress.send_modify(|arrived| *arrived += chunk.len() as u64),
            Ok(Err(_)) | Err(_) => self.0 = None,
        }
    }
}

type Position = (Arc<PartialBlob>, u64);

/// Waits for the bytes at `offset`, and reads them.
async fn follow((copy, offset): Position) -> Result<Option<(Vec<u8>, Position)>, Status> {
    if offset >= copy.size {
        return Ok(None);
    }
    let mut arrived = copy.arrived.clone();
    let end = arrived.wait_for(|end| *end > offset).await.map(|end| *end);
    let end = end.map_err(|_| Status::unavailable("this host's own download has failed"))?;

    let length = u32::try_from(end - offset).map_or(CHUNK_BYTES, |left| left.min(CHUNK_BYTES));
    let read = spawn_blocking(move || {
        let mut data = vec![0; length as usize];
        copy.file.read_exact_at(&mut data, offset)?;
        Ok((data, (copy, offset + u64::from(length))))
    });
    let read: io::Result<_> = read.await.map_err(io::Error::other).flatten();
    Ok(Some(read?))
}

#[tonic::async_trait]
impl Blobs for Neighbours {
    type ReadBlobStream = BoxStream<'static, Result<BlobChunk, Status>>;

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<Self::ReadBlobStream>, Status> {
        let chunks = self.read(request.into_inner().digest);
        let chunks =
            chunks.ok_or_else(|| Status::not_found("this host does not offer that blob"))?;
        Ok(Response::new(
            chunks.map_ok(|data| BlobChunk { data }).boxed(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    fn downloading(size: u64) -> (Neighbours, Relay) {
        let neighbours = Neighbours::new("/dev/shm".into());
        let stored = |_| stream::iter([Ok(b"stored".to_vec())]).boxed();
        let relay = neighbours.offer("layer", size, Box::new(stored));
        (neighbours, relay)
    }

    #[tokio::test]
    async fn a_neighbour_reads_a_layer_while_it_arrives() {
        let (neighbours, mut relay) = downloading(5);
        relay.append(b"abc").await;
        let mut chunks = neighbours.read("layer".to_owned()).unwrap();
        assert_eq!(chunks.try_next().await.unwrap().unwrap(), b"abc");
        assert!(chunks.next().now_or_never().is_none());

        relay.append(b"de").await;
        drop(relay);
        assert_eq!(chunks.try_concat().await.unwrap(), b"de");
    }

    #[tokio::test]
    async fn a_failed_download_fails_its_readers() {
        let (neighbours, mut relay) = downloading(5);
        relay.append(b"abc").await;
        let chunks = neighbours.read("layer".to_owned()).unwrap();
        drop(relay);
        let status = chunks.try_concat().await.unwrap_err();
        assert_eq!(status.code(), tonic::Code::Unavailable);
    }

    #[tokio::test]
    async fn a_finished_layer_comes_from_containerd_and_no_other_blob_does() {
        let (neighbours, relay) = downloading(0);
        drop(relay);
        let chunks = neighbours.read("layer".to_owned()).unwrap();
        assert_eq!(chunks.try_concat().await.unwrap(), b"stored");
        assert!(neighbours.read("private".to_owned()).is_none());
    }
}
