//! Downloads a blob from a neighbour or a server, and continues from a server when the connection breaks.

use futures_util::stream::{self, BoxStream, StreamExt as _};
use roadstead_client::proto::agent::blobs_client::BlobsClient;
use roadstead_client::proto::agent::{BlobChunk, BlobSource, ReadBlobRequest};
use roadstead_client::{Endpoint, with_causes};
use tonic::transport::Channel;
use tonic::{Status, Streaming};
use tracing::warn;

use super::{ClusterRegistry, SOURCE_IDLE_TIMEOUT, within};
use crate::network::peers;

struct Download<'a> {
    registry: &'a ClusterRegistry,
    source: &'a BlobSource,
    digest: &'a str,
    max: u64,
    chunks: Streaming<BlobChunk>,
    offset: u64,
    /// The offset at which `chunks` began.
    resumed_at: u64,
}

impl ClusterRegistry {
    /// Streams a blob of at most `max` bytes. The caller must verify its digest.
    pub(crate) async fn read<'a>(
        &'a self,
        source: &'a BlobSource,
        digest: &'a str,
        max: u64,
    ) -> Result<BoxStream<'a, Result<Vec<u8>, Status>>, Status> {
        let download = Download {
            registry: self,
            source,
            digest,
            max,
            chunks: self.open(source, digest, 0).await?,
            offset: 0,
            resumed_at: 0,
        };
        Ok(stream::try_unfold(download, Download::next).boxed())
    }

    async fn open(
        &self,
        source: &BlobSource,
        digest: &str,
        offset: u64,
    ) -> Result<Streaming<BlobChunk>, Status> {
        let request = ReadBlobRequest {
            digest: digest.to_owned(),
            offset,
        };
        let opened = async {
            let mut blobs = BlobsClient::new(Box::pin(self.connect(source)).await?);
            blobs.read_blob(request).await
        };
        Ok(within(SOURCE_IDLE_TIMEOUT, opened).await?.into_inner())
    }

    async fn connect(&self, source: &BlobSource) -> Result<Channel, Status> {
        let credentials = self.control_plane.credentials();
        let credentials = credentials.as_deref();
        if let Some((neighbour, credentials)) = source.neighbour.as_ref().zip(credentials) {
            return peers::connect(neighbour, credentials)
                .await
                .map_err(|error| Status::unavailable(with_causes(&*error)));
        }
        for server in &source.servers {
            if let Ok(endpoint) = server.parse::<Endpoint>()
                && let Ok(channel) = endpoint.connect(credentials).await
            {
                return Ok(channel);
            }
        }
        self.server().await
    }
}

impl Download<'_> {
    async fn next(mut self) -> Result<Option<(Vec<u8>, Self)>, Status> {
        loop {
            match within(SOURCE_IDLE_TIMEOUT, self.chunks.message()).await {
                Ok(None) => return Ok(None),
                Ok(Some(BlobChunk { data })) => {
                    self.offset += data.len() as u64;
                    if self.offset > self.max {
                        return Err(Status::data_loss("the blob exceeds its size limit"));
                    }
                    return Ok(Some((data, self)));
                }
                // A source that has sent nothing is not worth another try.
                Err(status) if self.offset == self.resumed_at => return Err(status),
                Err(status) => Box::pin(self.resume(&status)).await?,
            }
        }
    }

    /// Another neighbour will not do, because it may be reading this blob from this host.
    async fn resume(&mut self, cause: &Status) -> Result<(), Status> {
        warn!(
            digest = self.digest,
            offset = self.offset,
            reason = cause.message(),
            "a download broke; continuing from a server"
        );
        let servers = BlobSource {
            neighbour: None,
            ..self.source.clone()
        };
        self.chunks = self
            .registry
            .open(&servers, self.digest, self.offset)
            .await?;
        self.resumed_at = self.offset;
        Ok(())
    }
}
