//! An HTTP/1.1 client connection to a target, up to any protocol upgrade.
//!
//! The request's task drives I/O in both directions, so the connection needs no task or channel. Idle connections are
//! not polled. If the target closes one, the next request detects it.

mod answer;
#[cfg(test)]
mod fuzz;
mod outgoing;
mod request;
mod upgrade;

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Instant;
use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use http::header::{CONNECTION, UPGRADE};
use http::{HeaderValue, StatusCode};
use http_body::Frame;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::ResponseHead;
use crate::body::Body;
use crate::buffer::{Keep, MIN_READ, ReadSize, poll_read_into};
pub use answer::Malformed;
use answer::{Head, ParsedResponseHead, take_head};
pub use outgoing::{Incomplete, Outgoing, RequestBody};
use outgoing::{Rest, SendError};
pub use request::{Additions, write_header};

/// The underlying stream: TCP or TLS.
pub trait Transport: AsyncRead + AsyncWrite + Unpin {
    /// Returns whether a failed write of `length` bytes has sent nothing that the other side could read.
    fn is_all_or_nothing(&self, length: usize) -> bool;

    /// Returns whether written data is still buffered and needs a flush.
    fn is_unsent(&self) -> bool;

    /// Waits until there may be something to read.
    fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>>;
}

/// An error during a request/response exchange.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    #[error("the connection to the target broke")]
    Target(#[source] io::Error),
    #[error("the target closed the connection")]
    Closed,
    #[error("the target did not answer in HTTP/1.1")]
    Malformed(#[from] Malformed),
    #[error(transparent)]
    Client(Incomplete),
}

/// A failure before the response head arrived.
#[derive(Debug)]
pub struct SendFailure {
    pub error: ExchangeError,
    /// Whether any byte of the request was sent.
    pub sent: bool,
    /// Whether the target had begun to answer.
    pub answered: bool,
}

/// A connection to a target.
pub struct Connection<T, B> {
    transport: T,
    /// Unconsumed input.
    input: BytesMut,
    appetite: ReadSize,
    /// Bytes read since the connection last became idle.
    read: usize,
    /// The unsent request body, which is written while the response is read.
    rest: Rest<B>,
    /// The rest of the response body.
    body: Body,
    /// Whether the connection can carry another exchange after this one.
    reusable: bool,
    /// When the connection became idle, or `None` if it is new.
    unused_since: Option<Instant>,
}

impl<T: Transport, B: RequestBody> Connection<T, B> {
    #[must_use]
    pub fn new(transport: T) -> Self {
        Self {
            transport,
            input: BytesMut::new(),
            appetite: ReadSize::default(),
            read: 0,
            rest: Rest::default(),
            body: Body::NONE,
            reusable: true,
            unused_since: None,
        }
    }

    pub fn transport(&mut self) -> &mut T {
        &mut self.transport
    }

    pub fn transport_ref(&self) -> &T {
        &self.transport
    }

    /// Returns whether the last exchange is over in both directions, and the next may begin.
    pub fn is_idle(&self) -> bool {
        self.reusable && self.is_complete() && self.is_sent() && self.input.is_empty()
    }

    /// Returns whether the whole request has been written and flushed.
    fn is_sent(&self) -> bool {
        self.rest.is_sent() && !self.transport.is_unsent()
    }

    /// Returns whether the whole response has been read.
    pub fn is_complete(&self) -> bool {
        self.body.is_complete()
    }

    /// Returns the remaining length of the response body, if known.
    pub fn length(&self) -> Option<u64> {
        self.body.length()
    }

    /// Marks the connection idle and frees its buffer. Sizes the next read to fit a response as large as the last one.
    pub fn mark_idle(&mut self, now: Instant) {
        self.unused_since = Some(now);
        self.appetite = ReadSize::after(std::mem::take(&mut self.read));
        self.input = BytesMut::new();
    }

    /// Returns when the connection became idle, or `None` if it is new.
    pub fn unused_since(&self) -> Option<Instant> {
        self.unused_since
    }

    /// Sends a request and returns the response head. Interim (1xx) responses are passed to `announce`. Read the body
    /// with [`Connection::poll_frame`].
    ///
    /// # Errors
    /// The error indicates whether the target may have processed the request.
    pub async fn send(
        &mut self,
        outgoing: &mut Outgoing<B>,
        announce: &mut (dyn FnMut(ResponseHead) + Send),
    ) -> Result<Box<ResponseHead>, SendFailure> {
        let mut sending = Sending::default();
        let answered =
            std::future::poll_fn(|cx| self.poll_answer(outgoing, &mut sending, announce, cx));
        match answered.await {
            Ok(mut head) if head.response.status == StatusCode::SWITCHING_PROTOCOLS => {
                self.reusable = false;
                match outgoing.upgrade.as_ref().zip(head.upgrade.take()) {
                    Some((asked, taken)) if upgrade::agree(asked, &taken) => {
                        Ok(with_upgrade(head.response, taken))
                    }
                    Some(_) | None => Err(SendFailure {
                        error: ExchangeError::Malformed(Malformed::Upgrade),
                        sent: true,
                        answered: true,
                    }),
                }
            }
            Ok(head) => {
                let whole = sending.sent == outgoing.head.len() && sending.broken.is_none();
                self.reusable = head.keep_alive && whole;
                if whole {
                    self.rest = std::mem::take(&mut outgoing.body);
                }
                self.body = head.body;
                // In a 426 response, `Upgrade` must be forwarded, because it tells the client which protocol to use
                // (RFC 9110 15.5.22).
                match head.upgrade {
                    Some(protocols) if head.response.status == StatusCode::UPGRADE_REQUIRED => {
                        Ok(with_upgrade(head.response, protocols))
                    }
                    Some(_) | None => Ok(head.response),
                }
            }
            Err(error) => Err(SendFailure {
                error,
                sent: sending.has_sent(),
                answered: sending.answered,
            }),
        }
    }

    fn poll_answer(
        &mut self,
        outgoing: &mut Outgoing<B>,
        sending: &mut Sending,
        announce: &mut (dyn FnMut(ResponseHead) + Send),
        cx: &mut Context<'_>,
    ) -> Poll<Result<Head, ExchangeError>> {
        if sending.broken.is_none() {
            match self.poll_send(outgoing, sending, cx) {
                Poll::Pending | Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(SendError::Client(error))) => {
                    return Poll::Ready(Err(ExchangeError::Client(error)));
                }
                Poll::Ready(Err(SendError::Target(error))) if !sending.has_sent() => {
                    return Poll::Ready(Err(ExchangeError::Target(error)));
                }
                // The target may have answered before it stopped reading.
                Poll::Ready(Err(SendError::Target(error))) => sending.broken = Some(error),
            }
        }
        loop {
            match take_head(&mut self.input, &outgoing.method)? {
                Some(ParsedResponseHead::Final(head)) => return Poll::Ready(Ok(head)),
                Some(ParsedResponseHead::Interim(head)) => {
                    announce(*head);
                    continue;
                }
                None => {}
            }
            let error = match ready!(self.poll_fill(cx)) {
                Ok(0) => None,
                Ok(_) => {
                    sending.answered = true;
                    continue;
                }
                Err(error) => Some(error),
            };
            let error = sending.broken.take().or(error);
            return Poll::Ready(Err(
                error.map_or(ExchangeError::Closed, ExchangeError::Target)
            ));
        }
    }

    fn poll_send(
        &mut self,
        outgoing: &mut Outgoing<B>,
        sending: &mut Sending,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), SendError>> {
        if sending.sent == 0 {
            outgoing.gather(cx).map_err(SendError::Client)?;
        }
        while sending.sent < outgoing.head.len() {
            let left = &outgoing.head[sending.sent..];
            sending.uncertain = !self.transport.is_all_or_nothing(left.len());
            let written = ready!(Pin::new(&mut self.transport).poll_write(cx, left));
            sending.sent += written.map_err(SendError::Target)?;
        }
        outgoing.body.poll_send(&mut self.transport, cx)
    }

    /// Returns the transport and any buffered input after a protocol upgrade.
    pub fn into_tunnel(self) -> (T, BytesMut) {
        (self.transport, self.input)
    }

    /// Polls for the next response body frame, while continuing to send the request body.
    pub fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ExchangeError>>> {
        self.send_on(cx)?;
        loop {
            if let Some(frame) = self.body.next(&mut self.input).map_err(Malformed::from)? {
                return Poll::Ready(Some(Ok(frame)));
            }
            if self.body.is_complete() {
                return Poll::Ready(None);
            }
            match ready!(self.poll_fill(cx)).map_err(ExchangeError::Target)? {
                0 if matches!(self.body, Body::UntilClose) => {
                    self.body = Body::NONE;
                    return Poll::Ready(None);
                }
                0 => return Poll::Ready(Some(Err(ExchangeError::Closed))),
                _ => {}
            }
        }
    }

    /// Sends as much of the remaining request as possible without blocking.
    ///
    /// # Errors
    /// Fails if the client aborted the request, because the target would keep waiting for the rest.
    pub fn send_on(&mut self, cx: &mut Context<'_>) -> Result<(), ExchangeError> {
        if self.is_sent() {
            return Ok(());
        }
        match self.rest.poll_send(&mut self.transport, cx) {
            Poll::Pending | Poll::Ready(Ok(())) => Ok(()),
            Poll::Ready(Err(SendError::Client(error))) => Err(ExchangeError::Client(error)),
            // The target stopped reading, but its response is still valid.
            Poll::Ready(Err(SendError::Target(_))) => {
                self.reusable = false;
                self.rest = Rest::default();
                Ok(())
            }
        }
    }

    /// Reads available input. Returns the byte count, or zero at EOF.
    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        let room = self.appetite.room(self.length());
        if room > MIN_READ {
            // Wait for readiness before allocating a buffer.
            ready!(self.transport.poll_read_ready(cx))?;
        }
        let Self {
            transport, input, ..
        } = self;
        let polled = poll_read_into(transport, input, room, Keep::Together, cx);
        if polled.is_pending() && input.is_empty() {
            // With TLS, readiness does not guarantee data, so free the unused buffer.
            *input = BytesMut::new();
        }
        let read = ready!(polled)?;
        self.appetite.has_read(read, room);
        self.read = self.read.saturating_add(read);
        if room > 2 * MIN_READ && read <= MIN_READ {
            // Copy an unexpectedly short read, so that a slow client does not keep a large buffer alive.
            self.input = BytesMut::from(&self.input[..]);
            self.appetite = ReadSize::default();
        }
        Poll::Ready(Ok(read))
    }
}

/// Adds the upgrade headers that must reach the client to a response head.
fn with_upgrade(mut head: Box<ResponseHead>, protocol: HeaderValue) -> Box<ResponseHead> {
    let upgrade = HeaderValue::from_static("upgrade");
    head.headers.append(CONNECTION, upgrade);
    head.headers.append(UPGRADE, protocol);
    head
}

/// How much of a request was sent.
#[derive(Debug, Default)]
struct Sending {
    /// Bytes of the head that were sent.
    sent: usize,
    /// Whether more may have been sent than is known.
    uncertain: bool,
    /// The write error that stopped sending.
    broken: Option<io::Error>,
    answered: bool,
}

impl Sending {
    /// Returns whether any of the request may have been sent.
    fn has_sent(&self) -> bool {
        self.sent > 0 || self.uncertain
    }
}

impl<T, B> fmt::Debug for Connection<T, B> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Connection")
            .field("body", &self.body)
            .field("reusable", &self.reusable)
            .field("unused_since", &self.unused_since)
            .finish_non_exhaustive()
    }
}
