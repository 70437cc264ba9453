//! A server as a client of its own socket: the call goes the way of one by `ctl`, also on to the leader.

use std::path::Path;

use roadstead_client::Endpoint;
use roadstead_proto::console::console_client::ConsoleClient;
use tonic::Status;

/// Makes a new connection, so that a slow reader holds up no other.
pub(crate) async fn console(socket: &Path) -> Result<ConsoleClient, Status> {
    let channel = Endpoint::Unix(socket.to_owned()).connect(None).await;
    channel
        .map(ConsoleClient::new)
        .map_err(|error| Status::unavailable(error.to_string()))
}
