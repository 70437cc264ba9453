//! TCP sockets for client and target connections.
//!
//! Four system calls account for most of a request's cost. libc makes each a cancellation point, which takes two locked
//! instructions in a multithreaded program, so this module calls the kernel directly through rustix.

use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use arrayvec::ArrayVec;
use nix::sys::socket::getsockopt;
use nix::{getsockopt_impl, libc, sockopt_impl};
use rustix::net::{RecvFlags, SendAncillaryBuffer, SendFlags, recv, send, sendmsg};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};
use tokio::net::TcpStream;

/// Shorter output is copied together and written by one `send`, which costs the kernel less than `sendmsg`.
const MAX_JOINED_BYTES: usize = 2048;

sockopt_impl!(
    /// The kernel's `tcp_info`, up to and including `tcpi_segs_in`.
    #[allow(unreachable_pub, reason = "the macro chooses the visibility")]
    TcpInfo,
    GetOnly,
    libc::IPPROTO_TCP,
    libc::TCP_INFO,
    [u32; 36]
);

/// Returns how long ago a connection's peer last sent data or a valid acknowledgement, and how many segments it has sent.
/// Keep-alive probes increase only the count.
pub(crate) fn received_segments(stream: &TcpStream) -> Option<(Duration, u32)> {
    let info = getsockopt(stream, TcpInfo).ok()?;
    Some((
        Duration::from_millis(info[13].min(info[14]).into()),
        info[35],
    ))
}

/// A TCP connection registered with the runtime.
#[derive(Debug)]
pub(crate) struct Socket(TcpStream);

impl AsRef<TcpStream> for Socket {
    fn as_ref(&self) -> &TcpStream {
        &self.0
    }
}

impl Socket {
    /// Wraps an accepted connection.
    pub(crate) fn accepted(stream: TcpStream) -> Self {
        // Fails only on a connection that is gone already; serving it will show that.
        drop(stream.set_nodelay(true));
        Self(stream)
    }

    /// Connects to a target; the caller sets the deadline.
    pub(crate) async fn connect(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self(stream))
    }

    /// Makes the connection end with a reset: after an orderly close, the data would look complete.
    pub(crate) fn reset_at_end(&self) {
        // It may be broken already.
        drop(SockRef::from(&self.0).set_linger(Some(Duration::ZERO)));
    }

    /// Runs `send`, which writes up to `length` bytes, once the socket is writable.
    fn poll_send(
        &self,
        cx: &mut Context<'_>,
        length: usize,
        send: impl Fn() -> rustix::io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            ready!(self.0.poll_write_ready(cx))?;
            let written = self.act(Interest::WRITABLE, length, &send);
            if written.is_ready() {
                return written;
            }
        }
    }

    /// Runs the read or write `act` if the socket is ready. `wanted` is the buffer length.
    fn act(
        &self,
        interest: Interest,
        wanted: usize,
        act: impl FnOnce() -> rustix::io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        let mut moved = None;
        let acted = self.0.try_io(interest, || {
            let count = act()?;
            moved = Some(count);
            // After a short read or write, the next call would block. Clear the runtime's readiness without making that
            // call (see edge-triggered mode in epoll(7)).
            if 0 < count && count < wanted {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            Ok(count)
        });
        match (moved, acted) {
            (Some(count), _) => Poll::Ready(Ok(count)),
            (None, Err(error)) if error.kind() == io::ErrorKind::WouldBlock => Poll::Pending,
            (None, acted) => Poll::Ready(acted),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // Otherwise the buffer would have to be initialized, only to be overwritten.
        if buffer.initialized().len() < buffer.capacity() {
            return Pin::new(&mut self.0).poll_read(cx, buffer);
        }
        loop {
            ready!(self.0.poll_read_ready(cx))?;
            let unfilled = buffer.initialize_unfilled();
            let wanted = unfilled.len();
            let read = self.act(Interest::READABLE, wanted, || {
                recv(&self.0, unfilled, RecvFlags::empty()).map(|(_, count)| count)
            });
            // After spurious readiness, poll the runtime again.
            if let Poll::Ready(read) = read {
                buffer.advance(read?);
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_send(cx, bytes.len(), || {
            send(&self.0, bytes, SendFlags::NOSIGNAL)
        })
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum();
        match slices {
            [only] => self.poll_write(cx, only),
            _ if length <= MAX_JOINED_BYTES => {
                let mut joined = ArrayVec::<u8, MAX_JOINED_BYTES>::new();
                for slice in slices {
                    joined.write_all(slice)?;
                }
                self.poll_write(cx, &joined)
            }
            _ => self.poll_send(cx, length, || {
                sendmsg(
                    &self.0,
                    slices,
                    &mut SendAncillaryBuffer::default(),
                    SendFlags::NOSIGNAL,
                )
            }),
        }
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use socket2::SockRef;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    /// Without a deadline, a task that is not woken would wait for ever.
    const DEADLINE: Duration = Duration::from_secs(20);

    async fn pair() -> (Socket, Socket) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let (near, far) = tokio::join!(Socket::connect(address), listener.accept());
        (near.unwrap(), Socket::accepted(far.unwrap().0))
    }

    #[tokio::test]
    async fn reading_continues_after_a_short_read_or_a_full_buffer() {
        let (mut near, mut far) = pair().await;
        let writing = async {
            for part in ["12", "123", "1234", "12345678"] {
                far.write_all(part.as_bytes()).await.unwrap();
                // Waits until the other end has answered, so that each part comes by itself.
                far.read_exact(&mut [0]).await.unwrap();
            }
            drop(far);
        };
        let reading = async {
            let mut room = [0; 4];
            let mut counts = Vec::new();
            loop {
                let count = near.read(&mut room).await.unwrap();
                counts.push(count);
                if count == 0 {
                    return counts;
                }
                if counts.iter().sum::<usize>() != 13 {
                    near.write_all(b".").await.unwrap();
                }
            }
        };
        let both = async { tokio::join!(writing, reading) };
        let ((), counts) = timeout(DEADLINE, both).await.unwrap();
        assert_eq!(counts, [2, 3, 4, 4, 4, 0]);
    }

    #[tokio::test]
    async fn a_writer_goes_on_when_its_reader_does() {
        const LENGTH: usize = 32 * 1024 * 1024;
        let (mut near, mut far) = pair().await;
        let writing = tokio::spawn(async move { near.write_all(&vec![7; LENGTH]).await });
        let mut read = Vec::new();
        let reading = timeout(DEADLINE, far.read_to_end(&mut read));
        reading.await.unwrap().unwrap();
        writing.await.unwrap().unwrap();
        assert!(read.len() == LENGTH && read.iter().all(|byte| *byte == 7));
    }

    #[tokio::test]
    async fn a_connection_that_is_gone_is_an_error() {
        let (mut near, far) = pair().await;
        let linger = Some(Duration::ZERO);
        SockRef::from(far.as_ref()).set_linger(linger).unwrap();
        drop(far);
        let read = near.read(&mut [0]).await;
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
        let written = near.write(b"1").await;
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
}
