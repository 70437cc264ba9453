//! The HTTP port, 7480 by default: accepts connections, with TLS for other hosts, and passes each request to its front end.

mod tls;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::{Body, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use roadstead_wire::Fault;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::{debug, info, warn};

use super::console::{self, Console};
use super::websocket::WebSockets;
use super::{aws, oci, prometheus, terminal};
use crate::access::permission::Origin;
use crate::api::Api;
use crate::registry::Address;
use tls::Tls;

/// Body size limit for everything except layer parts. A secret is at most 64 KiB.
pub(super) const MAX_BODY_SIZE: usize = 1 << 20;
/// ECR's 20 MiB limit, plus Base64 overhead.
const MAX_LAYER_PART_SIZE: usize = 28 << 20;
const LAYER_PARTS_AT_ONCE: usize = 8;
const MAX_CONNECTIONS: usize = 1024;
/// Terminal connections do not count toward the connection limit.
const MAX_TERMINALS: usize = 256;
/// Timeout for reading the request head, and again for the body.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(30);
/// Grace period for in-flight requests at shutdown.
const TIME_TO_STOP: Duration = Duration::from_secs(3);
/// Drops clients that stall during the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
const BETWEEN_TRIES: Duration = Duration::from_secs(1);
/// Delay after a failed `accept`, for example when file descriptors run out.
const PAUSE: Duration = Duration::from_millis(100);

/// State shared by all connections.
pub(crate) struct Server {
    pub(crate) api: Api,
    /// This server's Unix socket, used to reach containers.
    pub(crate) socket: PathBuf,
    /// This host's advertised name.
    pub(crate) host: Option<String>,
    pub(crate) stop: CancellationToken,
}

struct Served {
    server: Server,
    tls: Tls,
    terminals: WebSockets,
    console: Console,
    layer_parts: Semaphore,
}

/// Serves until shutdown, then drains in-flight requests. If the port is in use, retries binding while the control
/// plane runs without it.
pub(crate) async fn run(at: SocketAddr, address: Address, server: Server) {
    let mut has_warned = false;
    let listener = loop {
        let error = match TcpListener::bind(at).await {
            Ok(listener) => break listener,
            Err(error) => error,
        };
        if !std::mem::replace(&mut has_warned, true) {
            let error = &error as &dyn std::error::Error;
            warn!(address = %at, error, "AWS's tools cannot reach this server; trying again");
        }
        tokio::select! {
            () = server.stop.cancelled() => return,
            () = tokio::time::sleep(BETWEEN_TRIES) => {}
        }
    };
    if let Ok(local) = listener.local_addr() {
        info!(address = %local, "serving AWS's tools");
        // Cannot fail: this is the only place that sets it.
        let _ = address.set(local);
    }
    let tls = Tls::new(crate::pki::host_names(at.ip(), server.host.as_deref()));
    let terminals = WebSockets::new(MAX_TERMINALS, terminal::MAX_PLUGIN_MESSAGE, &server.stop);
    let served = Served {
        console: Console::new(&server.api, &server.socket, &server.stop),
        server,
        tls,
        terminals,
        layer_parts: Semaphore::new(LAYER_PARTS_AT_ONCE),
    };
    serve(listener, Arc::new(served)).await;
}

async fn serve(listener: TcpListener, served: Arc<Served>) {
    let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let connections = TaskTracker::new();
    loop {
        let place = Arc::clone(&places).acquire_owned();
        let accepted = tokio::select! {
            () = served.server.stop.cancelled() => break,
            accepted = async { (place.await, listener.accept().await) } => accepted,
        };
        match accepted {
            (Ok(place), Ok((stream, from))) => {
                let served = Arc::clone(&served);
                connections.spawn(async move {
                    welcome(stream, from, &served).await;
                    drop(place);
                });
            }
            (Err(_), _) => break,
            (_, Err(error)) => {
                warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot accept a connection to the AWS API"
                );
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
    connections.close();
    connections.wait().await;
}

/// The first byte of a TLS connection.
const HANDSHAKE: u8 = 0x16;

/// Detects TLS and serves the connection. Remote clients must use HTTPS; local ones can also use HTTP on the same port.
async fn welcome(stream: TcpStream, from: SocketAddr, served: &Arc<Served>) {
    let mut first = [0];
    let peeked = tokio::select! {
        peeked = timeout(READ_TIMEOUT, stream.peek(&mut first)) => peeked,
        () = served.server.stop.cancelled() => return,
    };
    if !matches!(peeked, Ok(Ok(1))) {
        return;
    }
    // Disable Nagle's algorithm, so that the end of a blob does not wait for an ACK.
    if let Err(error) = stream.set_nodelay(true) {
        debug!(%from, %error, "a connection may be slow");
    }
    let secure = first == [HANDSHAKE];
    let origin = Origin {
        address: from,
        secure,
    };
    if !secure {
        converse(stream, origin, served).await;
        return;
    }
    match timeout(
        HANDSHAKE_TIMEOUT,
        served.tls.accept(&served.server.api, stream),
    )
    .await
    {
        Ok(Ok(stream)) => converse(stream, origin, served).await,
        Ok(Err(error)) => debug!(%from, %error, "no TLS with one of AWS's tools"),
        Err(_) => debug!(%from, "one of AWS's tools has not ended its handshake"),
    }
}

async fn converse(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    from: Origin,
    served: &Arc<Served>,
) {
    let server = &served.server;
    let service = service_fn(async |request| {
        Ok::<_, Infallible>(if from.is_private() && oci::is_wanted(&request) {
            Box::pin(oci::respond(&server.api, from, request)).await
        } else {
            answer(served, from, request).await.map(oci::whole)
        })
    });
    let connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(READ_TIMEOUT)
        .serve_connection(TokioIo::new(stream), service)
        .with_upgrades();
    let mut connection = std::pin::pin!(connection);
    let ended = tokio::select! {
        ended = &mut connection => ended,
        () = server.stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            match timeout(TIME_TO_STOP, connection).await {
                Ok(ended) => ended,
                Err(_) => return,
            }
        }
    };
    if let Err(error) = ended {
        let from = from.address;
        debug!(%from, %error, "a connection of AWS's tools has ended early");
    }
}

async fn answer(served: &Served, from: Origin, request: Request<Incoming>) -> Response<Vec<u8>> {
    let server = &served.server;
    let is_allowed = from.is_private();
    if is_allowed && terminal::is_wanted(&request) {
        return terminal::begin(server, request, &served.terminals);
    }
    if is_allowed && super::discovery::is_wanted(&request) {
        return super::discovery::respond(&server.api, request.uri().path());
    }
    if console::is_wanted(&request) {
        return served.console.respond(from, request);
    }
    let (head, body) = request.into_parts();
    let is_layer = head
        .headers
        .get("x-amz-target")
        .is_some_and(|target| target.as_bytes().ends_with(b".UploadLayerPart"));
    // Limit concurrent layer parts: each must be fully buffered before its signature can be verified.
    let place = is_layer.then(|| served.layer_parts.try_acquire());
    let largest = if is_layer {
        MAX_LAYER_PART_SIZE
    } else {
        MAX_BODY_SIZE
    };
    let body = if let Some(Err(_)) = place {
        Err(Fault::new(
            "ThrottlingException",
            format!(
                "This server accepts at most {LAYER_PARTS_AT_ONCE} layer parts at a time; try again."
            ),
        ))
    } else if is_allowed {
        read(body, largest).await
    } else {
        let text = "Use https:// to reach this port from other hosts.";
        Err(Fault::new("InvalidRequest", text))
    };
    if prometheus::is_wanted(&head) {
        return prometheus::respond(&server.api, from, &head, body).await;
    }
    aws::respond(&server.api, from, &head, body).await
}

pub(super) async fn read(
    body: impl Body<Error: Into<Box<dyn std::error::Error + Send + Sync>>>,
    largest: usize,
) -> Result<Vec<u8>, Fault> {
    let body = Limited::new(body, largest).collect();
    match timeout(READ_TIMEOUT, body).await {
        Ok(Ok(body)) => Ok(body.to_bytes().into()),
        Ok(Err(error)) => {
            let text = format!(
                "The body of the request cannot be read: {error}; the limit is {} MiB.",
                largest >> 20
            );
            Err(Fault::new("RequestEntityTooLarge", text)
                .with_status(StatusCode::PAYLOAD_TOO_LARGE))
        }
        Err(_) => Err(Fault::new(
            "RequestTimeout",
            "The body of the request did not arrive within 30 s.",
        )),
    }
}
