//! A client stream with its input and output buffers.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite};

use super::Opening;
use super::output::Output;
use crate::buffer::{Keep, MIN_READ, ReadSize, poll_read_into};
use crate::{Clock, Stage};

/// Whether more data follows the current write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Follows {
    More,
    Nothing,
}

/// An active connection. Every read and write updates its clock.
#[derive(Debug)]
pub(super) struct Connection<S> {
    pub(super) stream: S,
    pub(super) input: BytesMut,
    pub(super) output: Output,
    /// The number of requests so far.
    pub(super) requests: u64,
    appetite: ReadSize,
    opening: Opening,
}

impl<S> Connection<S>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    /// Creates a connection. `input` holds bytes already read from `stream`.
    pub(super) fn new(stream: S, input: BytesMut, requests: u64, opening: Opening) -> Self {
        Self {
            stream,
            input,
            output: Output::default(),
            requests,
            appetite: ReadSize::default(),
            opening,
        }
    }

    /// Returns whether the next bytes may be the HTTP/2 preface.
    pub(super) fn may_be_http2(&self) -> bool {
        self.opening == Opening::Either && self.requests == 0
    }

    /// Begins another request.
    pub(super) fn begin(&mut self) {
        self.requests += 1;
        self.appetite = ReadSize::default();
    }

    /// Reads more of a request head. Returns the number of bytes read, or zero at EOF.
    pub(super) fn poll_read(
        &mut self,
        clock: &Clock,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        self.poll_fill(clock, MIN_READ, Keep::Together, cx)
    }

    /// Reads more of a body. `left` is the remaining length, if known.
    pub(super) fn poll_read_body(
        &mut self,
        clock: &Clock,
        left: Option<u64>,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let room = self.appetite.room(left);
        let read = ready!(self.poll_fill(clock, room, Keep::Apart, cx))?;
        self.appetite.has_read(read, room);
        Poll::Ready(Ok(read))
    }

    fn poll_fill(
        &mut self,
        clock: &Clock,
        room: usize,
        keep: Keep,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let Self { stream, input, .. } = self;
        let read = ready!(poll_read_into(stream, input, room, keep, cx))?;
        if read > 0 {
            clock.read(read);
        }
        Poll::Ready(Ok(read))
    }

    /// Sends all output.
    pub(super) fn poll_send(
        &mut self,
        clock: &Clock,
        follows: Follows,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, output, .. } = self;
        while !output.is_empty() {
            let polled = output.poll_write(stream, cx);
            if follows == Follows::Nothing && output.is_empty() {
                clock.wrote_all(&polled);
            } else {
                clock.wrote(&polled);
            }
            ready!(polled)?;
        }
        // The TLS layer may still have buffered data.
        let flushed = Pin::new(stream).poll_flush(cx);
        if flushed.is_pending() {
            clock.wrote_all(&Poll::Pending);
        } else if clock.stage() == Stage::Blocked {
            clock.wrote_all(&Poll::Ready(Ok(0)));
        }
        flushed
    }
}
