//! The output buffer of a client connection.

use std::cell::Cell;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use tokio::io::AsyncWrite;

use super::answer::Framing;
use super::connection::Follows;
use crate::buffer::JOINED;
use crate::encode;

/// Once this many bytes are buffered, they are flushed before more are added.
const FULL: usize = 16 * 1024;

thread_local! {
    /// The buffer of this thread's last response, reused because it is still in the CPU cache.
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Heads and small parts of bodies in one buffer, followed by at most one large part, which is not copied.
#[derive(Debug, Default)]
pub(super) struct Output {
    bytes: Vec<u8>,
    sent: usize,
    data: Bytes,
    behind: &'static [u8],
}

impl Output {
    pub(super) fn is_empty(&self) -> bool {
        self.sent == self.bytes.len() && self.data.is_empty() && self.behind.is_empty()
    }

    /// Returns whether more data may be added before flushing.
    pub(super) fn has_room(&self) -> bool {
        self.data.is_empty() && self.behind.is_empty() && self.bytes.len() < FULL
    }

    /// Returns the buffer for encoding heads. Requires `has_room`.
    pub(super) fn bytes(&mut self) -> &mut Vec<u8> {
        if self.bytes.capacity() == 0 {
            self.bytes = SPARE.take();
        }
        &mut self.bytes
    }

    /// Appends body data, plus the body terminator if nothing follows. Requires `has_room`.
    pub(super) fn push(&mut self, data: Bytes, framing: Framing, follows: Follows) {
        let is_chunked = framing == Framing::Chunked;
        // An empty chunk would end the body.
        let is_chunk = is_chunked && !data.is_empty();
        if is_chunk {
            encode::begin_chunk(self.bytes(), data.len());
        }
        let behind: &[u8] = match (is_chunk, is_chunked && follows == Follows::Nothing) {
            (true, true) => b"\r\n0\r\n\r\n",
            (true, false) => b"\r\n",
            (false, true) => b"0\r\n\r\n",
            (false, false) => b"",
        };
        if data.is_empty() && behind.is_empty() {
            return;
        }
        if self.bytes.len() - self.sent + data.len() <= JOINED {
            let bytes = self.bytes();
            bytes.extend_from_slice(&data);
            bytes.extend_from_slice(behind);
        } else {
            self.data = data;
            self.behind = behind;
        }
    }

    /// Writes some of the output to `stream`; returns how many bytes.
    pub(super) fn poll_write(
        &mut self,
        stream: &mut (impl AsyncWrite + Unpin),
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let first = &self.bytes[self.sent..];
        let stream = Pin::new(stream);
        let polled = match (first, &*self.data, self.behind) {
            (only, [], []) | ([], only, []) => stream.poll_write(cx, only),
            (first, data, behind) => {
                let slices = [first, data, behind].map(IoSlice::new);
                stream.poll_write_vectored(cx, &slices)
            }
        };
        let written = ready!(polled)?;
        if written == 0 {
            return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
        }
        self.advance(written);
        Poll::Ready(Ok(written))
    }

    fn advance(&mut self, mut written: usize) {
        let first = written.min(self.bytes.len() - self.sent);
        self.sent += first;
        written -= first;
        if first > 0 && self.sent == self.bytes.len() {
            self.sent = 0;
            self.bytes.clear();
            SPARE.set(std::mem::take(&mut self.bytes));
        }
        let data = written.min(self.data.len());
        self.data.advance(data);
        self.behind = &self.behind[written - data..];
        if self.data.is_empty() {
            // Even when empty, `Bytes` may keep a buffer alive.
            self.data = Bytes::new();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(output: &Output) -> Vec<u8> {
        [&output.bytes[output.sent..], &output.data, output.behind].concat()
    }

    fn chunked(length: usize) -> (Output, Vec<u8>) {
        let mut output = Output::default();
        output.bytes().extend_from_slice(b"head");
        output.push(
            vec![b'x'; length].into(),
            Framing::Chunked,
            Follows::Nothing,
        );
        let body = "x".repeat(length);
        let expected = format!("head{length:x}\r\n{body}\r\n0\r\n\r\n");
        (output, expected.into_bytes())
    }

    #[test]
    fn what_was_sent_is_dropped_wherever_it_ends() {
        for length in [1, JOINED - 4, JOINED + 1] {
            let whole = chunked(length).1.len();
            for sent in [0, 1, 4, 5, 10, whole - 8, whole - 3, whole] {
                let (mut output, expected) = chunked(length);
                output.advance(sent);
                assert_eq!(written(&output), &expected[sent..], "{sent} of {length}");
                assert_eq!(output.is_empty(), sent == whole);
            }
        }
    }

    #[test]
    fn what_one_answer_was_written_in_is_there_for_the_next() {
        let (mut output, expected) = chunked(JOINED + 1);
        let place = output.bytes.as_ptr();
        output.advance(4);
        output.advance(expected.len() - 4);
        let (next, _) = chunked(1);
        assert_eq!(next.bytes.as_ptr(), place);
    }

    #[test]
    fn an_empty_part_is_not_the_end_and_takes_no_room() {
        let (mut before, expected) = chunked(1);
        before.advance(expected.len());
        let mut output = Output::default();
        output.push(Bytes::new(), Framing::Chunked, Follows::More);
        output.push(Bytes::new(), Framing::Length, Follows::Nothing);
        assert!(output.is_empty() && output.bytes.capacity() == 0);
        output.push(Bytes::new(), Framing::Chunked, Follows::Nothing);
        assert_eq!(written(&output), b"0\r\n\r\n");
    }

    #[test]
    fn a_large_part_is_sent_before_more_is_written() {
        let mut output = Output::default();
        output.push(vec![0; JOINED + 1].into(), Framing::Length, Follows::More);
        assert!(!output.has_room());
        output.advance(JOINED + 1);
        assert!(output.has_room() && output.is_empty());
    }
}
