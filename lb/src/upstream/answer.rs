//! The body of a target's response, over HTTP/1.1 or HTTP/2.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body as _, Frame};
use roadstead_http1::client::ExchangeError;
use roadstead_http1::hop;

use super::{Http1Connection, Http2Answer};

/// Why a response ended prematurely.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AnswerError {
    #[error(transparent)]
    Http1(#[from] ExchangeError),
    #[error("the HTTP/2 request failed")]
    Http2(#[source] hyper::Error),
    #[error("the client aborted its request")]
    Client,
}

/// The unread part of a response, and the unsent part of its request.
#[derive(Debug)]
pub(crate) enum TargetBody {
    /// Boxed, because it is moved often with each request.
    Http1(Box<Http1Connection>),
    Http2(Box<Http2Answer>),
}

impl TargetBody {
    /// Returns whether the whole response has been read.
    pub(crate) fn is_complete(&self) -> bool {
        match self {
            Self::Http1(connection) => connection.is_complete(),
            Self::Http2(answer) => answer.is_bodiless || answer.body.is_end_stream(),
        }
    }

    /// Returns the remaining body length, if known.
    pub(crate) fn length(&self) -> Option<u64> {
        match self {
            Self::Http1(connection) => connection.length(),
            Self::Http2(answer) => answer.body.size_hint().exact(),
        }
    }

    /// Polls for the next body frame.
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, AnswerError>>> {
        let answer = match self {
            Self::Http1(connection) => {
                let frame = ready!(connection.poll_frame(cx));
                return Poll::Ready(frame.map(|frame| Ok(frame?)));
            }
            Self::Http2(answer) => answer,
        };
        let frame = ready!(Pin::new(&mut answer.body).poll_frame(cx));
        // hyper treats a `NO_ERROR` reset as the end of the body, which is correct only if the stream has already ended
        // (RFC 9113 8.1).
        if frame.is_none() && !answer.body.is_end_stream() {
            return Poll::Ready(Some(Err(ExchangeError::Closed.into())));
        }
        Poll::Ready(frame.map(|frame| match frame {
            Ok(mut frame) => {
                if let Some(trailers) = frame.trailers_mut() {
                    hop::sanitize_trailers(trailers);
                }
                Ok(frame)
            }
            // hyper aborts the stream when the request body fails.
            Err(_) if answer.request_broke_off() => Err(AnswerError::Client),
            Err(error) => Err(AnswerError::Http2(error)),
        }))
    }
}
