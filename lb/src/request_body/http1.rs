//! The body of an HTTP/1.1 request. hyper sends 100 (Continue) when it is first polled.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use http::HeaderMap;
use http::header::EXPECT;
use http_body::{Body as _, Frame};
use hyper::body::Incoming;

use crate::progress::Progress;

#[derive(Debug)]
pub(crate) struct Http1Upload {
    incoming: Incoming,
    /// The data that arrived with the head.
    first: Option<hyper::Result<Frame<Bytes>>>,
    /// hyper has delivered the whole body, so the connection may serve another request.
    is_read: bool,
    progress: Arc<Progress>,
}

impl Http1Upload {
    /// Returns `None` if the request has no body.
    pub(crate) fn new(
        incoming: Incoming,
        headers: &HeaderMap,
        progress: &Arc<Progress>,
    ) -> Option<Self> {
        if incoming.is_end_stream() {
            return None;
        }
        progress.begin_upload();
        let mut upload = Self {
            incoming,
            first: None,
            is_read: false,
            progress: Arc::clone(progress),
        };

        // If the whole body is here, the connection can watch for the client's departure, and survives a rejection.
        if !headers.contains_key(EXPECT)
            && let Poll::Ready(first) =
                upload.poll_incoming(&mut Context::from_waker(Waker::noop()))
        {
            upload.first = first;
        }
        Some(upload)
    }

    fn poll_incoming(&mut self, cx: &mut Context<'_>) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        if self.is_read {
            return Poll::Ready(None);
        }
        let frame = ready!(Pin::new(&mut self.incoming).poll_frame(cx)?);
        self.is_read =
            frame.as_ref().is_none_or(Frame::is_trailers) || self.incoming.is_end_stream();
        if self.is_read {
            self.progress.end_upload();
        }
        Poll::Ready(frame.map(Ok))
    }

    pub(super) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let frame = match self.first.take() {
            Some(first) => Some(first?),
            None => ready!(self.poll_incoming(cx)?),
        };
        let data = frame.as_ref().and_then(Frame::data_ref);
        self.progress.add_received(data.map_or(0, Bytes::len));
        Poll::Ready(frame.map(Ok))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_read && self.first.is_none()
    }
}
