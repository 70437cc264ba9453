//! The body of an HTTP/1.1 request. hyper sends 100 (Continue) when it is first polled.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use http_body::{Body as _, Frame};
use hyper::body::Incoming;

use crate::progress::Progress;

#[derive(Debug)]
pub(crate) struct Http1Upload {
    incoming: Incoming,
    /// `None` once the body is complete, because the connection may then serve another request.
    progress: Option<Arc<Progress>>,
}

impl Http1Upload {
    /// Returns `None` if the request has no body.
    pub(crate) fn new(incoming: Incoming, progress: &Arc<Progress>) -> Option<Self> {
        if incoming.is_end_stream() {
            return None;
        }
        progress.begin_upload();
        Some(Self {
            incoming,
            progress: Some(Arc::clone(progress)),
        })
    }

    pub(super) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let Some(progress) = &self.progress else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(&mut self.incoming).poll_frame(cx)?);

        let data = frame.as_ref().and_then(Frame::data_ref);
        progress.add_received(data.map_or(0, Bytes::len));
        if data.is_none() || self.incoming.is_end_stream() {
            progress.end_upload();
            self.progress = None;
        }
        Poll::Ready(frame.map(Ok))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.progress.is_none()
    }
}

impl Drop for Http1Upload {
    /// Discards the data that hyper has already read. If that is the whole body, the connection can stay open.
    fn drop(&mut self) {
        let _discarded = self.poll_frame(&mut Context::from_waker(Waker::noop()));
    }
}
