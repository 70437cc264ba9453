//! Serves HTTP/2 client connections, using the `h2` crate.
//!
//! Each request runs in its own task with its own clock. The connection task owns a single timer and wakes requests
//! that have timed out.

mod answer;
mod connection;
mod gathered;
mod stream;
mod upload;

use std::io;
use std::pin::pin;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

use roadstead_http1::server::{Listening, SHORT_LINGER_TIMEOUT, Service, linger};
use roadstead_http1::{Due, Timer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::sleep_until;
use tracing::debug;

use connection::Connection;
use gathered::CoalescingStream;
use stream::Streams;
pub(crate) use upload::Http2Upload;

/// How long a client has to close the connection after GOAWAY.
const GOAWAY_TIMEOUT: Duration = Duration::from_secs(1);

/// A `Service` for multiplexed connections, with one instance per request.
pub(crate) trait MultiplexedService:
    Service<RequestBody: From<Http2Upload>, AnswerBody: Send, Tunnel: Send> + Send + Sync + 'static
{
    /// Returns a service for one request, with its own clock.
    fn for_one(&self) -> Self;

    /// Returns a number that changes whenever every request must be woken.
    fn alarms(&self) -> u64;
}

/// Serves a connection until it closes.
pub(crate) async fn serve<S, V>(service: V, stream: S)
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: MultiplexedService,
{
    let stream = CoalescingStream::new(stream);
    let connection = Connection::new(stream.clone(), service.settings().most_head_bytes);
    // When the connection ends, h2 notifies the request tasks, which end too.
    let ended = drive(&service, connection).await;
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

async fn drive<I, V>(service: &V, mut connection: Connection<I>) -> Result<(), Broken>
where
    I: AsyncRead + AsyncWrite + Unpin,
    V: MultiplexedService,
{
    let (settings, clock) = (service.settings(), &service.progress().clock);
    let streams = Streams::new(service.progress());
    let mut timer = pin!(sleep_until(clock.latest(Instant::now()).into()));
    let mut timer = Timer::new(timer.as_mut());
    let (mut alarms, mut leaving) = (service.alarms(), false);
    std::future::poll_fn(|cx| {
        loop {
            let polled = connection.poll(cx, |request, respond| {
                streams.begin(service.for_one(), request, respond);
            });
            // On close, h2 has a final frame to send, which is best effort.
            let _unsent = connection.poll_send(cx)?;
            if let Poll::Ready(ended) = polled {
                return Poll::Ready(Ok(ended?));
            }
            if std::mem::replace(&mut alarms, service.alarms()) != alarms {
                streams.wake();
            }
            let is_worn =
                streams.begun() >= settings.most_requests || clock.age() >= settings.max_age;
            if (is_worn || service.listening() != Listening::Open) && connection.begin_shutdown() {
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
