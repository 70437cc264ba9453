//! The body of a client's request, over HTTP/1.1 or HTTP/2.

mod http1;
mod http2;

use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;

use crate::hop;
pub(crate) use http1::Http1Upload;
pub(crate) use http2::Http2Upload;

#[derive(Debug)]
pub(crate) enum RequestBody {
    Http1(Http1Upload),
    Http2(Http2Upload),
}

/// A request body could not be read completely.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    #[error(transparent)]
    Http1(#[from] hyper::Error),
    #[error(transparent)]
    Http2(#[from] h2::Error),
}

impl RequestBody {
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ReceiveError>>> {
        let mut frame = match self {
            Self::Http1(body) => ready!(body.poll_frame(cx)?),
            Self::Http2(body) => ready!(body.poll_frame(cx)?),
        };
        if let Some(trailers) = frame.as_mut().and_then(Frame::trailers_mut) {
            hop::sanitize_trailers(trailers);
        }
        Poll::Ready(frame.map(Ok))
    }

    pub(crate) fn is_complete(&self) -> bool {
        match self {
            Self::Http1(body) => body.is_complete(),
            Self::Http2(body) => body.is_complete(),
        }
    }
}
