//! Connections to targets, over HTTP/1.1 or HTTP/2, with or without TLS.

mod answer;
mod forwarded;
mod http2;
mod pool;
mod stream;

use std::io;
use std::net::SocketAddr;

use roadstead_http1::client;

use crate::request_body::RequestBody;
use crate::tls::Connector;
pub(crate) use answer::{AnswerError, TargetBody};
pub(crate) use forwarded::{Forwarded, X_FORWARDED_FOR, X_ROADSTEAD_STAY};
pub(crate) use http2::{Http2Answer, Http2Connection, Http2Pool, Http2Request};
pub(crate) use pool::Pool;
pub(crate) use stream::Stream;

/// A connection to a target that speaks HTTP/1.1.
pub(crate) type Http1Connection = client::Connection<Stream, RequestBody>;

/// Connects to a target; the caller sets the deadline. Boxed, because it is moved often with each request.
pub(crate) async fn connect(
    address: SocketAddr,
    connector: Option<&Connector>,
) -> io::Result<Box<Http1Connection>> {
    let stream = Stream::connect(address, connector).await?;
    Ok(Box::new(client::Connection::new(stream)))
}
