//! Streams an HTTP/2 request body to the service.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::RecvStream;
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, HeaderValue, StatusCode};
use http_body::{Frame, SizeHint};
use roadstead_http1::server::{LINGER_READ_TIMEOUT, LINGER_TIMEOUT};
use roadstead_http1::{Headers, Progress, ResponseHead, body, hop};
use tokio::time::timeout;

/// The unread part of a request body.
#[derive(Debug)]
pub(crate) struct Http2Upload {
    /// `None` only during `drop`.
    incoming: Option<RecvStream>,
    progress: Arc<Progress>,
    left: Option<u64>,
    /// Only trailers may still come.
    has_no_more_data: bool,
    /// The client waits for 100 (Continue) (RFC 9110 10.1.1).
    waits: bool,
}

impl Http2Upload {
    /// Returns the body of a request with these headers; `waits` says whether the client waits for 100 (Continue).
    pub(super) fn new(
        incoming: RecvStream,
        headers: &HeaderMap,
        progress: Arc<Progress>,
        waits: bool,
    ) -> Self {
        // h2 checks that the body has this length.
        let length = headers.get(CONTENT_LENGTH).map(HeaderValue::as_bytes);
        Self {
            left: length.and_then(|length| body::length(length).ok()),
            waits: waits && !incoming.is_end_stream(),
            incoming: Some(incoming),
            progress,
            has_no_more_data: false,
        }
    }

    /// Returns the next frame. A reset before the end is an error whatever its reason: only servers may end a
    /// body by a reset (RFC 9113 8.1).
    pub(crate) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let Some(incoming) = &mut self.incoming else {
            return Poll::Ready(None);
        };
        if !self.has_no_more_data {
            let data = incoming.poll_data(cx);
            if std::mem::take(&mut self.waits) && data.is_pending() {
                self.progress.interim.push(ResponseHead {
                    status: StatusCode::CONTINUE,
                    reason: None,
                    headers: Headers::Map(HeaderMap::new()),
                });
            }
            match ready!(data) {
                Some(Ok(bytes)) => {
                    // Replenish the client's flow-control window.
                    let released = incoming.flow_control().release_capacity(bytes.len());
                    self.progress.has_received(bytes.len());
                    self.progress.clock.read(bytes.len());
                    if incoming.is_end_stream() {
                        self.progress.clock.uploaded();
                    }
                    if let Some(left) = &mut self.left {
                        *left = left.saturating_sub(bytes.len() as u64);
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
        Poll::Ready(trailers.map(|trailers| {
            let mut trailers = trailers?;
            hop::sanitize_trailers(&mut trailers);
            Ok(Frame::trailers(trailers))
        }))
    }

    pub(crate) fn is_end_stream(&self) -> bool {
        self.incoming.as_ref().is_none_or(RecvStream::is_end_stream)
    }

    pub(crate) fn size_hint(&self) -> SizeHint {
        self.left
            .map_or_else(SizeHint::default, SizeHint::with_exact)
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
