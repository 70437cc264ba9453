//! A minimal fake control plane for tests, which serves scripted responses and console streams.

use std::convert::Infallible;
use std::path::Path;
use std::thread::{self, JoinHandle};

use futures_util::{StreamExt as _, stream};
use roadstead_base::connection::Connection;
use roadstead_base::context::Context;
use roadstead_base::output::Format;
use roadstead_base::runtime;
use roadstead_client::proto::console::console_rpc::{ListVolumes, TaskLogs, WatchService};
use roadstead_client::proto::console::{ListVolumesResponse, LogChunk, ServiceView};
use roadstead_client::proto::ecs::DescribeTaskDefinitionResponse;
use roadstead_client::proto::ecs::ecs_rpc::DescribeTaskDefinition;
use roadstead_client::proto::rpc::{Messages, RawCodec};
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::{Response, Status};
use tower::service_fn;

/// The response to each call, and the messages to send on each stream. The streams then stay open.
#[derive(Debug, Default, Clone)]
pub(crate) struct Script {
    pub(crate) views: Vec<Result<ServiceView, Status>>,
    pub(crate) log: Vec<Result<LogChunk, Status>>,
    pub(crate) volumes: ListVolumesResponse,
    pub(crate) definition: DescribeTaskDefinitionResponse,
}

/// Dropping the server closes its connections abruptly, as if it were killed.
#[derive(Debug)]
pub(crate) struct Server {
    stop: CancellationToken,
    thread: Option<JoinHandle<()>>,
}

impl Server {
    /// Starts serving a script, and returns a connection to the server.
    pub(crate) fn start(directory: &Path, script: Script) -> (Self, Connection) {
        let socket = directory.join("server.sock");
        let listener = std::os::unix::net::UnixListener::bind(&socket).unwrap();
        listener.set_nonblocking(true).unwrap();
        let stop = CancellationToken::new();
        let stopped = stop.clone();
        // Use a dedicated runtime, so that stopping it closes all open connections.
        let thread = thread::spawn(move || {
            let serve = async {
                let listener = UnixListenerStream::new(UnixListener::from_std(listener).unwrap());
                let service = service_fn(move |request| Box::pin(answer(script.clone(), request)));
                let server = tonic::transport::Server::builder();
                tokio::select! {
                    served = server.serve_with_incoming(service, listener) => served.unwrap(),
                    () = stopped.cancelled() => {}
                }
                Ok(())
            };
            runtime::block_on(serve).unwrap();
        });
        let endpoint = format!("unix:{}", socket.display()).parse().unwrap();
        let context = Context {
            credentials: None,
            endpoints: vec![endpoint],
            cluster: None,
        };
        let server = Self {
            stop,
            thread: Some(thread),
        };
        (server, Connection::new(context, Format::Json))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
        if let Some(thread) = self.thread.take() {
            thread.join().expect("the server does not panic");
        }
    }
}

async fn answer(
    script: Script,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Infallible> {
    let responses = match request.uri().path() {
        path if path == WatchService.0.path => WatchService.encode(stays_open(script.views)),
        path if path == TaskLogs.0.path => TaskLogs.encode(stays_open(script.log)),
        path if path == ListVolumes.0.path => ListVolumes.encode(script.volumes),
        path if path == DescribeTaskDefinition.0.path => {
            DescribeTaskDefinition.encode(script.definition)
        }
        _ => return Ok(Status::unimplemented("not in this script").into_http()),
    };
    let mut response = Some(Response::new(responses));
    let handler = service_fn(move |_| std::future::ready(Ok(response.take().unwrap())));
    Ok(Grpc::new(RawCodec).server_streaming(handler, request).await)
}

fn stays_open<T: Send + 'static>(script: Vec<Result<T, Status>>) -> Messages<T> {
    Box::pin(stream::iter(script).chain(stream::pending()))
}
