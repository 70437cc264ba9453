//! Moves bytes in one direction.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::io::poll_read_buf;

const READ: usize = 16 * 1024;

/// One direction of a tunnel. It holds no buffer while it waits for bytes: most tunnels are quiet most of the time.
#[derive(Debug)]
pub(super) struct Pump {
    waiting: BytesMut,
    unflushed: bool,
    state: State,
    moved: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Open,
    /// The source reached EOF, and the sink must be shut down.
    Ended,
    Closed,
}

impl Pump {
    /// Creates a pump. `taken` holds bytes already read from the source.
    pub(super) fn new(taken: BytesMut) -> Self {
        Self {
            waiting: taken,
            unflushed: false,
            state: State::Open,
            moved: 0,
        }
    }

    /// Returns the number of bytes written to the sink.
    pub(super) fn moved(&self) -> usize {
        self.moved
    }

    /// Returns whether buffered bytes are waiting for the sink.
    pub(super) fn is_blocked(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Copies available data. Ready once the source has reached EOF and the sink is shut down.
    pub(super) fn poll<R, W>(
        &mut self,
        source: &mut R,
        sink: &mut W,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>>
    where
        R: AsyncRead + Unpin,
        W: AsyncWrite + Unpin,
    {
        loop {
            while !self.waiting.is_empty() {
                match ready!(Pin::new(&mut *sink).poll_write(cx, &self.waiting))? {
                    0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                    written => {
                        self.waiting.advance(written);
                        self.moved += written;
                        self.unflushed = true;
                    }
                }
            }
            match self.state {
                State::Closed => return Poll::Ready(Ok(())),
                State::Ended => {
                    ready!(Pin::new(&mut *sink).poll_shutdown(cx))?;
                    self.state = State::Closed;
                }
                State::Open => {
                    self.waiting.reserve(READ);
                    match poll_read_buf(Pin::new(&mut *source), cx, &mut self.waiting)? {
                        Poll::Ready(0) => self.state = State::Ended,
                        Poll::Ready(_) => {}
                        Poll::Pending => {
                            self.waiting = BytesMut::new();
                            if self.unflushed {
                                ready!(Pin::new(&mut *sink).poll_flush(cx))?;
                                self.unflushed = false;
                            }
                            return Poll::Pending;
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    #[tokio::test]
    async fn buffered_bytes_are_sent_first_and_eof_is_forwarded() {
        let (mut client, mut source) = duplex(16);
        // Smaller than the payload, to create backpressure.
        let (mut sink, mut target) = duplex(16);
        let mut pump = Pump::new(BytesMut::from(&b"taken, "[..]));
        let write = async {
            client.write_all(&[b'x'; 100]).await.unwrap();
            client.shutdown().await.unwrap();
        };
        let mut read = Vec::new();
        let (_, moved, _) = tokio::join!(
            write,
            poll_fn(|cx| pump.poll(&mut source, &mut sink, cx)),
            target.read_to_end(&mut read)
        );
        moved.unwrap();
        assert!(read.starts_with(b"taken, xxx"));
        assert_eq!((read.len(), pump.moved()), (107, 107));
    }
}
