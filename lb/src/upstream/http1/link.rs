//! What a target connection's owner needs to know about the stream that hyper holds.
//!
//! `Link` is also the waker of everything in the connection. hyper passes requests and bodies through channels. With the
//! task's own waker, each use of a channel would schedule another poll of the whole task, or of the task that used the
//! connection before.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, Wake, Waker, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::upstream::Stream;

#[derive(Debug, Default)]
pub(super) struct Link {
    wakeup: Mutex<Wakeup>,
    /// The next read must ask the kernel, even if the runtime knows of no data.
    must_check: AtomicBool,
    has_sent: AtomicBool,
    is_flushed: AtomicBool,
    received: AtomicUsize,
}

#[derive(Debug, Default)]
struct Wakeup {
    /// hyper's connection must be polled.
    is_due: bool,
    /// The task that waits for the connection. `None` while the task is polling it, and while the connection is idle.
    task: Option<Waker>,
}

impl Wake for Link {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut wakeup = self.wakeup.lock();
        wakeup.is_due = true;
        if let Some(task) = wakeup.task.take() {
            task.wake();
        }
    }
}

impl Link {
    /// Returns whether hyper's connection must be polled, and resets that.
    pub(super) fn take_wakeup(&self) -> bool {
        std::mem::take(&mut self.wakeup.lock().is_due)
    }

    /// Registers `task` for the next wakeup. Returns false instead if one is due already.
    pub(super) fn attach(&self, task: &Waker) -> bool {
        let mut wakeup = self.wakeup.lock();
        wakeup.task = (!wakeup.is_due).then(|| task.clone());
        !wakeup.is_due
    }

    pub(super) fn detach(&self) {
        self.wakeup.lock().task = None;
    }

    pub(super) fn request_check(self: &Arc<Self>) {
        self.must_check.store(true, Relaxed);
        self.wake_by_ref();
    }

    pub(super) fn begin_request(&self) {
        self.has_sent.store(false, Relaxed);
        self.received.store(0, Relaxed);
    }

    /// Returns whether the target may have received any of the current request.
    pub(super) fn has_sent(&self) -> bool {
        self.has_sent.load(Relaxed)
    }

    /// Returns whether the kernel has everything that hyper has written.
    pub(super) fn is_flushed(&self) -> bool {
        self.is_flushed.load(Relaxed)
    }

    /// Returns the number of bytes read since the current request began.
    pub(super) fn received(&self) -> usize {
        self.received.load(Relaxed)
    }
}

/// A stream that reports to its `Link`.
#[derive(Debug)]
pub(super) struct LinkedStream {
    stream: Stream,
    link: Arc<Link>,
    /// Nothing has been written yet. Reads wait until then: some simple servers respond without waiting for the request,
    /// and hyper rejects a response that precedes it.
    is_new: bool,
}

impl LinkedStream {
    pub(super) fn new(stream: Stream, link: Arc<Link>) -> Self {
        Self {
            stream,
            link,
            is_new: true,
        }
    }

    pub(super) fn into_inner(self) -> Stream {
        self.stream
    }

    /// Hides a write error from hyper, which would give up on a response that the target sent before it stopped reading.
    /// The next read finds that response, or the end of the connection.
    fn defer_error<T>(&self, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        match polled {
            Poll::Ready(Err(_)) if self.link.has_sent() => Poll::Pending,
            polled => polled,
        }
    }
}

impl AsyncRead for LinkedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.is_new {
            return Poll::Pending;
        }

        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.stream).poll_read(cx, buffer);
        let link = &self.link;
        if link.must_check.load(Relaxed) {
            link.must_check.store(false, Relaxed);
            if polled.is_pending() && !self.stream.is_open() {
                return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
            }
        }

        ready!(polled)?;
        let total = link.received() + buffer.filled().len() - before;
        link.received.store(total, Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for LinkedStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if std::mem::take(&mut self.is_new) {
            cx.waker().wake_by_ref();
        }

        self.link.is_flushed.store(false, Relaxed);
        let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(cx, slices));
        if written.is_ok() || !self.stream.is_all_or_nothing(slices) {
            self.link.has_sent.store(true, Relaxed);
        }
        self.defer_error(Poll::Ready(written))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let polled = Pin::new(&mut self.stream).poll_flush(cx);
        self.link
            .is_flushed
            .store(matches!(polled, Poll::Ready(Ok(()))), Relaxed);
        self.defer_error(polled)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
