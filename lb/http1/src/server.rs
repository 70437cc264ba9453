//! Client connections: one request at a time, until a request turns its connection into a tunnel.
//!
//! `conversation` reads requests and has a `Service` answer them. This module applies the clock and decides what happens to
//! the connection as a whole. What a connection needs only while it is in use is in one box, which is freed when the
//! connection has been unused for a while.

mod answer;
mod connection;
mod conversation;
mod exchange;
mod linger;
mod output;
mod request;
mod upload;

use std::error::Error;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use http::{StatusCode, request::Parts};
use http_body::Body;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::sleep_until;
use tracing::debug;

use crate::buffer::{Keep, LEAST_READ, poll_read_into};
use crate::{Due, Progress, ResponseHead, Stage, Timer};
use connection::{Connection, Follows};
use conversation::{Broken, Ended};
use linger::farewell;
pub use linger::{ALL_PARTS, LAST_WORD, NEXT_PART, linger};
pub use upload::{BrokenUpload, Upload};

/// The connection preface of HTTP/2 (RFC 9113 3.4).
pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The `Server` header of answers that the load balancer itself gives.
pub const SERVER_NAME: &str = "roadstead";
/// The most headers that a request may have.
pub const MOST_HEADERS: usize = 100;

/// The longest time between two checks of a connection in use, as a multiple of `park_after`.
const MOST_PARK_INTERVALS: u32 = 16;

/// The limits of a connection.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// The largest head of a request.
    pub most_head_bytes: usize,
    /// A connection that is unused for this long frees its buffers.
    pub park_after: Duration,
    /// A connection ends with the answer to its last permitted request, or with its first answer after `longest`.
    pub most_requests: u64,
    pub max_age: Duration,
}

/// Whether requests are still taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Listening {
    Open,
    /// The next answer on each connection is its last.
    Closing,
    /// Connections that wait for a request end as well.
    Closed,
}

pub trait AnswerBody: Body<Data = Bytes, Error: Error + Send + Sync> + Unpin + 'static {
    /// Returns whether the answer must end now, even if its client has not read what has come.
    fn is_cut(&self) -> bool;
}

/// Answers the requests of a connection. The connection's task must be woken when `listening` or `is_cut` changes.
pub trait Service {
    type RequestBody: From<Upload>;
    type AnswerBody: AnswerBody;
    /// What a connection becomes when it switches to another protocol.
    type Tunnel;

    fn progress(&self) -> &Arc<Progress>;
    fn settings(&self) -> &Settings;
    fn listening(&self) -> Listening;

    fn answer(
        &self,
        head: Box<Parts>,
        body: Self::RequestBody,
    ) -> impl Future<Output = Answer<Self::AnswerBody, Self::Tunnel>> + Send;

    /// Counts a request whose head is refused.
    fn refused(&self, status: StatusCode);
}

/// An answer on its way to a client.
#[derive(Debug)]
pub struct Answer<B, T> {
    pub head: Box<ResponseHead>,
    pub body: B,
    /// The connection must end, because the bytes that follow may not be what the client means by them.
    pub is_last: bool,
    /// What the connection becomes once this answer is sent.
    pub tunnel: Option<T>,
}

/// What follows on a connection when no more HTTP/1.1 does.
#[derive(Debug)]
pub enum Next<S, T> {
    Nothing,
    /// The client speaks HTTP/2. The bytes are what was read of it.
    Http2(BytesMut, S),
    /// The connection has switched to another protocol. The bytes are what was read of it.
    Tunnel(T, S, BytesMut),
}

/// The protocols that a client may begin with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opening {
    /// HTTP/1.1, or HTTP/2 with prior knowledge (RFC 9113 3.3).
    Either,
    /// Over TLS, ALPN has chosen the version before.
    Http1,
}

/// Serves a connection until it ends or switches to another protocol.
pub async fn serve<S, V>(service: &V, mut stream: S, opening: Opening) -> Next<S, V::Tunnel>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let clock = &service.progress().clock;
    let mut timer = pin!(sleep_until(clock.latest(Instant::now()).into()));
    let mut timer = Timer::new(timer.as_mut());
    let mut requests = 0;
    loop {
        let first = std::future::poll_fn(|cx| poll_first(service, &mut stream, &mut timer, cx));
        let Some(first) = first.await else {
            farewell(&mut stream).await;
            return Next::Nothing;
        };
        clock.read(first.len());
        let used = Connection::new(stream, first, requests, opening);
        match Box::pin(talk(service, used, &mut timer)).await {
            After::End(next) => return next,
            After::Pause(unused, answered) => {
                (stream, requests) = (unused, answered);
                timer.set(clock.latest(Instant::now()));
            }
        }
    }
}

