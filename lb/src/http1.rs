//! Serves HTTP/1.1 client connections with hyper.
//!
//! hyper parses requests and frames responses. This module adds what a proxy needs around it: timeouts, the detection
//! of clients that have left, and a careful close. An idle connection gives up its hyper state, which holds 16 KiB of
//! buffers, and keeps only its stream.

mod exchange;
mod stream;

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Instant;

use bytes::{Buf as _, BytesMut};
use http::StatusCode;
use hyper::server::conn::http1::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::time::{sleep_until, timeout};
use tracing::debug;

use crate::client::Responder;
use crate::clock::{Due, Stage, Timer};
use crate::linger::{LINGER_TIMEOUT, SHORT_LINGER_TIMEOUT, farewell, linger};
use crate::proxy::Tunnel;
use exchange::{Exchange, Outcome};
use stream::{ClientStream, poll_append};

/// The connection preface of HTTP/2 (RFC 9113 3.4).
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// hyper cannot respond to a request whose head is incomplete.
const REQUEST_TIMEOUT: &[u8] =
    b"HTTP/1.1 408 Request Timeout\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
/// The size of hyper's buffers for large bodies. Smaller ones need more system calls.
const MAX_BUFFER_BYTES: usize = 128 * 1024;
/// The maximum interval between idle checks of an active connection, as a multiple of `park_after`.
const MAX_PARK_INTERVALS: u32 = 16;

/// The protocols that a client may begin with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opening {
    /// HTTP/1.1, or HTTP/2 with prior knowledge (RFC 9113 3.3).
    Either,
    /// HTTP/1.1 only: over TLS, ALPN has already selected the version.
    Http1,
}

/// A connection that continues with another protocol.
pub(crate) struct Switch<S> {
    pub(crate) stream: S,
    /// Bytes of the new protocol that were already read.
    pub(crate) input: BytesMut,
    /// `None` if the protocol is HTTP/2.
    pub(crate) tunnel: Option<Box<Tunnel>>,
}

/// A connection while hyper does not have it.
struct Parked<S> {
    stream: S,
    /// Bytes that were read, but not parsed.
    input: BytesMut,
    requests: u64,
}

/// Why hyper stops serving a connection.
enum End {
    /// The connection has no request in flight, and is idle or on a closed listener.
    Idle,
    /// The last response has been sent.
    Closed,
    /// The load balancer has sent a last response that the client did not expect.
    Dismissed,
    Upgraded(Box<Tunnel>),
    /// hyper has responded to a request head that it could not parse.
    Rejected(StatusCode),
    HeadTimeout,
    Aborted,
}

