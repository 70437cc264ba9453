//! Handles one request and its response on the connection's task. The request body is read concurrently with awaiting
//! and writing the response.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use http_body::Body as _;
use tokio::io::{AsyncRead, AsyncWrite};

use super::answer::{Framing, RequestForm};
use super::connection::{Connection, Follows};
use super::conversation::{ConversationEnd, ConversationError};
use super::linger::{LINGER_TIMEOUT, SHORT_LINGER_TIMEOUT};
use super::request::Head;
use super::upload::Feed;
use super::{Answer, AnswerBody, Listening, Service};
use crate::{Clock, Stage, encode};

/// The maximum number of body bytes to read ahead while a request waits for a target.
const MAX_READ_AHEAD: usize = 64 * 1024;

/// Serves one request. Returns `Some` if the request loop must end.
pub(super) async fn exchange<S, V>(
    service: &V,
    connection: &mut Connection<S>,
    head: Head,
) -> Result<Option<ConversationEnd<V::Tunnel>>, ConversationError>
where
    S: AsyncRead + AsyncWrite + Unpin,
    V: Service,
{
    let Head {
        parts,
        body,
        keep_alive,
        expects_continue,
    } = head;
    let progress = service.progress();
    let clock = &progress.clock;
    let asked = RequestForm::by(&parts);
    let (mut feed, body) = Feed::new(body, expects_continue, &mut connection.input, progress);
    let answer = {
        let mut answering = pin!(service.answer(parts, body.into()));
        std::future::poll_fn(|cx| {
            loop {
                let answered = answering.as_mut().poll(cx);
                for interim in progress.interim.take() {
                    asked.encode_interim(&interim, connection.output.bytes());
                }
                if let Poll::Ready(answered) = answered {
                    return Poll::Ready(Ok(answered));
                }
                if feed.is_over() {
                    clock.uploaded();
                }
                if feed.poll(connection, clock, cx).is_pending() {
                    return poll_end(connection, &feed, clock, cx).map(Err);
                }
            }
        })
        .await?
    };
    feed.is_answered();
    let Answer {
        head,
        mut body,
        is_last,
        tunnel,
    } = answer;
    let framing = asked.framing(&head, body.size_hint().exact());
    let settings = service.settings();
    let is_last = is_last
        || !keep_alive || !service.allows_keep_alive()
        || framing == Framing::UntilClose
        // The rest of the body would be read as the next request, or delay it.
        || !feed.is_over()
        || service.listening() != Listening::Open
        || connection.requests >= settings.most_requests
        || clock.age() >= settings.max_age;
    let next = follows(is_last);
    asked.encode(&head, framing, next, connection.output.bytes());
    // The head holds a reference to the target's read buffer.
    drop(head);
    let mut is_written = framing == Framing::NoBody || body.is_end_stream();
    let mut broken = None;
    std::future::poll_fn(|cx| {
        loop {
            let mut waits = false;
            while !is_written && !waits && connection.output.has_room() {
                match poll_part(connection, &mut body, framing, cx) {
                    Poll::Ready(Ok(written)) => is_written = written,
                    // Send the data received so far. Closing the connection tells the client that the response is
                    // incomplete (RFC 9112 8).
                    Poll::Ready(Err(error)) => {
                        broken = Some(error);
                        is_written = true;
                    }
                    Poll::Pending => waits = true,
                }
            }
            let sent = connection.poll_send(clock, follows(is_written), cx)?;
            if is_written {
                return sent.map(Ok);
            }
            if sent.is_ready() && !waits {
                continue;
            }
            if body.is_cut() {
                return Poll::Ready(Err(ConversationError::Cut));
            }
            if feed.poll(connection, clock, cx).is_pending() {
                return poll_end(connection, &feed, clock, cx).map(Err);
            }
        }
    })
    .await?;
    if let Some(error) = broken {
        return Err(error);
    }
    Ok(if let Some(tunnel) = tunnel {
        Some(ConversationEnd::Switched(tunnel))
    } else if !is_last {
        None
    } else if !keep_alive && feed.is_over() && connection.input.is_empty() {
        // The client asked to close, so it will send nothing more.
        Some(ConversationEnd::Closed)
    } else if feed.is_over() {
        // The client may have sent its next request already.
        Some(ConversationEnd::Unread(SHORT_LINGER_TIMEOUT))
    } else {
        Some(ConversationEnd::Unread(LINGER_TIMEOUT))
    })
}

fn follows(is_last: bool) -> Follows {
    if is_last {
        Follows::Nothing
    } else {
        Follows::More
    }
}

/// Writes the next body frame and returns whether it was the last.
fn poll_part<S, B>(
    connection: &mut Connection<S>,
    body: &mut B,
    framing: Framing,
    cx: &mut Context<'_>,
) -> Poll<Result<bool, ConversationError>>
where
    B: AnswerBody,
{
    let is_chunked = framing == Framing::Chunked;
    let output = &mut connection.output;
    let Some(frame) = ready!(Pin::new(&mut *body).poll_frame(cx)) else {
        if is_chunked {
            encode::last_chunk(output.bytes(), None);
        }
        return Poll::Ready(Ok(true));
    };
    let frame = frame.map_err(|error| ConversationError::Answer(error.into()))?;
    Poll::Ready(Ok(match frame.into_data() {
        Ok(data) => {
            let is_last = body.is_end_stream();
            output.push(data, framing, follows(is_last));
            is_last
        }
        Err(frame) => {
            if is_chunked {
                let trailers = frame.into_trailers().ok();
                encode::last_chunk(output.bytes(), trailers.as_ref());
            }
            true
        }
    }))
}

/// Resolves when the connection fails. Until then, flushes output and watches for a half-close.
///
/// A client that half-closes may have finished sending or may have disconnected. The clock allows for both.
fn poll_end<S>(
    connection: &mut Connection<S>,
    feed: &Feed,
    clock: &Clock,
    cx: &mut Context<'_>,
) -> Poll<ConversationError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    if let Poll::Ready(Err(error)) = connection.poll_send(clock, Follows::More, cx) {
        return Poll::Ready(error.into());
    }
    loop {
        // A pipelined request stays in the input buffer, and later data stays in the kernel. While a request is queued,
        // read its body up to a limit to detect a client that sent everything and disconnected. Such a request must not
        // run later, in addition to the client's retry.
        let is_looked_for = match clock.stage() {
            Stage::Untimed => connection.input.len() < MAX_READ_AHEAD,
            _ => feed.is_over() && connection.input.is_empty(),
        };
        if clock.stage() == Stage::Untimed && clock.is_half_closed() {
            return Poll::Ready(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        if !is_looked_for || clock.is_half_closed() {
            return Poll::Pending;
        }
        match ready!(connection.poll_read(clock, cx)) {
            Ok(0) => clock.half_close(),
            Ok(_) => {}
            Err(error) => return Poll::Ready(error.into()),
        }
    }
}
