//! Blobs in containerd's content store.

use std::collections::HashMap;
use std::time::Duration;

use containerd_client::services::v1::content_client::ContentClient;
use containerd_client::services::v1::{
    AbortRequest, InfoRequest, ReadContentRequest, WriteAction, WriteContentRequest,
};
use futures_util::{Stream, StreamExt, TryStreamExt as _, stream};
use oci_spec::image::Descriptor;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use super::client::{Client, ContainerdError, Lease, answer, optional};
use super::image::{ImageError, size};
use crate::runtime::cluster_registry::Chunks;

/// The overall timeout of a pull (ecs-agent: image pull timeout).
const WRITE_DEADLINE: Duration = Duration::from_secs(2 * 3600);
/// The number of chunks queued for containerd. Bounds a pull's memory use.
const QUEUE: usize = 4;
/// containerd updates a write's status for each message, so the small chunks of a download are joined up to this size.
const MIN_MESSAGE_BYTES: usize = 512 << 10;
/// The maximum size of a manifest or configuration. Matches the 4 MiB limit of registries.
pub(super) const MAX_DOCUMENT_SIZE: usize = 4 << 20;

impl Client {
    pub(super) async fn has_blob(&self, digest: &str) -> Result<bool, ContainerdError> {
        let request = InfoRequest {
            digest: digest.to_owned(),
        };
        let info = ContentClient::new(self.channel())
            .info(self.request(request))
            .await;
        Ok(optional(info)?.is_some())
    }

    /// Reads a manifest, an index or a configuration.
    pub(super) async fn read_document(&self, digest: &str) -> Result<Vec<u8>, ImageError> {
        let request = ReadContentRequest {
            digest: digest.to_owned(),
            ..ReadContentRequest::default()
        };
        let read = ContentClient::new(self.channel())
            .read(self.request(request))
            .await;
        let mut chunks = answer(read)?;
        let mut document = Vec::new();
        while let Some(chunk) = chunks.message().await.map_err(ContainerdError::from)? {
            document.extend_from_slice(&chunk.data);
            if document.len() > MAX_DOCUMENT_SIZE {
                return Err(ImageError::TooLarge(digest.to_owned()));
            }
        }
        Ok(document)
    }

    /// Reads a blob in chunks.
    pub(super) fn read_blob(&self, digest: String) -> Chunks {
        let request = self.long(
            ReadContentRequest {
                digest,
                ..ReadContentRequest::default()
            },
            WRITE_DEADLINE,
        );
        let mut content = ContentClient::new(self.channel());
        let opened = stream::once(async move { content.read(request).await });
        opened
            .map_ok(tonic::Response::into_inner)
            .try_flatten()
            .map_ok(|chunk| chunk.data)
            .boxed()
    }

    /// Writes a blob that arrives in chunks. containerd checks its size and digest at the end.
    pub(super) async fn write_blob(
        &self,
        lease: &Lease,
        blob: &Descriptor,
        labels: HashMap<String, String>,
        chunks: impl Stream<Item = Result<Vec<u8>, ImageError>>,
    ) -> Result<(), ImageError> {
        // Use a unique reference, because concurrent pulls may write the same layer. The first commit wins. Data from
        // an interrupted write is collected when its lease ends.
        let reference = format!("roadstead-{:016x}-{}", rand::random::<u64>(), blob.digest());
        let mut content = ContentClient::new(self.channel());
        let (send, receive) = mpsc::channel(QUEUE);
        let request = self.long(ReceiverStream::new(receive), WRITE_DEADLINE);
        let write = async {
            let mut responses = answer(content.write(Self::leased(request, lease)).await)?;
            while responses.message().await?.is_some() {}
            Ok::<_, ContainerdError>(())
        };
        let (fed, committed) = tokio::join!(feed(send, &reference, blob, labels, chunks), write);
        if fed.is_err() {
            // The lease may outlast this attempt. If this fails, the data goes when the lease ends.
            let abort = self.request(AbortRequest { r#ref: reference });
            drop(ContentClient::new(self.channel()).abort(abort).await);
        }
        match committed {
            Ok(()) => fed,
            Err(error) if error.is(Code::AlreadyExists) => Ok(()),
            // Prefer the source's error, which is more useful than a truncated stream.
            Err(error) => fed.and(Err(error.into())),
        }
    }
}

/// Sends the requests of one write. Stops if the receiver is dropped, in which case the response carries the error.
async fn feed(
    send: mpsc::Sender<WriteContentRequest>,
    reference: &str,
    blob: &Descriptor,
    labels: HashMap<String, String>,
    chunks: impl Stream<Item = Result<Vec<u8>, ImageError>>,
) -> Result<(), ImageError> {
    let mut chunks = std::pin::pin!(chunks.fuse());
    let mut offset = 0;
    let message = |action: WriteAction, offset, data| WriteContentRequest {
        action: action.into(),
        r#ref: reference.to_owned(),
        total: size(blob),
        expected: blob.digest().to_string(),
        offset,
        data,
        ..WriteContentRequest::default()
    };
    while let Some(mut chunk) = chunks.try_next().await? {
        while chunk.len() < MIN_MESSAGE_BYTES
            && let Some(more) = chunks.try_next().await?
        {
            chunk.extend(more);
        }
        let length = i64::try_from(chunk.len()).unwrap_or(i64::MAX);
        if send
            .send(message(WriteAction::Write, offset, chunk))
            .await
            .is_err()
        {
            return Ok(());
        }
        offset += length;
    }
    let mut commit = message(WriteAction::Commit, offset, Vec::new());
    commit.labels = labels;
    // If the receiver was dropped, the response carries the error.
    let _ = send.send(commit).await;
    Ok(())
}
