//! Serves HTTP/2 client connections, using the `h2` crate.
//!
//! Each request runs in its own task with its own clock. The connection task owns a single timer and wakes requests
//! that have timed out.

mod answer;
mod connection;
mod gathered;
mod stream;

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::sleep_until;
use tracing::debug;

use crate::client::Responder;
use crate::clock::{Due, Timer};
use crate::linger::{SHORT_LINGER_TIMEOUT, linger};
use connection::Connection;
use gathered::CoalescingStream;
use stream::Streams;

/// How long a client has to close the connection after GOAWAY.
const GOAWAY_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves a connection until it closes.
pub(crate) async fn serve<S>(responder: Responder, stream: S)
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let stream = CoalescingStream::new(stream);
    let connection = Connection::new(
        stream.clone(),
        responder.client.shared.config.max_header_bytes,
    );
    // When the connection ends, h2 notifies the request tasks, which end too.
    let ended = drive(&responder, connection).await;
    if let Err(error) = &ended {
        debug!(
            error = error as &dyn std::error::Error,
            "client connection broke"
        );
    }
    if !matches!(ended, Err(Broken::Stream(_))) {
        linger(stream, SHORT_LINGER_TIMEOUT).await;
    }
}

/// Why a connection broke.
#[derive(Debug, thiserror::Error)]
enum Broken {
    #[error(transparent)]
    Http2(#[from] h2::Error),
    #[error("cannot send buffered data")]
    Stream(#[from] io::Error),
}

async fn drive<I>(responder: &Responder, mut connection: Connection<I>) -> Result<(), Broken>
where
    I: AsyncRead + AsyncWrite + Unpin,
{
    let Responder { client, progress } = responder;
    let (shared, clock) = (&client.shared, &progress.clock);
    let streams = Streams::new(progress);
    let mut timer = pin!(sleep_until(clock.latest(Instant::now()).into()));
    let mut timer = Timer::new(timer.as_mut());
    let (mut alarms, mut leaving) = (shared.alarm.times(), false);
    std::future::poll_fn(|cx| {
        loop {
            let polled = connection.poll(cx, |request, respond| {
                let responder = Responder::new(Arc::clone(client), shared.limits);
                streams.begin(responder, request, respond);
            });
            // On close, h2 has a final frame to send, which is best effort.
            let _unsent = connection.poll_send(cx)?;
            if let Poll::Ready(ended) = polled {
                return Poll::Ready(Ok(ended?));
            }
            if std::mem::replace(&mut alarms, shared.alarm.times()) != alarms {
                streams.wake();
            }
            if responder.should_retire(streams.begun()) && connection.begin_shutdown() {
                continue;
            }
            ready!(timer.poll(cx));
            let now = Instant::now();
            match streams.due(now).unwrap_or_else(|| clock.due(now)) {
                Due::At(moment) | Due::Expired(moment) => timer.set(moment),
                Due::Over(_) if std::mem::replace(&mut leaving, true) => {
                    return Poll::Ready(Ok(()));
                }
                Due::Over(_) => {
                    connection.begin_shutdown();
                    timer.set(now + GOAWAY_TIMEOUT);
                }
            }
        }
    })
    .await
}
