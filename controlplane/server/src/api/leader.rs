//! Passes calls on that only the leader can answer.
//!
//! Who uses the socket of this host has no certificate for other servers, and cannot turn to the leader itself.

use tonic::Request;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;

use crate::authorize::Caller;
use crate::log::Leadership;
use crate::raft::Node;

/// Says that another server passes a call on: it goes no further.
const PASSED_ON: &str = "roadstead-passed-on";

/// Names who has asked the server that passes a call on.
const CALLER: &str = "roadstead-caller";

/// Returns the way to the leader and the request for it, when a caller on this host asks a server that does not lead.
pub(crate) async fn elsewhere<T>(
    node: &Node,
    request: Request<T>,
) -> Result<(Channel, Request<T>), Request<T>> {
    if !matches!(Caller::of(request.extensions()), Caller::Local(_))
        || request.metadata().contains_key(PASSED_ON)
    {
        return Err(request);
    }
    match channel(node).await {
        Some(channel) => Ok((channel, passed_on(request.into_inner()))),
        None => Err(request),
    }
}

/// Connects to another server that leads. The connection is the caller's own: who reads a log slowly must not hold up what
/// servers say to each other.
pub(super) async fn channel(node: &Node) -> Option<Channel> {
    let Leadership::Elsewhere(Some(leader)) = node.leadership() else {
        return None;
    };
    node.connect(&leader).await.ok()
}

/// Returns who asks, also by way of another server, for the log.
pub(super) fn caller<T>(request: &Request<T>) -> String {
    let caller = Caller::of(request.extensions());
    let by_way_of = request.metadata().get(CALLER);
    let passed_on = by_way_of.filter(|_| caller.is_server());
    match passed_on.and_then(|caller| caller.to_str().ok()) {
        Some(caller) => caller.to_owned(),
        None => caller.name(),
    }
}

pub(super) fn passed_on_for<T>(message: T, caller: &str) -> Request<T> {
    let mut request = passed_on(message);
    if let Ok(caller) = caller.parse() {
        request.metadata_mut().insert(CALLER, caller);
    }
    request
}

pub(super) fn passed_on<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    let yes = MetadataValue::from_static("1");
    request.metadata_mut().insert(PASSED_ON, yes);
    request
}
