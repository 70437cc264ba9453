//! The request-response loop of one connection.

use std::error::Error;
use std::io;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use http::header::SERVER;
use http::{HeaderMap, HeaderValue, StatusCode};
use tokio::io::{AsyncRead, AsyncWrite};

use super::answer::{Framing, RequestForm};
use super::connection::{Connection, Follows};
use super::exchange::exchange;
use super::linger::LINGER_TIMEOUT;
use super::request::{self, Head, HeadError};
use super::{Listening, PREFACE, Service};
use crate::{Headers, ResponseHead};

/// How the request loop ended.
#[derive(Debug)]
pub(super) enum ConversationEnd<T> {
    /// After the last response, or between requests.
    Closed,
    /// After the last response, while the client may still be sending. Input is drained for at most this long.
    Unread(Duration),
    /// With a switch to another protocol.
    Switched(T),
    /// Before any request: the client speaks HTTP/2.
    Http2,
}

/// Why the request loop failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConversationError {
    #[error("the connection broke")]
    Connection(#[from] io::Error),
    #[error("the response was interrupted")]
    Answer(#[source] Box<dyn Error + Send + Sync>),
    #[error("the response was aborted while the client was not reading")]
    Cut,
}

/// Serves requests until the connection must close or switch protocols.
pub(super) async fn run<S, V>(
    service: &V,
    connection: &mut Connection<S>,
) -> Result<ConversationEnd<V::Tunnel>, ConversationError>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let clock = &service.progress().clock;
    loop {
        let mut looked_at = 0;
        let next = std::future::poll_fn(|cx| poll_head(service, connection, &mut looked_at, cx));
        let head = match next.await {
            Ok(head) => head,
            Err(Stop::Http2) => return Ok(ConversationEnd::Http2),
            Err(Stop::Over) => return Ok(ConversationEnd::Closed),
            Err(Stop::Broken(error)) => return Err(error.into()),
            Err(Stop::Refused(refused)) => {
                refuse(service, connection, refused.status());
                std::future::poll_fn(|cx| connection.poll_send(clock, Follows::Nothing, cx))
                    .await?;
                return Ok(ConversationEnd::Unread(LINGER_TIMEOUT));
            }
        };
        connection.begin();
        if let Some(ended) = exchange(service, connection, head).await? {
            return Ok(ended);
        }
        if !connection.input.is_empty() {
            // Part of the next request has already arrived.
            clock.read(connection.input.len());
        }
    }
}

/// Why no further request head was read.
enum Stop {
    Http2,
    Refused(HeadError),
    Over,
    Broken(io::Error),
}

fn poll_head<S, V>(
    service: &V,
    connection: &mut Connection<S>,
    looked_at: &mut usize,
    cx: &mut Context<'_>,
) -> Poll<Result<Head, Stop>>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let clock = &service.progress().clock;
    loop {
        let may_be_http2 = connection.may_be_http2();
        let input = &mut connection.input;
        // The listener may have closed while the previous response was being sent.
        if input.is_empty() && service.listening() == Listening::Closed {
            return Poll::Ready(Err(Stop::Over));
        }
        let is_preface = may_be_http2 && !input.is_empty() && {
            let begins = &input[..input.len().min(PREFACE.len())];
            PREFACE.starts_with(begins)
        };
        if is_preface && input.len() >= PREFACE.len() {
            return Poll::Ready(Err(Stop::Http2));
        }
        if !is_preface && !input.is_empty() {
            match request::take(input, looked_at, service.settings().most_head_bytes) {
                // Only empty lines arrived, and those do not start a request.
                Ok(None) if input.is_empty() => clock.read_nothing(),
                Ok(None) => {}
                Ok(Some(head)) => return Poll::Ready(Ok(head)),
                Err(refused) => return Poll::Ready(Err(Stop::Refused(refused))),
            }
        }
        match ready!(connection.poll_read(clock, cx)) {
            Ok(0) if connection.input.is_empty() => return Poll::Ready(Err(Stop::Over)),
            Ok(0) => {
                let error = io::ErrorKind::UnexpectedEof.into();
                return Poll::Ready(Err(Stop::Broken(error)));
            }
            Ok(_) => {}
            Err(error) => return Poll::Ready(Err(Stop::Broken(error))),
        }
    }
}

/// Queues a response that has no body and closes the connection.
pub(super) fn refuse<S, V>(service: &V, connection: &mut Connection<S>, status: StatusCode)
where
    V: Service,
{
    service.refused(status);
    let server = HeaderValue::from_static(super::SERVER_NAME);
    let head = ResponseHead {
        status,
        reason: None,
        headers: Headers::Map(HeaderMap::from_iter([(SERVER, server)])),
    };
    let bytes = connection.output.bytes();
    RequestForm::UNKNOWN.encode(&head, Framing::Exact(0), Follows::Nothing, bytes);
}
