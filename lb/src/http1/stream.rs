//! The client's stream as hyper sees it. Every read and write updates the connection's clock.

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::clock::Stage;
use crate::progress::Progress;

/// The maximum number of bytes to read ahead while a request is queued.
const MAX_READ_AHEAD: usize = 64 * 1024;
const READ_BYTES: usize = 8 * 1024;

/// Appends available bytes to `input`, and returns their number. It allocates nothing while it waits.
pub(super) fn poll_append(
    stream: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
    cx: &mut Context<'_>,
) -> Poll<io::Result<usize>> {
    let mut buffer = [MaybeUninit::uninit(); READ_BYTES];
    let mut buffer = ReadBuf::uninit(&mut buffer);
    ready!(Pin::new(stream).poll_read(cx, &mut buffer))?;
    input.extend_from_slice(buffer.filled());
    Poll::Ready(Ok(buffer.filled().len()))
}

/// A stream that hyper and its driver share, in one task.
pub(super) struct ClientStream<S>(Rc<RefCell<State<S>>>);

struct State<S> {
    stream: S,
    /// Bytes that were read from the stream, and that hyper gets first.
    unread: BytesMut,
    is_flushed: bool,
    progress: Arc<Progress>,
}

impl<S> Clone for ClientStream<S> {
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<S: AsyncRead + Unpin> ClientStream<S> {
    pub(super) fn new(stream: S, unread: BytesMut, progress: &Arc<Progress>) -> Self {
        Self(Rc::new(RefCell::new(State {
            stream,
            unread,
            is_flushed: true,
            progress: Arc::clone(progress),
        })))
    }

    /// Returns the stream, and the bytes that hyper has not read.
    pub(super) fn into_parts(self) -> (S, BytesMut) {
        let state = Rc::into_inner(self.0).expect("hyper has dropped its handle");
        let State { stream, unread, .. } = state.into_inner();
        (stream, unread)
    }

    /// Returns whether the kernel has everything that hyper has written. hyper writes its buffers out in every poll.
    pub(super) fn is_flushed(&self) -> bool {
        self.0.borrow().is_flushed
    }

    /// Resolves if the client leaves while its request is in flight.
    ///
    /// A client that half-closes may have finished sending or may have disconnected. The clock allows for both. A queued
    /// request ends at once, because it must not run later, in addition to the client's retry.
    pub(super) fn poll_departure(&self, cx: &mut Context<'_>) -> Poll<()> {
        let State {
            stream,
            unread,
            progress,
            ..
        } = &mut *self.0.borrow_mut();
        let clock = &progress.clock;
        let is_queued = clock.stage() == Stage::Untimed;
        let should_read = match clock.stage() {
            Stage::Idle | Stage::Head => false,
            // The end of the stream may be behind the request's body.
            Stage::Untimed => unread.len() < MAX_READ_AHEAD,
            // A pipelined request stays in `unread`, and later data stays in the kernel.
            _ => !progress.is_uploading() && unread.is_empty(),
        };
        if should_read && !clock.is_half_closed() {
            match ready!(poll_append(stream, unread, cx)) {
                Ok(0) => clock.half_close(),
                Ok(_) => cx.waker().wake_by_ref(),
                Err(_) => return Poll::Ready(()),
            }
        }

        if is_queued && clock.is_half_closed() {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ClientStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let state = &mut *self.0.borrow_mut();
        let before = buffer.filled().len();
        if state.unread.is_empty() {
            ready!(Pin::new(&mut state.stream).poll_read(cx, buffer))?;
        } else {
            let length = state.unread.len().min(buffer.remaining());
            buffer.put_slice(&state.unread[..length]);
            state.unread.advance(length);
        }

        let (clock, bytes) = (&state.progress.clock, &buffer.filled()[before..]);
        // Empty lines do not start a request.
        if clock.stage() != Stage::Idle || !bytes.trim_ascii_start().is_empty() {
            clock.read(bytes.len());
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ClientStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let state = &mut *self.0.borrow_mut();
        // The other ready connections go first, so that the worker's writes come together. See design note 0018.
        if std::mem::take(&mut state.is_flushed) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }

        let polled = Pin::new(&mut state.stream).poll_write_vectored(cx, slices);
        state.progress.clock.wrote(&polled);
        polled
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let state = &mut *self.0.borrow_mut();
        if state.is_flushed {
            return Poll::Ready(Ok(()));
        }

        // The TLS layer may still have buffered data.
        let polled = Pin::new(&mut state.stream).poll_flush(cx)?;
        state.is_flushed = polled.is_ready();
        let clock = &state.progress.clock;
        if polled.is_pending() || clock.stage() == Stage::Blocked {
            clock.wrote(&polled.map(|()| Ok(0)));
        }
        polled.map(Ok)
    }

    /// Leaves the stream open: the driver decides how to close it.
    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_flush(cx)
    }
}
