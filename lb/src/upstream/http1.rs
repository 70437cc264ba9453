//! A connection to an HTTP/1.1 target.
//!
//! The request's task drives hyper's connection, which costs less than a task for each connection. Idle connections are
//! not polled. If the target closes one, the pool finds out when it next looks at it.

mod link;
mod upgrade;

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Instant;

use bytes::BytesMut;
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Version};
use hyper::body::{Body as _, Incoming};
use hyper::client::conn::http1::{Builder, Connection, Parts, SendRequest};
use hyper_util::rt::TokioIo;

use super::replay::OutgoingBody;
use super::{AnswerError, MAX_HEAD_BYTES, Reach, SendFailure, Stream, TargetRequest};
use crate::hop;
use link::{Link, LinkedStream};

/// The maximum number of headers in a response.
const MAX_HEADERS: usize = 2048;
/// The size of hyper's buffers for large bodies. Smaller ones need more system calls.
const MAX_BUFFER_BYTES: usize = 128 * 1024;

#[derive(Debug)]
pub(crate) struct Http1Connection {
    requests: SendRequest<OutgoingBody>,
    /// `None` once hyper has finished with the connection.
    running: Option<Connection<TokioIo<LinkedStream>, OutgoingBody>>,
    finished: Option<Parts<TokioIo<LinkedStream>>>,
    link: Arc<Link>,
    /// Wakes `link`.
    waker: Waker,
    pub(super) idle_since: Instant,
}

impl Http1Connection {
    pub(super) async fn new(stream: Stream) -> io::Result<Box<Self>> {
        let link = Arc::new(Link::default());
        let stream = TokioIo::new(LinkedStream::new(stream, Arc::clone(&link)));
        let (requests, running) = Builder::new()
            // RFC 9112 5.1: whitespace before a colon is stripped from responses, but is an error in requests.
            .allow_spaces_after_header_name_in_responses(true)
            .preserve_header_case(true)
            .max_headers(MAX_HEADERS)
            .max_header_size(MAX_HEAD_BYTES as usize)
            .max_buf_size(MAX_BUFFER_BYTES)
            .handshake(stream)
            .await
            .map_err(io::Error::other)?;

        let waker = Waker::from(Arc::clone(&link));
        waker.wake_by_ref();
        Ok(Box::new(Self {
            requests,
            running: Some(running),
            finished: None,
            link,
            waker,
            idle_since: Instant::now(),
        }))
    }

    /// Returns whether the last exchange is over in both directions, and the connection is open and has no unread data,
    /// according to the runtime.
    pub(super) fn is_idle(&mut self) -> bool {
        self.advance();
        self.running.is_some() && self.requests.is_ready() && self.link.is_flushed()
    }

    /// Ends an exchange whose response is complete, and returns whether the connection can be reused.
    pub(super) fn release(&mut self) -> bool {
        // If hyper already waits for the next request, only the channels of the last one have woken it since.
        if self.requests.is_ready() {
            self.link.take_wakeup();
        }
        self.idle_since = Instant::now();
        self.is_idle()
    }

    /// Like [`Self::is_idle`], but asks the kernel.
    pub(crate) fn is_confirmed_idle(&mut self) -> bool {
        self.link.request_check();
        self.is_idle()
    }

    /// Lets hyper move data, if anything that it waits for has happened.
    fn advance(&mut self) {
        let Some(running) = self.running.as_mut().filter(|_| self.link.take_wakeup()) else {
            return;
        };
        // hyper reports errors to the request or to its response's body.
        if running
            .poll_without_shutdown(&mut Context::from_waker(&self.waker))
            .is_ready()
        {
            self.finished = self.running.take().map(Connection::into_parts);
        }
    }

    /// Drives the connection until `poll`, which waits for a response or a part of its body, is ready.
    pub(super) fn drive<T>(
        &mut self,
        cx: &Context<'_>,
        mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.link.detach();
        loop {
            if let Poll::Ready(output) = poll(&mut Context::from_waker(&self.waker)) {
                return Poll::Ready(output);
            }
            if self.link.attach(cx.waker()) {
                return Poll::Pending;
            }
            self.advance();
        }
    }