/// Waits for the first bytes of the next request; `None` when the connection is over. Until then the connection holds nothing but its
/// stream, because most connections wait most of the time.
fn poll_first<S, V>(
    service: &V,
    stream: &mut S,
    timer: &mut Timer<'_>,
    cx: &mut Context<'_>,
) -> Poll<Option<BytesMut>>
where
    S: AsyncRead + Unpin,
    V: Service,
{
    let mut first = BytesMut::new();
    loop {
        if let Poll::Ready(read) =
            poll_read_into(stream, &mut first, LEAST_READ, Keep::Together, cx)
        {
            // Without any, the connection has ended or is broken.
            let any = read.is_ok_and(|read| read > 0);
            return Poll::Ready(any.then_some(first));
        }
        if service.listening() == Listening::Closed {
            let clock = &service.progress().clock;
            match clock.expects_first_request_until(Instant::now()) {
                Some(moment) => timer.set(moment),
                None => return Poll::Ready(None),
            }
        }
        ready!(timer.poll(cx));
        match service.progress().clock.due(Instant::now()) {
            Due::At(moment) | Due::Expired(moment) => timer.set(moment),
            Due::Over(_) => return Poll::Ready(None),
        }
    }
}

/// What follows when a connection is no longer in use.
enum After<S, T> {
    End(Next<S, T>),
    /// The connection waits for its next request. The number is how many it has had.
    Pause(S, u64),
}

async fn talk<S, V>(
    service: &V,
    mut connection: Connection<S>,
    timer: &mut Timer<'_>,
) -> After<S, V::Tunnel>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let next = match drive(service, &mut connection, timer).await {
        End::Over(Ok(Ended::Http2)) => Next::Http2(connection.input, connection.stream),
        End::Over(Ok(Ended::Switched(tunnel))) => {
            Next::Tunnel(tunnel, connection.stream, connection.input)
        }
        End::Over(Ok(Ended::Closed)) | End::Late(Stage::Idle) => {
            farewell(&mut connection.stream).await;
            Next::Nothing
        }
        End::Over(Ok(Ended::Unread(longest))) => {
            linger(connection.stream, longest).await;
            Next::Nothing
        }
        // Clients hang up and send nonsense all the time: nothing that an operator could act on.
        End::Over(Err(error)) => {
            debug!(error = &error as &dyn Error, "client connection broke");
            Next::Nothing
        }
        End::Late(Stage::Head) => {
            // Output that is still unsent is an earlier refusal, which the client does not read.
            if connection.output.is_empty() {
                conversation::refuse(service, &mut connection, StatusCode::REQUEST_TIMEOUT);
            }
            // One attempt is enough: the client has had its time.
            let clock = &service.progress().clock;
            let _told = std::future::poll_fn(|cx| {
                Poll::Ready(connection.poll_send(clock, Follows::Nothing, cx))
            })
            .await;
            linger(connection.stream, LAST_WORD).await;
            Next::Nothing
        }
        End::Late(_) => Next::Nothing,
        End::Unused => return After::Pause(connection.stream, connection.requests),
    };
    After::End(next)
}

/// Why `drive` returns.
enum End<T> {
    Over(Result<Ended<T>, Broken>),
    /// Its time was over at this stage.
    Late(Stage),
    /// It has waited for its next request for a while.
    Unused,
}

/// Serves requests until the connection ends, has taken too long, or has been unused for a while.
async fn drive<S, V>(
    service: &V,
    connection: &mut Connection<S>,
    timer: &mut Timer<'_>,
) -> End<V::Tunnel>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let clock = &service.progress().clock;
    let park_after = service.settings().park_after;
    // A connection that stays in use is checked less and less often.
    let mut look_after = park_after;
    let now = Instant::now();
    timer.set(clock.latest(now).min(now + look_after));
    let mut conversation = pin!(conversation::run(service, connection));
    std::future::poll_fn(|cx| {
        loop {
            if let Poll::Ready(ended) = conversation.as_mut().poll(cx) {
                return Poll::Ready(End::Over(ended));
            }
            ready!(timer.poll(cx));
            let now = Instant::now();
            match clock.due(now) {
                Due::At(_) if clock.is_unused(now, park_after) => return Poll::Ready(End::Unused),
                Due::At(moment) => {
                    look_after = (2 * look_after).min(MOST_PARK_INTERVALS * park_after);
                    timer.set(moment.min(now + look_after));
                }
                Due::Expired(moment) => timer.set(moment),
                Due::Over(stage) => return Poll::Ready(End::Late(stage)),
            }
        }
    })
    .await
}
