//! Graceful shutdown of TCP and TLS connections, including the TLS `close_notify`.

use std::io;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;

/// Per-read and total timeouts for draining a client that is still sending after its last response.
pub(crate) const LINGER_READ_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const LINGER_TIMEOUT: Duration = Duration::from_secs(30);
/// The drain timeout for a client that has already timed out or sent its whole request. Process shutdown waits for
/// this.
pub(crate) const SHORT_LINGER_TIMEOUT: Duration = Duration::from_secs(1);
const BUFFER: usize = 8 * 1024;

/// Closes a connection whose client may still be sending.
///
/// Reads and discards input for at most `longest`. Closing immediately could cause a reset that makes the client lose
/// the last response (RFC 9112 9.6).
pub(crate) async fn linger<S: AsyncRead + AsyncWrite + Unpin>(mut stream: S, longest: Duration) {
    let discarding = async {
        stream.shutdown().await?;
        let mut rest = vec![0; BUFFER];
        while timeout(LINGER_READ_TIMEOUT, stream.read(&mut rest)).await?? > 0 {}
        io::Result::Ok(())
    };
    // The client has either received the response or is not reading it.
    let _ended = timeout(longest, Box::pin(discarding)).await;
}

/// Closes our side of the connection, without waiting for the client.
pub(crate) async fn farewell<S: AsyncWrite + Unpin>(stream: &mut S) {
    std::future::poll_fn(|cx| {
        let _closed = Pin::new(&mut *stream).poll_shutdown(cx);
        Poll::Ready(())
    })
    .await;
}
