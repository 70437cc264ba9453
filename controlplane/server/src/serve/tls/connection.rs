//! A connection that closes, ending all its calls and streams, when the client's certificate is revoked.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use roadstead_client::accept::TlsStream;
use roadstead_core::state::trust::Trust;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tonic::transport::server::Connected;

use crate::pki::Holder;

pub(super) struct Connection {
    stream: TlsStream<TcpStream>,
    /// `None` after revocation.
    revoked: Option<BoxFuture<'static, ()>>,
}

impl Connection {
    pub(super) fn new(
        stream: TlsStream<TcpStream>,
        mut trust: watch::Receiver<Arc<Trust>>,
    ) -> Self {
        let certificates = stream.get_ref().1.peer_certificates();
        let holder = certificates.and_then(|chain| Holder::from_certificate(chain.first()?));
        // An already revoked client stays connected, so that each call can return an explanatory error.
        let holder = holder.filter(|holder| !holder.is_revoked(&trust.borrow()));
        let revoked = async move {
            if let Some(holder) = holder
                && trust
                    .wait_for(|trust| holder.is_revoked(trust))
                    .await
                    .is_ok()
            {
                return;
            }
            std::future::pending::<()>().await;
        };
        Self {
            stream,
            revoked: Some(revoked.boxed()),
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = <TlsStream<TcpStream> as Connected>::ConnectInfo;

    fn connect_info(&self) -> Self::ConnectInfo {
        self.stream.connect_info()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self
            .revoked
            .as_mut()
            .is_none_or(|revoked| revoked.poll_unpin(cx).is_ready())
        {
            self.revoked = None;
            return Poll::Ready(Err(io::Error::other("its certificate is revoked")));
        }
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
