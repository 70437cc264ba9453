//! Calls between the servers' log stores. They have their own connections, so that raft's messages never queue behind logs.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use roadstead_client::Endpoint;
use roadstead_core::msgpack;
use roadstead_logs::store::{Listing, Selector, Stored};
use roadstead_logs::{Block, Prefilter};
use roadstead_proto::raft::raft_client::RaftClient;
use roadstead_proto::raft::{Payload, ProgressRequest};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use super::{ContainerLogs, unusable};
use crate::blocking::blocking;
use crate::raft::{MAX_MESSAGE, within};

/// A server that does not respond within this time is skipped, and gets no copies for a while.
const TIMEOUT: Duration = Duration::from_secs(2);
const SILENCE: Duration = Duration::from_secs(10);
/// For a server that is alive, but reads from a cold disk or a bucket.
const INSPECTION_TIMEOUT: Duration = Duration::from_secs(60);
const PING_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Default)]
pub(super) struct Peers {
    clients: Mutex<BTreeMap<Endpoint, RaftClient<Channel>>>,
    silent_until: Mutex<BTreeMap<Endpoint, Instant>>,
}

impl Peers {
    pub(super) fn is_silent(&self, member: &Endpoint) -> bool {
        self.silent_until
            .lock()
            .get(member)
            .is_some_and(|until| Instant::now() < *until)
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Request {
    /// Returns a list of [`Listing`].
    List(List),
    /// Returns an optional [`RawBlock`].
    Block { key: String, offset: u64 },
    /// Returns the server's part of the summary.
    Summary,
    /// Returns the state of an Insights query, if this server runs it.
    Query { id: String, stops: bool },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum List {
    Streams(Selector),
    Blocks(Selector, RangeInclusive<i64>, Prefilter),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RawBlock {
    pub(super) offsets: Range<u64>,
    pub(super) is_compressed: bool,
    #[serde(with = "serde_bytes")]
    pub(super) bytes: Vec<u8>,
}

impl RawBlock {
    pub(super) fn decode(self, multiline: Option<&str>) -> std::io::Result<Block> {
        if self.is_compressed {
            Block::decompress(self.offsets, &self.bytes)
        } else {
            Ok(Block::from_lines(
                self.offsets.start,
                &self.bytes,
                multiline,
            ))
        }
    }
}

impl ContainerLogs {
    /// Serves another server's [`Request`].
    pub(crate) async fn inspect(&self, request: Payload) -> Result<Payload, Status> {
        match msgpack::decode(&request.body)
            .map_err(|error| Status::unimplemented(error.to_string()))?
        {
            Request::List(list) => encode(self.list_here(list).await?).await,
            Request::Block { key, offset } => encode(self.block_here(key, offset).await?).await,
            Request::Summary => encode(self.summary_here().await?).await,
            Request::Query { id, stops } => encode(self.queries.report(&id, stops)).await,
        }
    }

    pub(super) async fn list_here(&self, list: List) -> Result<Vec<Listing>, Status> {
        self.with_store(&self.readers, move |store| {
            Ok(match list {
                List::Streams(selector) => store.streams(&selector),
                List::Blocks(selector, times, prefilter) => {
                    store.list(&selector, &times, &prefilter)
                }
            })
        })
        .await
    }

    pub(super) async fn block_here(
        &self,
        key: String,
        offset: u64,
    ) -> Result<Option<RawBlock>, Status> {
        match self
            .with_store(&self.readers, move |store| store.read(&key, offset))
            .await?
        {
            Some(stored) => self.load(stored).await.map(Some),
            None => Ok(None),
        }
    }

    pub(super) async fn load(&self, stored: Stored) -> Result<RawBlock, Status> {
        Ok(match stored {
            Stored::Plain(part) => RawBlock {
                offsets: part.begin..part.begin + part.lines.len() as u64,
                is_compressed: false,
                bytes: part.lines,
            },
            Stored::Compressed { offsets, bytes } => RawBlock {
                offsets,
                is_compressed: true,
                bytes,
            },
            Stored::Archived {
                offsets,
                object,
                bytes,
            } => RawBlock {
                offsets,
                is_compressed: true,
                bytes: Box::pin(self.download(&object, bytes)).await?,
            },
        })
    }

    /// Returns the other servers that responded, and the listings of this server and of those.
    pub(super) async fn list_everywhere(
        &self,
        list: List,
    ) -> Result<(Vec<Endpoint>, Vec<Vec<Listing>>), Status> {
        let (own, others) = tokio::join!(
            self.list_here(list.clone()),
            self.ask_others(Request::List(list))
        );
        let (members, mut listings): (_, Vec<_>) = others.into_iter().unzip();
        listings.insert(0, own?);
        Ok((members, listings))
    }

    /// Leaves out the servers that do not respond.
    pub(super) async fn ask_others<T: DeserializeOwned + Send + 'static>(
        &self,
        request: Request,
    ) -> Vec<(Endpoint, T)> {
        let request = &request;
        let calls = self
            .node
            .other_endpoints()
            .into_iter()
            .map(|member| async move {
                self.ask(&member, request)
                    .await
                    .map(|response| (member, response))
            });
        join_all(calls).await.into_iter().flatten().collect()
    }

    pub(super) async fn ask<T: DeserializeOwned + Send + 'static>(
        &self,
        member: &Endpoint,
        request: &Request,
    ) -> Result<T, Status> {
        let response = Box::pin(self.exchange(member, request)).await?;
        blocking(move || msgpack::decode(&response.body))
            .await
            .map_err(unusable)
    }

    async fn exchange(&self, member: &Endpoint, request: &Request) -> Result<Payload, Status> {
        let body = msgpack::encode(request).map_err(unusable)?;
        let mut client = self
            .call(member, |client| async { Ok(Response::new(client)) })
            .await?;
        let until_silent = async {
            loop {
                sleep(PING_INTERVAL).await;
                self.call(member, |mut client| async move {
                    client.progress(ProgressRequest {}).await
                })
                .await?;
            }
        };
        let response = tokio::select! {
            response = within(INSPECTION_TIMEOUT, client.inspect_logs(Payload { body })) => response,
            failure = until_silent => failure,
        };
        self.outcome(member, response)
    }

    /// Makes a short call to another server.
    pub(super) async fn call<T, F: Future<Output = Result<Response<T>, Status>>>(
        &self,
        member: &Endpoint,
        call: impl FnOnce(RaftClient<Channel>) -> F,
    ) -> Result<T, Status> {
        let exchange = async { call(Box::pin(self.client(member)).await?).await };
        self.outcome(member, within(TIMEOUT, exchange).await)
    }

    fn outcome<T>(
        &self,
        member: &Endpoint,
        response: Result<Response<T>, Status>,
    ) -> Result<T, Status> {
        if response
            .as_ref()
            .is_err_and(|status| !matches!(status.code(), Code::Internal | Code::Unimplemented))
        {
            // The next connection also picks up a renewed certificate.
            self.peers.clients.lock().remove(member);
            self.peers
                .silent_until
                .lock()
                .insert(member.clone(), Instant::now() + SILENCE);
        }
        response.map(Response::into_inner)
    }

    async fn client(&self, member: &Endpoint) -> Result<RaftClient<Channel>, Status> {
        if let Some(client) = self.peers.clients.lock().get(member) {
            return Ok(client.clone());
        }
        let client = RaftClient::new(self.node.connect(member).await?)
            .max_decoding_message_size(MAX_MESSAGE)
            .max_encoding_message_size(MAX_MESSAGE);
        self.peers
            .clients
            .lock()
            .insert(member.clone(), client.clone());
        Ok(client)
    }
}

async fn encode(response: impl Serialize + Send + 'static) -> Result<Payload, Status> {
    blocking(move || msgpack::encode(&response))
        .await
        .map(|body| Payload { body })
        .map_err(unusable)
}
