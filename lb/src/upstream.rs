//! Connections to targets, over HTTP/1.1 or HTTP/2, with or without TLS. hyper speaks both versions.

mod answer;
mod forwarded;
mod http1;
mod http2;
mod pool;
mod replay;
mod request;
mod stream;

use std::io;
use std::net::SocketAddr;

use http::response;

use crate::protocol::Protocol;
use crate::tls::Connector;
pub(crate) use answer::{AnswerError, TargetBody};
pub(crate) use forwarded::{Forwarded, X_FORWARDED_FOR, X_ROADSTEAD_STAY};
pub(crate) use http1::Http1Connection;
pub(crate) use http2::{Http2Connection, Http2Pool};
pub(crate) use pool::Pool;
pub(crate) use replay::ReplayableBody;
pub(crate) use request::TargetRequest;
pub(crate) use stream::Stream;

/// The maximum size of a response head.
const MAX_HEAD_BYTES: u32 = 64 * 1024;

/// A connection to a target, or a stream slot on one.
#[derive(Debug)]
pub(crate) enum TargetConnection {
    /// Boxed, because it is moved often with each request.
    Http1(Box<Http1Connection>),
    Http2(Http2Connection),
}

/// A request failed before a valid response head arrived.
#[derive(Debug)]
pub(crate) struct SendFailure {
    pub(crate) error: AnswerError,
    pub(crate) reach: Reach,
}

/// How far a failed request got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// No byte was sent.
    Unsent,
    /// An HTTP/2 target has reported that it did not process the request.
    Declined,
    /// The connection failed before the first byte of a response.
    Sent,
    /// The target had begun to respond, or has reset the request's stream.
    Answered,
}

impl TargetConnection {
    /// Connects to a target; the caller sets the deadline.
    pub(crate) async fn connect(
        address: SocketAddr,
        connector: Option<&Connector>,
        protocol: Protocol,
    ) -> io::Result<Self> {
        let stream = Stream::connect(address, connector).await?;
        Ok(match protocol {
            Protocol::Http1 => Self::Http1(Http1Connection::new(stream).await?),
            Protocol::Http2 => Self::Http2(Http2Connection::new(stream, address).await?),
        })
    }

    /// Sends a request and returns the response, whose body holds the connection.
    pub(crate) async fn send(
        mut self,
        request: &TargetRequest<'_>,
    ) -> Result<(response::Parts, TargetBody), SendFailure> {
        let response = match &mut self {
            Self::Http1(connection) => connection.send(request).await?,
            Self::Http2(connection) => Box::pin(connection.send(request)).await?,
        };
        request.body.iter().for_each(|body| body.forget());

        let (head, body) = response.into_parts();
        let body = TargetBody::new(request, head.status, body, self);
        Ok((head, body))
    }
}
