//! The body of a target's response, over HTTP/1.1 or HTTP/2.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Frame, Incoming};
use tokio::time::timeout;

use super::{Http1Connection, ReplayableBody, TargetConnection, TargetRequest};
use crate::hop;

/// How long to wait for the end of an HTTP/2 stream after the last byte that the client needs.
const END_DEADLINE: Duration = Duration::from_secs(1);

/// Why a response is missing or incomplete.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AnswerError {
    #[error(transparent)]
    Hyper(#[from] hyper::Error),
    #[error("the target reset the stream before its end")]
    Reset,
    #[error("the response has a transfer coding that was not requested")]
    Coding,
    #[error("the target switched to a protocol that was not requested")]
    Upgrade,
    #[error("the client aborted its request")]
    Client,
}

impl AnswerError {
    /// Returns whether the target sent something other than a valid response.
    pub(crate) fn is_malformed(&self) -> bool {
        match self {
            Self::Hyper(error) => error.is_parse(),
            Self::Coding | Self::Upgrade => true,
            Self::Reset | Self::Client => false,
        }
    }
}

/// The unread part of a response, and the unsent part of its request.
#[derive(Debug)]
pub(crate) struct TargetBody {
    body: Incoming,
    /// The response must have no body (RFC 9110 6.4.1), which h2 does not enforce.
    is_bodiless: bool,
    /// The request body, which may still be streaming.
    request: Option<ReplayableBody>,
    connection: TargetConnection,
}

impl TargetBody {
    pub(super) fn new(
        request: &TargetRequest<'_>,
        status: StatusCode,
        body: Incoming,
        connection: TargetConnection,
    ) -> Self {
        let is_bodiless = request.head.method == Method::HEAD
            || matches!(status, StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED);
        Self {
            body,
            is_bodiless,
            request: request.body.cloned(),
            connection,
        }
    }

    /// Returns whether the whole response has been read.
    pub(crate) fn is_complete(&self) -> bool {
        self.is_bodiless || self.body.is_end_stream()
    }

    /// Returns the remaining body length, if known.
    pub(crate) fn length(&self) -> Option<u64> {
        self.body.size_hint().exact()
    }

    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, AnswerError>>> {
        let mut body = Pin::new(&mut self.body);
        let frame = match &mut self.connection {
            TargetConnection::Http1(connection) => {
                ready!(connection.drive(cx, |cx| body.as_mut().poll_frame(cx)))
            }
            TargetConnection::Http2(_) => match ready!(body.as_mut().poll_frame(cx)) {
                // hyper treats a `NO_ERROR` reset as the end of the body, which is correct only if the stream has
                // already ended (RFC 9113 8.1).
                None if !body.is_end_stream() => return Poll::Ready(Some(Err(AnswerError::Reset))),
                frame => frame,
            },
        };

        Poll::Ready(frame.map(|frame| match frame {
            Ok(mut frame) => {
                if let Some(trailers) = frame.trailers_mut() {
                    hop::sanitize_trailers(trailers);
                }
                Ok(frame)
            }
            // hyper aborts the exchange when the request body fails.
            Err(_) if self.request.iter().any(ReplayableBody::broke_off) => {
                Err(AnswerError::Client)
            }
            Err(error) => Err(error.into()),
        }))
    }

    /// Finishes a complete response, and returns its connection if that is an HTTP/1.1 one.
    pub(crate) fn finish(mut self) -> Option<Box<Http1Connection>> {
        match self.connection {
            TargetConnection::Http1(connection) => return Some(connection),
            TargetConnection::Http2(_) if self.body.is_end_stream() => {}
            // End-of-stream may arrive in a separate frame. The stream stays open for that frame, or the target would
            // see a cancellation.
            TargetConnection::Http2(slot) => drop(tokio::spawn(async move {
                let _end = timeout(END_DEADLINE, self.body.frame()).await;
                drop(slot);
            })),
        }
        None
    }
}
