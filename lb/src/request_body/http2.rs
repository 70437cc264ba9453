//! The body of an HTTP/2 request.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::RecvStream;
use http::header::EXPECT;
use http::{HeaderMap, Response, StatusCode};
use http_body::Frame;
use tokio::time::timeout;

use crate::hop;
use crate::linger::{LINGER_READ_TIMEOUT, LINGER_TIMEOUT};
use crate::progress::Progress;

/// The unread part of a request body.
#[derive(Debug)]
pub(crate) struct Http2Upload {
    /// `None` only during `drop`.
    incoming: Option<RecvStream>,
    progress: Arc<Progress>,
    /// Only trailers may still come.
    has_no_more_data: bool,
    /// The client waits for 100 (Continue) (RFC 9110 10.1.1).
    pub(crate) waits: bool,
}

impl Http2Upload {
    /// Returns `None` if the request has no body.
    pub(crate) fn new(
        incoming: RecvStream,
        headers: &HeaderMap,
        progress: &Arc<Progress>,
    ) -> Option<Self> {
        if incoming.is_end_stream() {
            return None;
        }
        let expectations = headers.get_all(EXPECT).iter();
        let mut expectations = expectations.flat_map(|value| hop::elements(value.as_bytes()));
        Some(Self {
            waits: expectations
                .any(|expectation| expectation.eq_ignore_ascii_case(b"100-continue")),
            incoming: Some(incoming),
            progress: Arc::clone(progress),
            has_no_more_data: false,
        })
    }

    /// Returns the next frame. A reset before the end is an error whatever its reason: only servers may end a
    /// body by a reset (RFC 9113 8.1).
    pub(super) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(incoming) = &mut self.incoming else {
            return Poll::Ready(None);
        };
        if !self.has_no_more_data {
            let data = incoming.poll_data(cx);
            if std::mem::take(&mut self.waits) && data.is_pending() {
                let mut interim = Response::new(());
                *interim.status_mut() = StatusCode::CONTINUE;
                self.progress.interim.add(interim);
            }
            match ready!(data) {
                Some(Ok(bytes)) => {
                    // Replenish the client's flow-control window.
                    let released = incoming.flow_control().release_capacity(bytes.len());
                    self.progress.add_received(bytes.len());
                    self.progress.clock.read(bytes.len());
                    if incoming.is_end_stream() {
                        self.progress.clock.uploaded();
                    }
                    return Poll::Ready(Some(released.map(|()| Frame::data(bytes))));
                }
                Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                None => {
                    self.has_no_more_data = true;
                    self.progress.clock.uploaded();
                }
            }
        }
        let trailers = ready!(incoming.poll_trailers(cx)).transpose();
        Poll::Ready(trailers.map(|trailers| trailers.map(Frame::trailers)))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.incoming.as_ref().is_none_or(RecvStream::is_end_stream)
    }
}

impl Drop for Http2Upload {
    /// Drains the rest of the body. Some clients, such as curl 7.88, lose the response if their stream is reset during
    /// an upload.
    fn drop(&mut self) {
        let unread = self.incoming.take().filter(|rest| !rest.is_end_stream());
        if let Some(rest) = unread {
            tokio::spawn(timeout(LINGER_TIMEOUT, discard(rest)));
        }
    }
}

async fn discard(mut rest: RecvStream) {
    loop {
        let next = timeout(
            LINGER_READ_TIMEOUT,
            std::future::poll_fn(|cx| rest.poll_data(cx)),
        )
        .await;
        let Ok(Some(Ok(data))) = next else {
            return;
        };
        if rest.flow_control().release_capacity(data.len()).is_err() {
            return;
        }
    }
}