    pub(super) async fn send(
        &mut self,
        request: &TargetRequest<'_>,
    ) -> Result<Response<Incoming>, SendFailure> {
        // A request with a body does not ask for an upgrade: the target could switch before it has read the body.
        let offer = upgrade::offer(request.head).filter(|_| request.body.is_none());
        self.link.begin_request();
        let mut response = pin!(self.requests.send_request(build(request, offer.clone())));

        let mut received = 0;
        let response = std::future::poll_fn(|cx| {
            let polled = self.drive(cx, |cx| response.as_mut().poll(cx));
            // Interim responses count as traffic, although an HTTP/1.1 client does not get them.
            let before = std::mem::replace(&mut received, self.link.received());
            if polled.is_pending() && received > before {
                request.progress.clock.wrote(&Poll::Ready(Ok(0)));
            }
            polled
        });
        let response = response.await.map_err(AnswerError::from);

        response
            .and_then(|response| clean(response, offer.as_ref()))
            .map_err(|error| SendFailure {
                error,
                reach: match (self.link.has_sent(), self.link.received()) {
                    (false, _) => Reach::Unsent,
                    (true, 0) => Reach::Sent,
                    (true, 1..) => Reach::Answered,
                },
            })
    }

    /// Returns the stream and the bytes already read from it, after a 101 (Switching Protocols).
    pub(crate) fn into_tunnel(self) -> Option<(Stream, BytesMut)> {
        let parts = self.running.map(Connection::into_parts).or(self.finished)?;
        let input = BytesMut::from(&*parts.read_buf);
        Some((parts.io.into_inner().into_inner(), input))
    }
}

/// Adds this hop's framing and upgrade headers to a request.
fn build(request: &TargetRequest<'_>, offer: Option<HeaderValue>) -> Request<OutgoingBody> {
    let mut outgoing = request.build();
    *outgoing.uri_mut() = request.head.uri.clone();

    let has_body = !outgoing.body().is_end_stream();
    let headers = outgoing.headers_mut();
    let expects_body = matches!(
        request.head.method,
        Method::POST | Method::PUT | Method::PATCH
    );
    if has_body && !headers.contains_key(CONTENT_LENGTH) {
        // Without this header, hyper would drop the body of a GET.
        headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
    } else if expects_body {
        // RFC 9110 8.6.
        headers
            .entry(CONTENT_LENGTH)
            .or_insert(HeaderValue::from_static("0"));
    }
    if let Some(offer) = offer {
        set_upgrade(headers, offer);
    }

    if request.head.version == Version::HTTP_2 {
        let progress = Arc::clone(request.progress);
        hyper::ext::on_informational(&mut outgoing, move |received| {
            // The load balancer sends its own 100 (Continue).
            if received.status() != StatusCode::CONTINUE {
                let mut interim = Response::new(());
                *interim.status_mut() = received.status();
                *interim.headers_mut() = received.headers().clone();
                hop::clean_response(interim.headers_mut());
                // RFC 9110 8.6.
                interim.headers_mut().remove(CONTENT_LENGTH);
                progress.interim.add(interim);
            }
        });
    }
    outgoing
}

/// Checks a response's transfer coding and upgrade, and removes its hop-by-hop headers.
fn clean(
    mut response: Response<Incoming>,
    offer: Option<&HeaderValue>,
) -> Result<Response<Incoming>, AnswerError> {
    let status = response.status();
    let headers = response.headers_mut();
    // No coding was requested, and this header is not forwarded, so the client could not decode the body.
    if hop::has_other_coding(headers) {
        return Err(AnswerError::Coding);
    }

    let protocols = match status {
        StatusCode::SWITCHING_PROTOCOLS => {
            let is_offered =
                |taken: &&HeaderValue| offer.is_some_and(|offer| upgrade::agree(offer, taken));
            let taken = headers.get(UPGRADE).filter(is_offered);
            Some(taken.ok_or(AnswerError::Upgrade)?.clone())
        }
        // The header tells the client which protocol to use (RFC 9110 15.5.22).
        StatusCode::UPGRADE_REQUIRED => headers.get(UPGRADE).cloned(),
        _ => None,
    };
    hop::clean_response(headers);
    if let Some(protocols) = protocols {
        set_upgrade(headers, protocols);
    }
    Ok(response)
}

fn set_upgrade(headers: &mut HeaderMap, protocols: HeaderValue) {
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, protocols);
}
