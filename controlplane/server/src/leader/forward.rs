//! Forwards to the leader the calls that only it can answer.
//!
//! A caller on this host's socket has no certificate for other servers, so it cannot call the leader itself.

use bytes::Bytes;
use http::uri::PathAndQuery;
use roadstead_proto::rpc::{self, Incoming, Messages, RawCodec};
use tokio_stream::StreamExt as _;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::access::caller::Caller;
use crate::raft::Node;
use crate::raft::log::Leadership;

/// Large enough for the reports of all load balancers.
pub(crate) const MAX_RESPONSE: usize = 64 << 20;

/// Marks a forwarded call, which is not forwarded again.
const PASSED_ON: &str = "roadstead-passed-on";

/// Names the original caller of a forwarded call.
const CALLER: &str = "roadstead-caller";

pub(crate) fn may_forward(caller: &Caller, metadata: &MetadataMap) -> bool {
    matches!(caller, Caller::Local(_)) && !metadata.contains_key(PASSED_ON)
}

/// Connects to the leader, if it is another server. Each caller gets its own connection, so that a slow log reader
/// cannot block traffic between servers.
pub(crate) async fn channel(node: &Node) -> Option<Channel> {
    let Leadership::Elsewhere(Some(leader)) = node.leadership() else {
        return None;
    };
    node.connect(&leader).await.ok()
}

/// Sends a call to the leader unchanged, and returns the leader's messages.
pub(crate) async fn call(
    leader: Channel,
    path: &'static str,
    incoming: Incoming,
    peer: &str,
) -> Result<Messages<Bytes>, Status> {
    // If the client disconnects, the stream ends without its final message, which the leader detects.
    let messages: Sent = Box::pin(incoming.into_messages().map_while(Result::ok));
    let mut request = passed_on(messages);
    if let Ok(peer) = peer.parse() {
        request.metadata_mut().insert(CALLER, peer);
    }
    let mut leader = rpc::client(leader, MAX_RESPONSE).await?;
    let path = PathAndQuery::from_static(path);
    let response = leader.streaming(request, path, RawCodec).await?;
    Ok(Box::pin(response.into_inner()))
}

type Sent = futures_util::stream::BoxStream<'static, Bytes>;

/// Names the original caller, for logs.
pub(crate) fn peer(caller: &Caller, metadata: &MetadataMap) -> String {
    let forwarded = metadata.get(CALLER).filter(|_| caller.is_server());
    match forwarded.and_then(|peer| peer.to_str().ok()) {
        Some(peer) => peer.to_owned(),
        None => caller.name(),
    }
}

pub(crate) fn passed_on<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let yes = MetadataValue::from_static("1");
    request.metadata_mut().insert(PASSED_ON, yes);
    crate::trace::propagate(request.metadata_mut());
    request
}
