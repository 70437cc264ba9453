//! Registry RPCs between servers. They use separate connections, so that layer transfers never delay raft.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryStreamExt as _};
use parking_lot::Mutex;
use roadstead_core::Rejection;
use roadstead_core::registry::copies;
use roadstead_core::state::registry::{Blob, BlobId, Digest, Location};
use roadstead_proto::raft::blob_copies_client::BlobCopiesClient;
use roadstead_proto::raft::blob_copies_server::BlobCopies;
use roadstead_proto::raft::{
    ContinueUploadRequest, ContinueUploadResponse, CopyChunk, DescribeDiskRequest,
    DescribeDiskResponse, ReadCopyRequest, TakeCopyRequest, TakeCopyResponse,
};
use roadstead_store::blobs::{CHUNK, Chunks};
use roadstead_wire::Fault;
use tokio::time::{Instant, timeout};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use super::{Registry, unavailable};
use crate::error::ApiError;
use crate::raft::within;

const ANSWER_DEADLINE: Duration = Duration::from_secs(5);
/// The base timeout for a copy. Each MiB adds one second.
const COPY_DEADLINE: Duration = Duration::from_secs(30);

/// Connections to the other servers, and their reachability.
#[derive(Debug, Default)]
pub(super) struct Peers {
    channels: Mutex<BTreeMap<u64, Channel>>,
    away_since: Mutex<BTreeMap<u64, Instant>>,
}

impl Peers {
    pub(super) fn is_away(&self, id: u64) -> bool {
        self.away_since.lock().contains_key(&id)
    }

    /// Removes the members that have been unreachable for at least the given time.
    pub(super) fn present(&self, mut members: BTreeSet<u64>, max_wait: Duration) -> BTreeSet<u64> {
        let away = self.away_since.lock();
        members.retain(|id| away.get(id).is_none_or(|since| since.elapsed() < max_wait));
        members
    }

    fn note(&self, id: u64, answers: bool) {
        let mut away = self.away_since.lock();
        if answers {
            away.remove(&id);
        } else {
            away.entry(id).or_insert_with(Instant::now);
            self.channels.lock().remove(&id);
        }
    }
}

impl Registry {
    pub(super) fn members(&self) -> BTreeSet<u64> {
        self.node.members().iter().map(|member| member.id).collect()
    }

    /// Updates each server's reachability, and returns those with free disk space.
    pub(super) async fn probe(&self) -> BTreeSet<u64> {
        let probes = self.members().into_iter().map(|id| async move {
            if id == self.node.id() {
                return self.check_room(0).is_ok().then_some(id);
            }
            let disk = within(ANSWER_DEADLINE, async {
                self.peer(id)
                    .await?
                    .describe_disk(DescribeDiskRequest {})
                    .await
            })
            .await;
            self.peers.note(id, disk.is_ok());
            disk.is_ok_and(|disk| disk.get_ref().has_room).then_some(id)
        });
        join_all(probes).await.into_iter().flatten().collect()
    }

    /// Replicates a blob to a second server and returns its id. A sole voter needs no second copy.
    pub(super) async fn give_copy(
        &self,
        digest: &Digest,
        blob: &Blob,
    ) -> Result<Option<u64>, ApiError> {
        let voters = self
            .node
            .members()
            .into_iter()
            .filter(|member| member.votes && member.id != self.node.id());
        let mut others = copies::ranked(digest, voters.map(|member| member.id));
        others.sort_by_key(|id| {
            (
                self.peers.is_away(*id),
                !blob.copies.contains(&Location::Server(*id)),
            )
        });
        let mut failures = Vec::new();
        for id in others {
            let request = TakeCopyRequest {
                blob: blob.id(digest).to_string(),
                size: blob.size,
                from: self.node.id(),
            };
            let deadline = COPY_DEADLINE + Duration::from_secs(blob.size >> 20);
            match within(deadline, async {
                self.peer(id).await?.take_copy(request).await
            })
            .await
            {
                Ok(_) => return Ok(Some(id)),
                Err(status) => failures.push(format!("server {id}: {}", status.message())),
            }
        }
        if failures.is_empty() {
            return Ok(None);
        }
        Err(unavailable(format!(
            "no second server accepted a copy of blob {digest} ({})",
            failures.join("; ")
        )))
    }

