//! Raft's transport: one automatically reconnecting gRPC channel per member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::{RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, LogId, Vote};
use parking_lot::Mutex;
use roadstead_client::{Credentials, Endpoint, EndpointError, ReachError};
use roadstead_core::format::MIN_RUNNING_FORMAT;
use roadstead_core::msgpack;
use roadstead_proto::raft::raft_client::RaftClient;
use roadstead_proto::raft::{Payload, ProgressRequest, ProgressResponse};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use tracing::warn;

use super::hearing::PeerReachability;
use super::{MemberId, Node, TypeConfig, decode, encode, size};
use crate::pki::renewal::REVOKED;

/// The largest message between members: a chunk of a snapshot or a batch of entries.
pub(crate) const MAX_MESSAGE: usize = 64 << 20;
/// An append of this many bytes may exceed openraft's timeout of one heartbeat interval.
const LARGE_APPEND: usize = 8 << 10;
const LARGE_APPEND_DEADLINE: Duration = Duration::from_secs(30);

/// Metadata key for the member that a call is meant for. Its absence from entries and votes identifies a server older than 0.5.0.
const ADDRESSEE: &str = "roadstead-member";

/// Returns a request that only this member accepts. Its address may belong to another server by now.
pub(crate) fn request_for<T>(member: MemberId, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert(ADDRESSEE, member.into());
    request
}

pub(super) fn addressee<T>(request: &Request<T>) -> Option<MemberId> {
    request
        .metadata()
        .get(ADDRESSEE)?
        .to_str()
        .ok()?
        .parse()
        .ok()
}

/// The channels to the members, made when first needed. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Peers {
    /// The runtime that drives the connections.
    thread: Handle,
    channels: Arc<Mutex<BTreeMap<Endpoint, Channel>>>,
    /// `None` on a control plane's first server until raft is running.
    credentials: Arc<Mutex<Option<Arc<Credentials>>>>,
    /// The members whose latest response had a format that can run beside this version.
    supported: Arc<Mutex<BTreeSet<MemberId>>>,
    /// Cancelled when a member reports that this server's certificate is revoked.
    revocation: CancellationToken,
}

impl Peers {
    pub(super) fn on(thread: Handle, credentials: Option<Credentials>) -> Self {
        Self {
            thread,
            channels: Arc::default(),
            credentials: Arc::new(Mutex::new(credentials.map(Arc::new))),
            supported: Arc::default(),
            revocation: CancellationToken::new(),
        }
    }

    fn channel(&self, endpoint: &Endpoint) -> Result<Channel, ReachError> {
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(endpoint) {
            return Ok(channel.clone());
        }
        let _there = self.thread.enter();
        let channel = endpoint.connect_lazily(self.credentials.lock().as_deref())?;
        channels.insert(endpoint.clone(), channel.clone());
        Ok(channel)
    }

    pub(super) fn client(&self, endpoint: &Endpoint) -> Result<RaftClient<Channel>, ReachError> {
        Ok(RaftClient::new(self.channel(endpoint)?)
            .max_decoding_message_size(MAX_MESSAGE)
            .max_encoding_message_size(MAX_MESSAGE))
    }

    /// Asks a member for its progress, and records whether its format is supported.
    pub(super) async fn progress(
        &self,
        id: MemberId,
        endpoint: &Endpoint,
    ) -> Result<ProgressResponse, PeerError> {
        let mut client = self.client(endpoint)?;
        let response = client.progress(request_for(id, ProgressRequest {})).await;
        if response
            .as_ref()
            .is_err_and(|denial| denial.metadata().contains_key(REVOKED))
        {
            self.revocation.cancel();
        }
        let progress = response?.into_inner();

        if progress.format >= MIN_RUNNING_FORMAT {
            self.supported.lock().insert(id);
        } else {
            self.supported.lock().remove(&id);
        }
        Ok(progress)
    }

