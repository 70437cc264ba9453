//! Streams a request body from the connection to the service.
//!
//! The connection reads only on demand. Both halves usually run in one task and need no wakeups, because the connection
//! checks for demand after polling the request. For HTTP/2 targets, a separate task consumes the body.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame, SizeHint};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};

use super::connection::Connection;
use crate::body::{self, FramingError};
use crate::{Clock, Progress};

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// A request body could not be read completely.
#[derive(Debug, thiserror::Error)]
pub enum BrokenUpload {
    #[error("the connection broke")]
    Connection(#[source] io::Error),
    #[error("the connection closed before the end of the body")]
    Ended,
    #[error(transparent)]
    Malformed(#[from] FramingError),
}

/// State shared by `Upload` and `Feed`.
#[derive(Debug, Default)]
struct Slot {
    wanted: bool,
    frame: Option<Frame<Bytes>>,
    broken: Option<BrokenUpload>,
    ended: bool,
    taker: Option<Waker>,
    connection: Option<Waker>,
}

impl Slot {
    fn put(&mut self, next: Result<Option<Frame<Bytes>>, BrokenUpload>, framing: &body::Body) {
        match next {
            Ok(frame) => {
                self.frame = frame;
                self.ended = framing.is_complete();
            }
            Err(broken) => self.broken = Some(broken),
        }
    }

    /// Returns whether the body has ended or failed.
    fn is_last(&self) -> bool {
        self.ended || self.broken.is_some()
    }
}

/// The receiving half of a request body, held by the service.
#[derive(Debug)]
pub struct Upload {
    /// `None` when there is no body.
    slot: Option<Arc<Mutex<Slot>>>,
    left: Option<u64>,
    ended: bool,
    progress: Arc<Progress>,
}

impl Body for Upload {
    type Data = Bytes;
    type Error = BrokenUpload;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BrokenUpload>>> {
        let this = &mut *self;
        let Some(slot) = &this.slot else {
            return Poll::Ready(None);
        };
        let mut slot = slot.lock();
        if let Some(frame) = slot.frame.take() {
            this.ended = slot.ended;
            let length = frame.data_ref().map_or(0, Bytes::len);
            this.progress.has_received(length);
            if let Some(left) = &mut this.left {
                *left = left.saturating_sub(length as u64);
            }
            return Poll::Ready(Some(Ok(frame)));
        }
        if let Some(broken) = slot.broken.take() {
            return Poll::Ready(Some(Err(broken)));
        }
        if slot.ended {
            this.ended = true;
            return Poll::Ready(None);
        }
        slot.wanted = true;
        remember(&mut slot.taker, cx);
        wake_another(slot.connection.as_ref(), cx);
        Poll::Pending
    }

    fn is_end_stream(&self) -> bool {
        self.ended
    }

    fn size_hint(&self) -> SizeHint {
        self.left
            .map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

/// The sending half of a request body, held by the connection.
#[derive(Debug)]
pub(super) struct Feed {
    framing: body::Body,
    /// The client waits for 100 (Continue).
    expects_continue: bool,
    /// `None` when there is no body, or all of it was handed over.
    slot: Option<Arc<Mutex<Slot>>>,
}

impl Feed {
    /// Creates both halves. Body data that arrived with the head is available immediately, so that it can be forwarded
    /// with the head.
    pub(super) fn new(
        mut framing: body::Body,
        expects_continue: bool,
        input: &mut BytesMut,
        progress: &Arc<Progress>,
    ) -> (Self, Upload) {
        let left = framing.length();
        let slot = (!framing.is_complete()).then(|| {
            let mut slot = Slot::default();
            slot.put(framing.next(input).map_err(BrokenUpload::from), &framing);
            slot
        });
        let is_last = slot.as_ref().is_none_or(Slot::is_last);
        // A client that has sent some of the body does not wait for 100 (Continue).
        let waits = slot.as_ref().is_some_and(|slot| slot.frame.is_none());
        let slot = slot.map(|slot| Arc::new(Mutex::new(slot)));
        let body = Upload {
            ended: slot.is_none(),
            slot: slot.clone(),
            left,
            progress: Arc::clone(progress),
        };
        let feed = Self {
            framing,
            expects_continue: expects_continue && waits,
            slot: slot.filter(|_| !is_last),
        };
        (feed, body)
    }

    /// Returns whether all of the body has been read, so that the next bytes belong to another request.
    pub(super) fn is_over(&self) -> bool {
        self.framing.is_complete()
    }

    /// Records that the response has started, so 100 (Continue) must no longer be sent.
    pub(super) fn is_answered(&mut self) {
        self.expects_continue = false;
    }

    /// Delivers the next frame if one is requested and available. Poll the service after this returns `Ready`.
    pub(super) fn poll<S>(
        &mut self,
        connection: &mut Connection<S>,
        clock: &Clock,
        cx: &mut Context<'_>,
    ) -> Poll<()>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let Some(shared) = &self.slot else {
            return Poll::Pending;
        };
        {
            let mut slot = shared.lock();
            if !slot.wanted {
                remember(&mut slot.connection, cx);
                return Poll::Pending;
            }
        }
        if std::mem::take(&mut self.expects_continue) {
            connection.output.bytes().extend_from_slice(CONTINUE);
        }
        let next = ready!(next(&mut self.framing, connection, clock, cx));
        let mut slot = shared.lock();
        slot.wanted = false;
        slot.put(next, &self.framing);
        let is_last = slot.is_last();
        wake_another(slot.taker.as_ref(), cx);
        drop(slot);
        if is_last {
            self.slot = None;
        }
        Poll::Ready(())
    }
}

impl Drop for Feed {
    /// Fails the body for any task that is still reading it.
    fn drop(&mut self) {
        if let Some(slot) = &self.slot {
            let mut slot = slot.lock();
            slot.broken = Some(BrokenUpload::Ended);
            if let Some(taker) = slot.taker.take() {
                taker.wake();
            }
        }
    }
}

/// Reads the next frame; `None` at the end.
fn next<S>(
    framing: &mut body::Body,
    connection: &mut Connection<S>,
    clock: &Clock,
    cx: &mut Context<'_>,
) -> Poll<Result<Option<Frame<Bytes>>, BrokenUpload>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    loop {
        if let Some(frame) = framing.next(&mut connection.input)? {
            return Poll::Ready(Ok(Some(frame)));
        }
        if framing.is_complete() {
            return Poll::Ready(Ok(None));
        }
        match ready!(connection.poll_read_body(clock, framing.length(), cx)) {
            Ok(0) => return Poll::Ready(Err(BrokenUpload::Ended)),
            Ok(_) => {}
            Err(error) => return Poll::Ready(Err(BrokenUpload::Connection(error))),
        }
    }
}

fn remember(waker: &mut Option<Waker>, cx: &Context<'_>) {
    match waker {
        Some(waker) => waker.clone_from(cx.waker()),
        None => *waker = Some(cx.waker().clone()),
    }
}

/// Wakes `waker` unless it belongs to the current task.
fn wake_another(waker: Option<&Waker>, cx: &Context<'_>) {
    if let Some(waker) = waker
        && !waker.will_wake(cx.waker())
    {
        waker.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn progress() -> Arc<Progress> {
        let second = Duration::from_secs(1);
        let limits = crate::Limits {
            idle: second,
            silence: second,
            least_rate: 0,
        };
        Arc::new(Progress::new(limits))
    }

    #[tokio::test]
    async fn who_takes_a_body_in_another_task_is_told_when_its_connection_is_gone() {
        let (feed, mut body) = Feed::new(
            body::Body::Length(5),
            false,
            &mut BytesMut::new(),
            &progress(),
        );
        let taking = tokio::spawn(std::future::poll_fn(move |cx| {
            Pin::new(&mut body).poll_frame(cx)
        }));
        tokio::task::yield_now().await;
        drop(feed);
        let taken = taking.await.unwrap();
        assert!(matches!(taken, Some(Err(BrokenUpload::Ended))), "{taken:?}");
    }

    #[test]
    fn what_came_with_the_head_is_there_at_once() {
        let mut input = BytesMut::from("hello, and the next");
        let (feed, mut body) = Feed::new(body::Body::Length(5), true, &mut input, &progress());
        assert!(feed.is_over() && !body.is_end_stream());
        let cx = &mut Context::from_waker(Waker::noop());
        let Poll::Ready(Some(Ok(frame))) = Pin::new(&mut body).poll_frame(cx) else {
            panic!("a frame is there");
        };
        assert_eq!(frame.into_data().unwrap(), "hello");
        assert!(body.is_end_stream());
        assert_eq!(input, ", and the next");
    }
}