    pub(super) async fn read_copy(
        &self,
        id: u64,
        blob: &BlobId,
        offset: u64,
    ) -> io::Result<Chunks> {
        let failed = |status: Status| {
            let kind = if status.code() == Code::DataLoss {
                io::ErrorKind::InvalidData
            } else {
                io::ErrorKind::Other
            };
            io::Error::new(kind, status.message())
        };
        // Large blobs get their own connection, because a stalled client would exhaust a shared flow-control window.
        let is_short = self
            .node
            .newest()
            .registry
            .blobs
            .get(&blob.digest)
            .is_some_and(|blob| blob.size < CHUNK as u64);
        let opened = async {
            let mut peer = if is_short {
                self.peer(id).await?
            } else {
                BlobCopiesClient::new(self.connect(id).await?)
            };
            peer.read_copy(ReadCopyRequest {
                blob: blob.to_string(),
                offset,
            })
            .await
        };
        Ok(opened
            .await
            .map_err(failed)?
            .into_inner()
            .map_ok(|chunk| chunk.data.into())
            .map_err(failed)
            .boxed())
    }

    /// Forwards an upload step to the server where the upload started.
    pub(super) async fn pass_on(
        &self,
        id: u64,
        request: ContinueUploadRequest,
    ) -> Result<u64, ApiError> {
        let call = async { self.peer(id).await?.continue_upload(request).await };
        let status = match call.await {
            Ok(response) => return Ok(response.into_inner().size),
            Err(status) => status,
        };
        match crate::error::exception(&status).filter(|_| status.code() != Code::Aborted) {
            Some(exception) => Err(Fault::new(exception, status.message()).into()),
            None => Err(unavailable(format!(
                "server {id} has this upload and cannot continue it ({}); push again",
                status.message()
            ))),
        }
    }

    async fn peer(&self, id: u64) -> Result<BlobCopiesClient<Channel>, Status> {
        if let Some(channel) = self.peers.channels.lock().get(&id) {
            return Ok(BlobCopiesClient::new(channel.clone()));
        }
        let channel = self.connect(id).await?;
        self.peers.channels.lock().insert(id, channel.clone());
        Ok(BlobCopiesClient::new(channel))
    }

    async fn connect(&self, id: u64) -> Result<Channel, Status> {
        let member = self
            .node
            .members()
            .into_iter()
            .find(|member| member.id == id);
        let endpoint = member
            .and_then(|member| member.endpoint.parse().ok())
            .ok_or_else(|| Status::unavailable("it is not a member"))?;
        let channel = timeout(ANSWER_DEADLINE, Box::pin(self.node.connect(&endpoint)))
            .await
            .ok()
            .and_then(Result::ok);
        channel.ok_or_else(|| {
            self.peers.note(id, false);
            Status::unavailable(format!("{endpoint} cannot be reached"))
        })
    }
}

/// Serves the other servers.
#[derive(Debug)]
pub(crate) struct PeerRegistryService(pub(crate) Arc<Registry>);

#[tonic::async_trait]
impl BlobCopies for PeerRegistryService {
    type ReadCopyStream = BoxStream<'static, Result<CopyChunk, Status>>;

    async fn describe_disk(
        &self,
        _: Request<DescribeDiskRequest>,
    ) -> Result<Response<DescribeDiskResponse>, Status> {
        Ok(Response::new(DescribeDiskResponse {
            has_room: self.0.check_room(0).is_ok(),
        }))
    }

    async fn read_copy(
        &self,
        request: Request<ReadCopyRequest>,
    ) -> Result<Response<Self::ReadCopyStream>, Status> {
        let ReadCopyRequest { blob, offset } = request.into_inner();
        let chunks = self
            .0
            .disk
            .read(&blob_id(&blob)?.to_string(), offset)
            .await?;
        let chunks = chunks.map_ok(|chunk| CopyChunk { data: chunk.into() });
        Ok(Response::new(
            chunks
                .map_err(|error| Status::data_loss(error.to_string()))
                .boxed(),
        ))
    }

    async fn take_copy(
        &self,
        request: Request<TakeCopyRequest>,
    ) -> Result<Response<TakeCopyResponse>, Status> {
        let TakeCopyRequest { blob, size, from } = request.into_inner();
        self.0
            .take_copy(&blob_id(&blob)?, size, vec![Location::Server(from)])
            .await?;
        Ok(Response::new(TakeCopyResponse {}))
    }

    async fn continue_upload(
        &self,
        request: Request<ContinueUploadRequest>,
    ) -> Result<Response<ContinueUploadResponse>, Status> {
        let ContinueUploadRequest {
            repository,
            upload_id,
            step,
        } = request.into_inner();
        let step = step.ok_or_else(|| {
            Status::unimplemented("this server does not know that step of an upload")
        })?;
        let size = self
            .0
            .upload(&repository, &upload_id)?
            .step_here(step)
            .await?;
        Ok(Response::new(ContinueUploadResponse { size }))
    }
}

fn blob_id(name: &str) -> Result<BlobId, ApiError> {
    Ok(BlobId::parse(name)
        .ok_or_else(|| Rejection::invalid(format!("{name} does not name a blob")))?)
}
