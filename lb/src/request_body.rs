//! The body of a client's request, over HTTP/1.1 or HTTP/2.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use roadstead_http1::server::{BrokenUpload, Upload};

use crate::http2::Http2Upload;

#[derive(Debug)]
pub(crate) enum RequestBody {
    Http1(Upload),
    Http2(Http2Upload),
}

/// A request body could not be read completely.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    #[error(transparent)]
    Http1(#[from] BrokenUpload),
    #[error(transparent)]
    Http2(#[from] h2::Error),
}

impl From<Upload> for RequestBody {
    fn from(body: Upload) -> Self {
        Self::Http1(body)
    }
}

impl From<Http2Upload> for RequestBody {
    fn from(body: Http2Upload) -> Self {
        Self::Http2(body)
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = ReceiveError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ReceiveError>>> {
        match &mut *self {
            Self::Http1(body) => {
                let frame = ready!(Pin::new(body).poll_frame(cx));
                Poll::Ready(frame.map(|frame| Ok(frame?)))
            }
            Self::Http2(body) => {
                let frame = ready!(body.poll_frame(cx));
                Poll::Ready(frame.map(|frame| Ok(frame?)))
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Http1(body) => body.is_end_stream(),
            Self::Http2(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Http1(body) => body.size_hint(),
            Self::Http2(body) => body.size_hint(),
        }
    }
}
