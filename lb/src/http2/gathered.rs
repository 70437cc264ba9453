//! Coalesces the writes that h2 makes during one poll of a connection.
//!
//! h2 flushes after every data frame. Here that flush is a no-op, and the connection's driver flushes after the poll
//! instead. Several responses then share one send and one TLS record.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The buffer limit, equal to the maximum TLS record size. Larger writes are sent immediately.
const MAX_BUFFERED_BYTES: usize = 16 * 1024;

/// The largest buffer retained for reuse.
const MAX_RETAINED_CAPACITY: usize = 4 * 1024;

/// A stream that h2 writes to, and that its driver flushes. The two share it, on one thread.
#[derive(Debug)]
pub(super) struct CoalescingStream<S>(Arc<Mutex<CoalescingState<S>>>);

#[derive(Debug)]
struct CoalescingState<S> {
    stream: S,
    waiting: Vec<u8>,
    sent: usize,
    /// Total bytes read.
    read: u64,
}

impl<S> Clone for CoalescingStream<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<S: AsyncWrite + Unpin> CoalescingStream<S> {
    pub(super) fn new(stream: S) -> Self {
        Self(Arc::new(Mutex::new(CoalescingState {
            stream,
            waiting: Vec::new(),
            sent: 0,
            read: 0,
        })))
    }

    pub(super) fn bytes_read(&self) -> u64 {
        self.0.lock().read
    }

    /// Flushes the buffer.
    pub(super) fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut gathering = self.0.lock();
        ready!(gathering.poll_send(cx))?;
        Pin::new(&mut gathering.stream).poll_flush(cx)
    }
}

impl<S: AsyncWrite + Unpin> CoalescingState<S> {
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.sent < self.waiting.len() {
            let left = &self.waiting[self.sent..];
            match ready!(Pin::new(&mut self.stream).poll_write(cx, left))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.sent += written,
            }
        }
        self.sent = 0;
        self.waiting.clear();
        if self.waiting.capacity() > MAX_RETAINED_CAPACITY {
            self.waiting = Vec::new();
        }
        Poll::Ready(Ok(()))
    }

    /// Makes room for `length` bytes and returns whether they fit in the buffer.
    fn poll_room(&mut self, length: usize, cx: &mut Context<'_>) -> Poll<io::Result<bool>> {
        if self.waiting.len() + length > MAX_BUFFERED_BYTES {
            ready!(self.poll_send(cx))?;
        }
        Poll::Ready(Ok(length <= MAX_BUFFERED_BYTES))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CoalescingStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let mut gathering = self.0.lock();
        let before = buffer.filled().len();
        let polled = Pin::new(&mut gathering.stream).poll_read(cx, buffer);
        gathering.read += (buffer.filled().len() - before) as u64;
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CoalescingStream<S> {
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
        let mut gathering = self.0.lock();
        let length = slices.iter().map(|slice| slice.len()).sum();
        if !ready!(gathering.poll_room(length, cx))? {
            return Pin::new(&mut gathering.stream).poll_write_vectored(cx, slices);
        }
        for slice in slices {
            gathering.waiting.extend_from_slice(slice);
        }
        Poll::Ready(Ok(length))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    /// Does nothing: see [`CoalescingStream::poll_send`].
    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut gathering = self.0.lock();
        ready!(gathering.poll_send(cx))?;
        Pin::new(&mut gathering.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn writes_are_buffered_until_they_are_sent() {
        let (mut client, server) = duplex(1024);
        let mut gathered = CoalescingStream::new(server);
        for part in ["one ", "two "] {
            gathered.write_all(part.as_bytes()).await.unwrap();
            gathered.flush().await.unwrap();
        }
        assert!(gathered.0.lock().sent == 0 && gathered.0.lock().waiting == b"one two ");
        poll_fn(|cx| gathered.poll_send(cx)).await.unwrap();
        gathered.write_all(b"three").await.unwrap();
        gathered.shutdown().await.unwrap();
        let mut read = String::new();
        client.read_to_string(&mut read).await.unwrap();
        assert_eq!(read, "one two three");
    }

    #[tokio::test]
    async fn large_writes_are_sent_in_order() {
        let (mut client, server) = duplex(4096);
        let mut gathered = CoalescingStream::new(server);
        let all = [
            &b"first"[..],
            &[b'x'; MAX_BUFFERED_BYTES + 1],
            &[b'y'; MAX_BUFFERED_BYTES],
            b"last",
        ];
        let writing = async {
            for part in all {
                gathered.write_all(part).await.unwrap();
                assert!(gathered.0.lock().waiting.len() <= MAX_BUFFERED_BYTES);
            }
            gathered.shutdown().await.unwrap();
        };
        let mut read = Vec::new();
        let (_, result) = tokio::join!(writing, client.read_to_end(&mut read));
        result.unwrap();
        assert_eq!(read, all.concat());
    }
}
