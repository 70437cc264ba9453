//! Gives other agents the blobs that this host has fetched from the cluster's registry, and no others.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt as _, TryStreamExt as _};
use parking_lot::Mutex;
use roadstead_client::proto::agent::blobs_server::{Blobs, BlobsServer};
use roadstead_client::proto::agent::{BlobChunk, ReadBlobRequest};
use roadstead_client::{Credentials, accept, with_causes};
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::Server;
use tonic::{Request, Response, Status};
use tracing::warn;

use super::Chunks;
use super::tls::{self, Failure};

/// No task gets it as a host port, because it is that of Amazon ECS's agent.
pub(super) const PORT: u16 = 51678;
const KEEPALIVE: Duration = Duration::from_secs(30);

/// Reads a blob of this host by its digest.
pub(crate) type Content = Box<dyn Fn(String) -> Chunks + Send + Sync>;
/// Serves for as long as it is held.
pub(super) type Listener = AbortOnDropHandle<()>;

struct Neighbours {
    content: Content,
    offered: Arc<Mutex<BTreeSet<String>>>,
}

pub(super) fn listen(
    address: IpAddr,
    credentials: impl Fn() -> Arc<Credentials> + Send + 'static,
    content: Content,
    offered: Arc<Mutex<BTreeSet<String>>>,
) -> Result<Listener, Failure> {
    let listener = std::net::TcpListener::bind((address, PORT))
        .map_err(|error| format!("cannot listen on port {PORT} of {address}: {error}"))?;
    listener.set_nonblocking(true)?;
    let incoming = accept::connections(listener.try_into()?, credentials)?.map(std::io::Result::Ok);
    let server = Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE))
        .add_service(BlobsServer::new(Neighbours { content, offered }));
    Ok(AbortOnDropHandle::new(tokio::spawn(async move {
        if let Err(error) = server.serve_with_incoming(incoming).await {
            warn!(
                error = with_causes(&error),
                "this host gives no more layers to its neighbours"
            );
        }
    })))
}

#[tonic::async_trait]
impl Blobs for Neighbours {
    type ReadBlobStream = BoxStream<'static, Result<BlobChunk, Status>>;

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<Self::ReadBlobStream>, Status> {
        if !request.peer_certs().is_some_and(|chain| {
            chain
                .first()
                .is_some_and(|own| tls::check_is_agent(own).is_ok())
        }) {
            return Err(Status::permission_denied(
                "this needs a certificate as agent",
            ));
        }
        let digest = request.into_inner().digest;
        if !self.offered.lock().contains(&digest) {
            return Err(Status::not_found("this host does not offer that blob"));
        }
        Ok(Response::new(
            (self.content)(digest)
                .map_ok(|data| BlobChunk { data })
                .boxed(),
        ))
    }
}
