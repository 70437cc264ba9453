//! The byte stream to a target, with or without TLS.

use std::io;
use std::mem::MaybeUninit;
use std::net::{Shutdown, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use crate::socket::Socket;
use crate::tls::Connector;

/// The maximum TLS record size (RFC 8446 5.1). The peer cannot read a partial record.
const MAX_TLS_RECORD_BYTES: usize = 16 * 1024;

/// A connection to a target.
#[derive(Debug)]
pub(crate) enum Stream {
    Plain(Socket),
    /// Boxed, because it is large, and most targets do not use TLS.
    Tls(Box<TlsStream<Socket>>),
}

impl Stream {
    /// Connects to a target, over TLS if there is a connector; the caller sets the deadline.
    pub(crate) async fn connect(
        address: SocketAddr,
        connector: Option<&Connector>,
    ) -> io::Result<Self> {
        let socket = Socket::connect(address).await?;
        match connector {
            None => Ok(Self::Plain(socket)),
            Some(connector) => {
                // Boxed to keep the future small for plaintext targets.
                let shaken = Box::pin(connector.shake_hands(socket, address)).await?;
                Ok(Self::Tls(Box::new(shaken)))
            }
        }
    }

    /// Returns the TCP connection.
    pub(crate) fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket.as_ref(),
            Self::Tls(stream) => stream.get_ref().0.as_ref(),
        }
    }

    /// Aborts the connection, so that truncated data does not look complete.
    pub(crate) fn break_off(&self) {
        match self {
            Self::Plain(socket) => socket.reset_at_end(),
            // Without a close_notify, the data counts as truncated (RFC 8446 6.1). The connection may be broken already.
            Self::Tls(_) => drop(SockRef::from(self.tcp()).shutdown(Shutdown::Write)),
        }
    }

    /// Returns whether the connection is open and has no unread data, according to the kernel.
    pub(crate) fn is_open(&self) -> bool {
        let mut byte = [MaybeUninit::uninit()];
        let peeked = SockRef::from(self.tcp()).peek(&mut byte);
        peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Returns whether a failed write of `slices` has sent nothing that the target could read.
    pub(super) fn is_all_or_nothing(&self, slices: &[io::IoSlice<'_>]) -> bool {
        let length: usize = slices.iter().map(|slice| slice.len()).sum();
        matches!(self, Self::Plain(_)) || length <= MAX_TLS_RECORD_BYTES
    }
}

/// RFC 8446 6.1: a side that closes a connection sends a close_notify. It does not matter if the target no longer reads it.
impl Drop for Stream {
    fn drop(&mut self) {
        if let Self::Tls(stream) = self {
            let (socket, session) = stream.get_mut();
            // Do not flush unsent data: the request may already be retrying on another target.
            if session.wants_write() {
                return;
            }
            session.send_close_notify();
            let mut farewell = Vec::new();
            if session.write_tls(&mut farewell).is_ok() {
                drop(socket.as_ref().try_write(&farewell));
            }
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match &mut *self {
            Self::Plain(socket) => Pin::new(socket).poll_read(cx, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(cx, buffer),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match &mut *self {
            Self::Plain(socket) => Pin::new(socket).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match &mut *self {
            Self::Plain(socket) => Pin::new(socket).poll_write_vectored(cx, slices),
            Self::Tls(stream) => Pin::new(stream).poll_write_vectored(cx, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        match self {
            Self::Plain(socket) => socket.is_write_vectored(),
            Self::Tls(stream) => stream.is_write_vectored(),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            Self::Plain(socket) => Pin::new(socket).poll_flush(cx),
            Self::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            Self::Plain(socket) => Pin::new(socket).poll_shutdown(cx),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}
