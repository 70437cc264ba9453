//! Drives an h2 server connection: handshake, accepting streams, pings and shutdown.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use h2::server::{self, Builder, Handshake, SendResponse};
use h2::{Ping, PingPong, Reason, RecvStream};
use http::Request;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::unconstrained;
use tokio::time::{Instant, Sleep, sleep};
use tracing::debug;

use super::gathered::CoalescingStream;

const MAX_STREAMS: u32 = 128;
/// The maximum number of streams that a client may reset before they are accepted (rapid reset). Exceeding it closes
/// the connection.
const MAX_RESETS: usize = 20;
/// How much of a request body may be buffered before a target reads it. The connection window fits sixteen of these. A
/// client with more stalled requests blocks only itself.
const STREAM_WINDOW: u32 = 128 * 1024;
const CONNECTION_WINDOW: u32 = 16 * STREAM_WINDOW;
/// How much of a response is buffered for a client that is not reading.
const SEND_BUFFER: usize = 64 * 1024;
/// Pings detect a client that disappears during a slow request.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PING_TIMEOUT: Duration = Duration::from_secs(20);

/// An HTTP/2 connection, including its handshake.
pub(super) struct Connection<S> {
    stream: CoalescingStream<S>,
    stage: Stage<S>,
    closing: bool,
}

enum Stage<S> {
    Begins(Handshake<CoalescingStream<S>, Bytes>),
    Serves(
        server::Connection<CoalescingStream<S>, Bytes>,
        KeepAlivePinger,
    ),
}

impl<S> Connection<S>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    /// Creates a connection that limits header lists to `most_header_bytes`.
    pub(super) fn new(stream: CoalescingStream<S>, most_header_bytes: usize) -> Self {
        let handshake = Builder::new()
            .max_concurrent_streams(MAX_STREAMS)
            .max_pending_accept_reset_streams(MAX_RESETS)
            .max_header_list_size(u32::try_from(most_header_bytes).unwrap_or(u32::MAX))
            .max_send_buffer_size(SEND_BUFFER)
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .handshake(stream.clone());
        Self {
            stream,
            stage: Stage::Begins(handshake),
            closing: false,
        }
    }

    /// Starts a graceful shutdown (GOAWAY). Returns false if one was already started.
    pub(super) fn begin_shutdown(&mut self) -> bool {
        if std::mem::replace(&mut self.closing, true) {
            return false;
        }
        if let Stage::Serves(connection, _) = &mut self.stage {
            connection.graceful_shutdown();
        }
        true
    }

    /// Flushes h2's buffered output.
    pub(super) fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.poll_send(cx)
    }

    /// Moves frames in both directions, and gives each request to `begin`; ready when the connection has ended.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        begin: impl Fn(Request<RecvStream>, SendResponse<Bytes>),
    ) -> Poll<Result<(), h2::Error>> {
        if let Stage::Begins(handshake) = &mut self.stage {
            let mut connection = ready!(pin!(handshake).poll(cx))?;
            if self.closing {
                connection.graceful_shutdown();
            }
            let pings = connection.ping_pong();
            let pings = pings.expect("nobody else has taken them of a new connection");
            self.stage = Stage::Serves(connection, KeepAlivePinger::new(pings));
        }
        let Stage::Serves(connection, pulse) = &mut self.stage else {
            return Poll::Pending;
        };
        if pulse.poll(self.stream.bytes_read(), cx).is_ready() {
            debug!("a client answers no ping");
            connection.abrupt_shutdown(Reason::NO_ERROR);
        }
        while let Some(request) = ready!(connection.poll_accept(cx)) {
            let (request, respond) = request?;
            begin(request, respond);
        }
        Poll::Ready(Ok(()))
    }
}

/// Sends keepalive pings when the client has been silent for a while.
struct KeepAlivePinger {
    pings: PingPong,
    timer: Pin<Box<Sleep>>,
    awaits_pong: bool,
    /// The total bytes received when the timer last fired.
    heard: u64,
}

impl KeepAlivePinger {
    fn new(pings: PingPong) -> Self {
        Self {
            pings,
            timer: Box::pin(sleep(PING_INTERVAL)),
            awaits_pong: false,
            heard: 0,
        }
    }

    /// Ready when the keepalive times out. `heard` is the total bytes received. Any bytes prove liveness, because the
    /// pong may be queued behind other data.
    fn poll(&mut self, heard: u64, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            if self.awaits_pong && self.pings.poll_pong(cx).is_ready() {
                self.awaits_pong = false;
                self.again(PING_INTERVAL);
            }
            // Otherwise, a task that has used up its budget would not even register the timer.
            ready!(pin!(unconstrained(self.timer.as_mut())).poll(cx));
            let is_alive = std::mem::replace(&mut self.heard, heard) != heard;
            if !is_alive && (self.awaits_pong || self.pings.send_ping(Ping::opaque()).is_err()) {
                // Report the timeout once and let the caller handle it.
                self.again(PING_INTERVAL);
                return Poll::Ready(());
            }
            self.awaits_pong |= !is_alive;
            self.again(if self.awaits_pong {
                PING_TIMEOUT
            } else {
                PING_INTERVAL
            });
        }
    }

    fn again(&mut self, after: Duration) {
        self.timer.as_mut().reset(Instant::now() + after);
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
    use tokio::time::timeout;

    use super::*;

    const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

    /// Waits for the keepalive to time out. `heard` returns the total bytes received.
    async fn silence(server: DuplexStream, heard: impl Fn() -> u64) {
        let mut connection = server::handshake(server).await.unwrap();
        let mut pulse = KeepAlivePinger::new(connection.ping_pong().unwrap());
        poll_fn(|cx| {
            let gone = pulse.poll(heard(), cx);
            // Drive the connection to exchange pings and pongs.
            let _none = connection.poll_accept(cx);
            gone
        })
        .await;
    }

    /// Returns both ends of a connection whose client has sent only its preface and settings.
    async fn begun() -> (DuplexStream, DuplexStream) {
        let (mut client, server) = duplex(1024);
        let settings = b"\0\0\0\x04\0\0\0\0\0";
        client.write_all(PREFACE).await.unwrap();
        client.write_all(settings).await.unwrap();
        (client, server)
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_answers_no_ping_is_gone() {
        let (_client, server) = begun().await;
        let begun = Instant::now();
        silence(server, || 0).await;
        assert_eq!(
            begun.elapsed().as_secs(),
            (PING_INTERVAL + PING_TIMEOUT).as_secs()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_answers_pings_stays() {
        let (client, server) = duplex(1024);
        tokio::spawn(async {
            let (_requests, connection) = h2::client::handshake(client).await.unwrap();
            connection.await
        });
        let ten_minutes = Duration::from_secs(600);
        timeout(ten_minutes, silence(server, || 0))
            .await
            .unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_sends_so_much_that_its_answer_has_to_wait_stays() {
        let (_client, server) = begun().await;
        let begun = Instant::now();
        let ten_minutes = Duration::from_secs(600);
        let trickle = || begun.elapsed().as_secs();
        timeout(ten_minutes, silence(server, trickle))
            .await
            .unwrap_err();
    }
}
