//! Connects a server to its own socket. Calls take the same path as those from `ctl`, including forwarding to the
//! leader.

use std::path::Path;

use roadstead_client::Endpoint;
use roadstead_proto::console::console_client::ConsoleClient;
use tonic::Status;
use tonic::transport::Channel;

/// Opens a new connection, so that a slow reader does not block others.
pub(crate) async fn console(socket: &Path) -> Result<ConsoleClient<Channel>, Status> {
    let channel = Endpoint::Unix(socket.to_owned()).connect(None).await;
    channel
        .map(ConsoleClient::new)
        .map_err(|error| Status::unavailable(error.to_string()))
}
