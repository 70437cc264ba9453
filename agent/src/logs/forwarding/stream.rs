//! Confirms a delivery in a protocol that has no acknowledgements.

use std::io;

use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};

/// Sends a batch on its own connection, and waits for the peer to close it. A peer that has not read everything resets it instead.
pub(super) async fn send(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    batch: &[u8],
) -> io::Result<()> {
    stream.write_all(batch).await?;
    stream.shutdown().await?;
    match tokio::io::copy(&mut stream, &mut tokio::io::sink()).await {
        // Many servers close TLS without an alert.
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}