    /// Returns a client for entries and votes. A member that is too old counts as unreachable, because it would misread the entries.
    pub(super) async fn consensus_client(
        &self,
        id: MemberId,
        endpoint: &Endpoint,
    ) -> Result<RaftClient<Channel>, PeerError> {
        let is_supported = self.supported.lock().contains(&id);
        if !is_supported && Box::pin(self.progress(id, endpoint)).await?.format < MIN_RUNNING_FORMAT
        {
            let error = super::RaftError::UnsupportedServer {
                endpoint: endpoint.to_string(),
            };
            return Err(Status::unavailable(error.to_string()).into());
        }
        Ok(self.client(endpoint)?)
    }
}

impl Node {
    /// Returns a client of another server.
    pub(crate) fn client(
        &self,
        endpoint: &Endpoint,
    ) -> Result<RaftClient<Channel>, super::RaftError> {
        self.peers.client(endpoint).map_err(unreachable(endpoint))
    }

    /// Returns raft's own channel to another server, for small calls.
    pub(crate) fn channel(&self, endpoint: &Endpoint) -> Result<Channel, super::RaftError> {
        self.peers.channel(endpoint).map_err(unreachable(endpoint))
    }

    /// Opens a connection to another server, separate from raft's channel.
    pub(crate) async fn connect(&self, endpoint: &Endpoint) -> Result<Channel, super::RaftError> {
        let connected = endpoint.connect(self.credentials().as_deref()).await;
        connected.map_err(unreachable(endpoint))
    }

    /// Sets the credentials that this server presents to other servers.
    pub(crate) fn identify(&self, credentials: Credentials) {
        *self.peers.credentials.lock() = Some(Arc::new(credentials));
        // Existing channels would reconnect with the old credentials.
        self.peers.channels.lock().clear();
    }

    /// Waits until another server reports that this one was deleted, or written off by a recovery or a restore.
    pub(crate) async fn revoked(&self) {
        self.peers.revocation.cancelled().await;
    }

    pub(crate) fn credentials(&self) -> Option<Arc<Credentials>> {
        self.peers.credentials.lock().clone()
    }
}

/// Logs the error and makes it retryable, because no request was sent.
fn unreachable(endpoint: &Endpoint) -> impl FnOnce(ReachError) -> super::RaftError {
    move |error| {
        warn!(%endpoint, error = &error as &dyn std::error::Error, "cannot reach a server");
        super::RaftError::NoLeader
    }
}

impl RaftNetworkFactory<TypeConfig> for Peers {
    type Network = Peer;

    async fn new_client(&mut self, target: MemberId, node: &BasicNode) -> Peer {
        Peer {
            target,
            hearing: PeerReachability::for_member(target),
            endpoint: node.addr.parse(),
            peers: self.clone(),
            large: None,
        }
    }
}

/// Another member. Its endpoint comes from the membership and may use a newer version's syntax.
#[derive(Debug)]
pub(crate) struct Peer {
    target: MemberId,
    endpoint: Result<Endpoint, EndpointError>,
    peers: Peers,
    hearing: PeerReachability,
    large: Option<LargeAppend>,
}

/// An append that keeps running after openraft times out. When openraft retries the same entries, it waits for this
/// call instead. If each retry started over, the entries would never arrive.
#[derive(Debug)]
struct LargeAppend {
    entries: AppendKey,
    call: AbortOnDropHandle<Result<Response<Payload>, Status>>,
}

/// Identifies a batch of entries: the leader's vote, the preceding log id and the last log id.
type AppendKey = (Vote<MemberId>, Option<LogId<MemberId>>, LogId<MemberId>);

