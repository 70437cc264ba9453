//! Multiplexed connections to HTTP/2 targets such as gRPC servers, using prior knowledge or ALPN.
//!
//! hyper handles framing. Each connection runs as a task on its worker's thread and joins the pool with its first
//! request. It closes once the pool has dropped it and its last request has finished.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use http::header::{AUTHORIZATION, COOKIE, HOST, TE};
use http::uri::{Authority, PathAndQuery, Scheme};
use http::{HeaderValue, Request, Response, Uri, Version, request};
use hyper::body::Incoming;
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use socket2::{SockRef, TcpKeepalive};
use tracing::debug;

use super::pool::PerWorkerPool;
use super::replay::OutgoingBody;
use super::{MAX_HEAD_BYTES, Reach, SendFailure, Stream, TargetRequest};
use crate::hop;

/// The maximum concurrent streams per connection, which most servers allow. If a server allows fewer, h2 queues the
/// rest.
const MAX_STREAMS: u32 = 100;
/// The idle timeout. It can be long, because an HTTP/2 server announces when it closes a connection.
const UNUSED: Duration = Duration::from_secs(60);
/// A host that acknowledges nothing for this long is gone.
const GONE_AFTER: Duration = Duration::from_secs(20);
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How much of a response may be buffered before the client reads it.
const STREAM_WINDOW: u32 = 128 * 1024;
/// Large enough for all streams, so that unread responses do not block the others.
const CONNECTION_WINDOW: u32 = MAX_STREAMS * STREAM_WINDOW;

/// The connections to one target, for each worker.
#[derive(Debug)]
pub(crate) struct Http2Pool(PerWorkerPool<Connection>);

#[derive(Debug, Clone)]
struct Connection {
    requests: SendRequest<OutgoingBody>,
    /// The scheme of its requests.
    scheme: Scheme,
    usage: Arc<Usage>,
}

/// How a connection is used.
#[derive(Debug)]
struct Usage {
    streams: AtomicU32,
    unused_since: Mutex<Instant>,
}

impl Http2Pool {
    pub(crate) fn new(workers: usize) -> Self {
        // The pool needs no limit of its own: it holds only connections needed in the last minute, and requests are
        // limited.
        Self(PerWorkerPool::new(workers, usize::MAX))
    }

    /// Reserves a stream slot on an open connection with spare capacity.
    pub(crate) fn take(&self, worker: usize) -> Option<Http2Connection> {
        self.0.with(worker, |connections| {
            let mut open = connections
                .iter()
                .filter(|connection| !connection.requests.is_closed());
            let with_room =
                open.find(|connection| connection.usage.streams.load(Relaxed) < MAX_STREAMS);
            with_room.map(Connection::enter)
        })
    }

    /// Adds a new connection to the pool, unless `closed`, checked under the lock, reports that the target is draining.
    pub(crate) fn share(
        &self,
        worker: usize,
        connection: &Http2Connection,
        closed: impl Fn() -> bool,
    ) {
        self.0.put(worker, connection.connection.clone(), closed);
    }

    /// Drops connections that are closed, or have been unused for long.
    pub(crate) fn trim(&self, worker: usize) {
        self.0.with(worker, |connections| {
            connections.retain(|connection| {
                !connection.requests.is_closed() && !connection.usage.is_old()
            });
        });
    }

    /// Drops every connection; each ends with its last request.
    pub(crate) fn clear(&self) {
        self.0.clear();
    }
}

impl Usage {
    fn is_old(&self) -> bool {
        self.streams.load(Relaxed) == 0 && self.unused_since.lock().elapsed() >= UNUSED
    }
}

impl Connection {
    fn enter(&self) -> Http2Connection {
        self.usage.streams.fetch_add(1, Relaxed);
        Http2Connection {
            connection: self.clone(),
        }
    }
}

/// A request's stream slot on a connection.
#[derive(Debug)]
pub(crate) struct Http2Connection {
    connection: Connection,
}

impl Drop for Http2Connection {
    fn drop(&mut self) {
        let usage = &self.connection.usage;
        if usage.streams.fetch_sub(1, Relaxed) == 1 {
            *usage.unused_since.lock() = Instant::now();
        }
    }
}

fn keepalive() -> TcpKeepalive {
    TcpKeepalive::new()
        .with_time(PROBE_INTERVAL)
        .with_interval(PROBE_INTERVAL)
}

