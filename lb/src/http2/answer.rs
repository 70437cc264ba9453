//! Sends a response on its HTTP/2 stream, subject to flow control.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::SystemTime;

use bytes::Bytes;
use h2::{Reason, SendStream};
use http::header::{CONNECTION, CONTENT_LENGTH, DATE, UPGRADE};
use http::{HeaderValue, Response, StatusCode, response};
use http_body::Body;

use crate::clock::{Clock, Stage};
use crate::proxy::{BodyError, ResponseBody};

/// Why a response was not sent completely.
#[derive(Debug, thiserror::Error)]
pub(super) enum Broken {
    #[error("the stream broke")]
    Stream(#[from] h2::Error),
    #[error("the client cancelled its request: {0}")]
    Reset(Reason),
    #[error("the stream has already ended")]
    Ended,
    #[error("the response was interrupted")]
    Answer(#[source] BodyError),
    #[error("the stream was idle for too long, and the client is not reading")]
    Over,
}

/// Builds the client's response head, adding `Date` and `Content-Length` (RFC 9110 6.6.1 and 8.6).
pub(super) fn head(mut parts: response::Parts, body: &ResponseBody) -> Response<()> {
    if parts.status == StatusCode::UPGRADE_REQUIRED {
        // HTTP/2 has neither (RFC 9113 8.2.2 and 8.6).
        parts.headers.remove(CONNECTION);
        parts.headers.remove(UPGRADE);
    }
    // RFC 9110 8.6: a 204 response must not have `Content-Length`.
    if parts.status == StatusCode::NO_CONTENT {
        parts.headers.remove(CONTENT_LENGTH);
    }
    if !body.is_end_stream()
        && let Some(length) = body.size_hint().exact()
    {
        let headers = &mut parts.headers;
        headers.entry(CONTENT_LENGTH).or_insert(length.into());
    }
    parts.headers.entry(DATE).or_insert_with(|| {
        HeaderValue::try_from(httpdate::fmt_http_date(SystemTime::now()))
            .expect("a date is written in visible ASCII characters")
    });
    Response::from_parts(parts, ())
}

/// A response body being sent.
pub(super) struct BodySender<'a> {
    clock: &'a Clock,
    stream: SendStream<Bytes>,
    body: ResponseBody,
    /// Data that waits for room in the client's window.
    waiting: Bytes,
    /// Whether `waiting` is the end of the body.
    is_last: bool,
    /// The body's error, held until the stream is reset.
    broken: Option<BodyError>,
}

impl<'a> BodySender<'a> {
    pub(super) fn new(clock: &'a Clock, stream: SendStream<Bytes>, body: ResponseBody) -> Self {
        Self {
            clock,
            stream,
            body,
            waiting: Bytes::new(),
            is_last: false,
            broken: None,
        }
    }

    /// Sends as much as flow control allows. Ready on completion or failure.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Broken>> {
        let polled = self.poll_sent(cx);
        // An aborted or timed-out response ends even if the client is not reading.
        if polled.is_pending() && (self.body.is_cut() || self.clock.stage() == Stage::Over) {
            return Poll::Ready(Err(Broken::Over));
        }
        polled
    }

    fn poll_sent(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Broken>> {
        loop {
            if let Poll::Ready(reason) = self.stream.poll_reset(cx)? {
                return Poll::Ready(Err(Broken::Reset(reason)));
            }
            ready!(self.poll_waiting(cx))?;
            if let Some(error) = self.broken.take() {
                self.stream.send_reset(reason(&error));
                return Poll::Ready(Err(Broken::Answer(error)));
            }
            if self.is_last {
                return Poll::Ready(Ok(()));
            }
            let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(cx)) else {
                self.stream.send_data(Bytes::new(), true)?;
                return Poll::Ready(Ok(()));
            };
            match frame.map(http_body::Frame::into_data) {
                Ok(Ok(data)) => {
                    self.is_last = self.body.is_end_stream();
                    if self.is_last && data.is_empty() {
                        self.stream.send_data(data, true)?;
                    } else {
                        self.waiting = data;
                    }
                }
                Ok(Err(frame)) => {
                    let trailers = frame.into_trailers().unwrap_or_default();
                    self.stream.send_trailers(trailers)?;
                    return Poll::Ready(Ok(()));
                }
                Err(error) => {
                    // A reset discards h2's unsent data, so yield to let the connection flush first.
                    self.broken = Some(error);
                    cx.waker().wake_by_ref();
                    return Poll::Pending;
                }
            }
        }
    }

    /// Sends pending data as the client's window allows. Ready once none is left.
    fn poll_waiting(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Broken>> {
        while !self.waiting.is_empty() {
            self.stream.reserve_capacity(self.waiting.len());
            let mut capacity = self.stream.capacity();
            while capacity == 0 {
                let Poll::Ready(more) = self.stream.poll_capacity(cx) else {
                    self.clock.wrote(&Poll::Pending);
                    return Poll::Pending;
                };
                capacity = more.ok_or(Broken::Ended)??;
            }
            let part = self.waiting.split_to(capacity.min(self.waiting.len()));
            self.clock.wrote(&Poll::Ready(Ok(part.len())));
            let is_end = self.is_last && self.waiting.is_empty();
            self.stream.send_data(part, is_end)?;
        }
        Poll::Ready(Ok(()))
    }
}

/// Returns the reset reason for a failed response, preferring the target's own.
fn reason(error: &(dyn std::error::Error + 'static)) -> Reason {
    let mut cause = Some(error);
    while let Some(error) = cause {
        let reason = error
            .downcast_ref::<h2::Error>()
            .and_then(h2::Error::reason);
        if let Some(reason) = reason {
            return reason;
        }
        cause = error.source();
    }
    Reason::INTERNAL_ERROR
}