/// An error calling another member.
#[derive(Debug, thiserror::Error)]
pub(super) enum PeerError {
    #[error("the member's endpoint cannot be used")]
    Endpoint(#[from] EndpointError),
    #[error(transparent)]
    Reach(#[from] ReachError),
    #[error("{}", roadstead_client::with_causes(.0))]
    Status(#[from] Status),
    #[error("the member's answer cannot be read")]
    Decode(#[from] msgpack::DecodeError),
    #[error("the request cannot be encoded")]
    Encode(#[from] msgpack::EncodeError),
}

type RpcResult<T, E> = Result<T, RPCError<MemberId, BasicNode, E>>;

impl Peer {
    async fn client(&self) -> Result<RaftClient<Channel>, PeerError> {
        let endpoint = self.endpoint.as_ref().map_err(Clone::clone)?;
        self.peers.consensus_client(self.target, endpoint).await
    }

    /// Sends a request with openraft's deadline. The response encodes the member's entire `Result`.
    async fn ask<Q, T, E, F>(
        &mut self,
        question: &Q,
        option: &RPCOption,
        call: F,
    ) -> RpcResult<T, E>
    where
        Q: Serialize,
        T: DeserializeOwned,
        E: DeserializeOwned + std::error::Error,
        F: AsyncFnOnce(RaftClient<Channel>, Request<Payload>) -> Result<Response<Payload>, Status>,
    {
        self.hearing.asks(Instant::now());
        let exchange = async {
            let mut request = request_for(
                self.target,
                Payload {
                    body: encode(question)?,
                },
            );
            request.set_timeout(option.hard_ttl());
            let client = self.client().await?;
            let answer = call(client, request).await?.into_inner();
            Ok::<Result<T, E>, PeerError>(decode(&answer.body)?)
        };
        let answered = exchange.await;
        self.conclude(answered)
    }

    async fn append_large(
        &mut self,
        entries: AppendKey,
        rpc: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<Payload, PeerError> {
        let large = match &mut self.large {
            Some(large) => large,
            None => {
                let mut client = self.client().await?;
                let body = encode(rpc)?;
                let mut request = request_for(self.target, Payload { body });
                request.set_timeout(LARGE_APPEND_DEADLINE);
                let call = roadstead_client::spawn(async move { client.append(request).await });
                let call = AbortOnDropHandle::new(call);
                self.large.insert(LargeAppend { entries, call })
            }
        };
        let answer = (&mut large.call).await;
        self.large = None;
        let answer = answer.map_err(|ended| Status::cancelled(ended.to_string()))?;
        Ok(answer?.into_inner())
    }

    fn conclude<T, E: std::error::Error>(
        &mut self,
        answered: Result<Result<T, E>, PeerError>,
    ) -> RpcResult<T, E> {
        match &answered {
            Ok(_) => self.hearing.record_response(Instant::now()),
            Err(error) => drop(self.hearing.missed(&error.to_string(), Instant::now())),
        }
        match answered {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(refusal)) => Err(RPCError::RemoteError(RemoteError::new(
                self.target,
                refusal,
            ))),
            Err(PeerError::Status(status)) if status.code() == Code::Unavailable => {
                Err(RPCError::Unreachable(Unreachable::new(&status)))
            }
            Err(error) => Err(RPCError::Network(NetworkError::new(&error))),
        }
    }
}

impl RaftNetwork<TypeConfig> for Peer {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<AppendEntriesResponse<MemberId>, RaftError<MemberId>> {
        if let Some(last) = rpc.entries.last() {
            let entries = (rpc.vote, rpc.prev_log_id, last.log_id);
            self.large.take_if(|large| large.entries != entries);
            if self.large.is_some() || size(&rpc.entries) > LARGE_APPEND {
                self.hearing.asks(Instant::now());
                let answer = self.append_large(entries, &rpc).await;
                return self.conclude(answer.and_then(|answer| Ok(decode(&answer.body)?)));
            }
        }
        self.ask(&rpc, &option, async |mut client, request| {
            client.append(request).await
        })
        .await
    }

    async fn install_snapshot(
        &mut self,
        rpc: InstallSnapshotRequest<TypeConfig>,
        option: RPCOption,
    ) -> RpcResult<InstallSnapshotResponse<MemberId>, RaftError<MemberId, InstallSnapshotError>>
    {
        self.ask(&rpc, &option, async |mut client, request| {
            client.install_snapshot(request).await
        })
        .await
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<MemberId>,
        option: RPCOption,
    ) -> RpcResult<VoteResponse<MemberId>, RaftError<MemberId>> {
        self.ask(&rpc, &option, async |mut client, request| {
            client.vote(request).await
        })
        .await
    }
}

/// Limits the duration of a call to another server.
pub(crate) async fn within<T>(
    deadline: Duration,
    call: impl Future<Output = Result<T, Status>>,
) -> Result<T, Status> {
    let response = tokio::time::timeout(deadline, call).await;
    response.map_err(|_| Status::deadline_exceeded("the server does not respond"))?
}