impl Http2Connection {
    pub(super) async fn new(stream: Stream, address: SocketAddr) -> io::Result<Self> {
        let scheme = match stream {
            Stream::Plain(_) => Scheme::HTTP,
            Stream::Tls(_) => Scheme::HTTPS,
        };
        // Detect dead hosts with TCP keepalive, because gRPC servers would treat HTTP/2 pings as an attack.
        let socket = SockRef::from(stream.tcp());
        socket.set_tcp_keepalive(&keepalive())?;
        socket.set_tcp_user_timeout(Some(GONE_AFTER))?;
        let (requests, connection) = Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_header_list_size(MAX_HEAD_BYTES)
            .handshake(TokioIo::new(stream))
            .await
            .map_err(io::Error::other)?;
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                debug!(target = %address, error = &error as &dyn std::error::Error, "connection broke");
            }
        });
        let usage = Usage {
            streams: AtomicU32::new(0),
            unused_since: Mutex::new(Instant::now()),
        };
        let usage = Arc::new(usage);
        let connection = Connection {
            requests,
            scheme,
            usage,
        };
        Ok(connection.enter())
    }

    /// Sends a request and returns the response. Hold `self` until the response body has been read.
    pub(super) async fn send(
        &mut self,
        request: &TargetRequest<'_>,
    ) -> Result<Response<Incoming>, SendFailure> {
        let request = build(request, self.connection.scheme.clone());
        let sent = self.connection.requests.try_send_request(request).await;
        let mut response = sent.map_err(|failure| {
            let cause = cause(failure.error());
            let reach = if failure.message().is_some() || cause.is_some_and(is_refused) {
                Reach::Declined
            } else if cause.is_some_and(h2::Error::is_reset) {
                Reach::Answered
            } else {
                Reach::Sent
            };
            let error = failure.into_error().into();
            SendFailure { error, reach }
        })?;

        // h2 lets `TE` and repeated lengths through.
        hop::clean_response(response.headers_mut());
        hop::trim(response.headers_mut());
        Ok(response)
    }
}

/// RFC 9113 8.7: a stream that was refused, or is above a GOAWAY's last stream ID, was not processed.
fn is_refused(error: &h2::Error) -> bool {
    error.reason() == Some(h2::Reason::REFUSED_STREAM) || (error.is_go_away() && error.is_remote())
}

/// Returns the HTTP/2 error that made a call fail, if there is one.
fn cause(error: &hyper::Error) -> Option<&h2::Error> {
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        if let Some(error) = error.downcast_ref() {
            return Some(error);
        }
        cause = error.source();
    }
    None
}

fn build(request: &TargetRequest<'_>, scheme: Scheme) -> Request<OutgoingBody> {
    let mut outgoing = request.build();
    *outgoing.version_mut() = Version::HTTP_2;
    *outgoing.uri_mut() = uri(request.head, scheme);

    let headers = outgoing.headers_mut();
    // The host is in the URI.
    headers.remove(HOST);
    for (name, value) in headers.iter_mut() {
        if [AUTHORIZATION, COOKIE].contains(name) {
            // Must not be indexed, by later hops either (RFC 7541 6.2.3 and 7.1.3).
            value.set_sensitive(true);
        }
    }
    // gRPC servers ask for this, and trailers are passed on.
    headers.insert(TE, HeaderValue::from_static("trailers"));
    outgoing
}

/// Builds the request URI, using `Host` as the authority if it is valid (RFC 9113 8.3.1).
fn uri(head: &request::Parts, scheme: Scheme) -> Uri {
    let host = head.headers.get(HOST).map(HeaderValue::as_bytes);
    let authority = host.and_then(|host| Authority::try_from(host).ok());
    let path = match head.uri.path_and_query() {
        Some(path) if path.as_str().starts_with(['/', '*']) => path.clone(),
        // In absolute form, a query may follow the host directly.
        Some(query) => PathAndQuery::try_from(format!("/{query}"))
            .unwrap_or_else(|_too_long| PathAndQuery::from_static("/")),
        None => PathAndQuery::from_static("/"),
    };
    let mut parts = http::uri::Parts::default();
    parts.scheme = Some(scheme);
    parts.authority = Some(authority.unwrap_or_else(|| Authority::from_static("localhost")));
    parts.path_and_query = Some(path);
    Uri::from_parts(parts).expect("all three parts are there")
}