/// Serves a connection until it ends or switches to another protocol.
pub(crate) async fn serve<S>(
    responder: &Responder,
    stream: S,
    mut opening: Opening,
) -> Option<Switch<S>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let clock = &responder.progress.clock;
    let mut timer = pin!(sleep_until(clock.latest(Instant::now()).into()));
    let mut timer = Timer::new(timer.as_mut());
    let mut parked = Parked {
        stream,
        input: BytesMut::new(),
        requests: 0,
    };
    loop {
        let request =
            std::future::poll_fn(|cx| parked.poll_request(responder, opening, &mut timer, cx));
        if !request.await {
            farewell(&mut parked.stream).await;
            return None;
        }
        if opening == Opening::Either && parked.input.starts_with(PREFACE) {
            return Some(parked.switch(None));
        }
        opening = Opening::Http1;

        // Boxed, so that an idle connection does not pay for these futures.
        let end;
        (parked, end) = Box::pin(run(responder, parked, &mut timer)).await;
        match end {
            End::Idle => timer.set(clock.latest(Instant::now())),
            end => return Box::pin(parked.close(responder, end)).await,
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Parked<S> {
    /// Waits for the first bytes of a request. Returns false if the connection is finished.
    fn poll_request(
        &mut self,
        responder: &Responder,
        opening: Opening,
        timer: &mut Timer<'_>,
        cx: &mut Context<'_>,
    ) -> Poll<bool> {
        let clock = &responder.progress.clock;
        loop {
            // Empty lines do not start a request (RFC 9112 2.2).
            let line_ends = self.input.iter().take_while(|byte| b"\r\n".contains(byte));
            self.input.advance(line_ends.count());
            let may_become_preface = opening == Opening::Either
                && self.input.len() < PREFACE.len()
                && PREFACE.starts_with(&self.input);
            if !(self.input.is_empty() || may_become_preface) {
                return Poll::Ready(true);
            }

            match poll_append(&mut self.stream, &mut self.input, cx) {
                Poll::Ready(Ok(1..)) => continue,
                Poll::Ready(Ok(0) | Err(_)) => return Poll::Ready(false),
                Poll::Pending => {}
            }

            if responder.client.listener.is_closed() {
                match clock.expects_first_request_until(Instant::now()) {
                    Some(moment) => timer.set(moment),
                    None => return Poll::Ready(false),
                }
            }
            ready!(timer.poll(cx));
            match clock.due(Instant::now()) {
                Due::At(moment) | Due::Expired(moment) => timer.set(moment),
                Due::Over(_) => return Poll::Ready(false),
            }
        }
    }

    fn switch(self, tunnel: Option<Box<Tunnel>>) -> Switch<S> {
        Switch {
            stream: self.stream,
            input: self.input,
            tunnel,
        }
    }

    /// Closes the connection, unless it was upgraded.
    async fn close(mut self, responder: &Responder, end: End) -> Option<Switch<S>> {
        match end {
            End::Upgraded(tunnel) => return Some(self.switch(Some(tunnel))),
            End::Idle | End::Aborted => {}
            End::Rejected(status) => {
                responder.client.count_rejected_head(status);
                linger(self.stream, LINGER_TIMEOUT).await;
            }
            End::HeadTimeout => {
                let status = StatusCode::REQUEST_TIMEOUT;
                responder.client.count_rejected_head(status);
                let response = self.stream.write_all(REQUEST_TIMEOUT);
                let _sent = timeout(SHORT_LINGER_TIMEOUT, response).await;
                linger(self.stream, SHORT_LINGER_TIMEOUT).await;
            }
            End::Closed | End::Dismissed if responder.progress.is_uploading() => {
                linger(self.stream, LINGER_TIMEOUT).await;
            }
            // The client asked to close, so it will send nothing more.
            End::Closed if self.input.is_empty() => farewell(&mut self.stream).await,
            // The client may have sent its next request already.
            End::Closed | End::Dismissed => linger(self.stream, SHORT_LINGER_TIMEOUT).await,
        }
        None
    }
}

/// Lends a connection to hyper until it closes, times out or becomes idle.
async fn run<S>(responder: &Responder, parked: Parked<S>, timer: &mut Timer<'_>) -> (Parked<S>, End)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let (config, clock) = (&responder.client.shared.config, &responder.progress.clock);
    let stream = ClientStream::new(parked.stream, parked.input, &responder.progress);
    let exchange = Exchange::new(parked.requests);
    let service = {
        let (exchange, responder) = (exchange.clone(), responder.clone());
        service_fn(move |request| exchange.clone().respond(responder.clone(), request))
    };
    let mut connection = Builder::new()
        // `ClientStream` detects a client that has left, and tells it from one that waits for its response.
        .half_close(true)
        .header_read_timeout(None)
        .max_header_size(config.max_header_bytes)
        .max_buf_size(config.max_header_bytes.max(MAX_BUFFER_BYTES))
        .serve_connection(TokioIo::new(stream.clone()), service);

    // A connection that stays in use is checked less and less often.
    let mut check_after = config.park_after;
    let now = Instant::now();
    timer.set(clock.latest(now).min(now + check_after));
    let end = std::future::poll_fn(|cx| {
        loop {
            let polled = Pin::new(&mut connection).poll(cx);
            let outcome = exchange.settle(stream.is_flushed());
            if let Some(end) = end(polled, outcome) {
                return Poll::Ready(end);
            }
            if stream.poll_departure(cx).is_ready() {
                return Poll::Ready(End::Aborted);
            }
            let is_idle = clock.stage() == Stage::Idle && stream.is_flushed();
            if is_idle && responder.client.listener.is_closed() {
                return Poll::Ready(End::Idle);
            }

            ready!(timer.poll(cx));
            let now = Instant::now();
            match clock.due(now) {
                Due::At(_) | Due::Over(_) if is_idle && clock.is_unused(now, config.park_after) => {
                    return Poll::Ready(End::Idle);
                }
                Due::At(moment) => {
                    check_after = (2 * check_after).min(MAX_PARK_INTERVALS * config.park_after);
                    timer.set(moment.min(now + check_after));
                }
                Due::Expired(moment) => timer.set(moment),
                Due::Over(Stage::Head) if stream.is_flushed() => {
                    return Poll::Ready(End::HeadTimeout);
                }
                Due::Over(_) => return Poll::Ready(End::Aborted),
            }
        }
    })
    .await;

    // The copy lets go of hyper's buffer.
    let unparsed = connection.into_parts().read_buf;
    let (stream, unread) = stream.into_parts();
    let parked = Parked {
        stream,
        input: BytesMut::from_iter([unparsed, unread.freeze()].concat()),
        requests: exchange.requests(),
    };
    (parked, end)
}

/// Returns how the connection ends, given what hyper and the current response report.
fn end(polled: Poll<hyper::Result<()>>, outcome: Option<Outcome>) -> Option<End> {
    let error = match (outcome, polled) {
        (Some(Outcome::Upgraded(tunnel)), _) => return Some(End::Upgraded(tunnel)),
        (Some(Outcome::Dismissed), _) => return Some(End::Dismissed),
        (Some(Outcome::Aborted), _) => return Some(End::Aborted),
        (None, Poll::Pending) => return None,
        (None, Poll::Ready(Ok(()))) => return Some(End::Closed),
        (None, Poll::Ready(Err(error))) => error,
    };

    // Disconnects and malformed input are routine, and an operator cannot act on them.
    debug!(
        error = &error as &dyn std::error::Error,
        "client connection broke"
    );
    Some(if error.is_parse_too_large() {
        End::Rejected(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE)
    } else if error.is_parse() && !error.is_parse_version_h2() {
        End::Rejected(StatusCode::BAD_REQUEST)
    } else {
        End::Aborted
    })
}
