//! Buffers and sends a request to a target.

use std::collections::VecDeque;
use std::error::Error;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, Bytes};
use http::header::EXPECT;
use http::{HeaderMap, HeaderValue, Method, request};
use http_body::{Body, Frame};

use super::request::{Additions, Framing, encode};
use super::{Transport, upgrade};
use crate::buffer::JOINED;

/// Limits on queued body bytes and parts. Reaching either applies backpressure to the client.
const MAX_WAITING: usize = 64 * 1024;
const MAX_PARTS: usize = 64;
/// Maximum number of slices per vectored write.
const MAX_SLICES: usize = 16;

/// The body of a request as its client sends it.
pub trait RequestBody:
    Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Unpin
{
}
impl<B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Unpin> RequestBody for B {}

/// A request encoded for a target. It can be resent until any of its body has been consumed.
#[derive(Debug)]
pub struct Outgoing<B> {
    /// Includes the body if it is short and was already available.
    pub(super) head: Vec<u8>,
    pub(super) body: Rest<B>,
    pub(super) method: Method,
    /// The protocols to which the client asks to switch.
    pub(super) upgrade: Option<HeaderValue>,
    replayable: bool,
    /// The client may hold the body back until it gets 100 (Continue).
    has_expectation: bool,
}

impl<B: RequestBody> Outgoing<B> {
    /// Encodes a request for its target.
    pub fn new(head: &request::Parts, body: Option<B>, additions: &impl Additions) -> Self {
        let left = body.as_ref().and_then(|body| body.size_hint().exact());
        let framing = match (&body, left) {
            (None, _) => Framing::NoBody,
            (Some(_), Some(_)) => Framing::Length,
            (Some(_), None) => Framing::Chunked,
        };
        // A safe method (RFC 9110 9.2.1) has no side effects, and a request without a body is fully buffered.
        let replayable = head.method.is_safe() && framing == Framing::NoBody;
        // A request with a body does not ask for an upgrade: the target could switch before it has read the body.
        let upgrade = upgrade::asked(head).filter(|_| framing == Framing::NoBody);
        Self {
            head: encode(head, additions, framing, upgrade.as_ref()),
            body: Rest::new(body, left),
            method: head.method.clone(),
            upgrade,
            replayable,
            has_expectation: head.headers.contains_key(EXPECT),
        }
    }

    /// Returns whether it may be sent again after a target may have acted on it.
    pub fn is_replayable(&self) -> bool {
        self.replayable
    }

    /// Returns whether sending is blocked on more data from the client.
    pub fn waits_for_client(&self) -> bool {
        self.body.waits_for_client()
    }

    /// Appends a short, already available body to the head. Skips requests with `Expect`, because the target may
    /// respond without the body.
    ///
    /// # Errors
    /// Fails if the client aborted the request.
    pub(super) fn gather(&mut self, cx: &mut Context<'_>) -> Result<(), Incomplete> {
        match &mut self.body.0 {
            Some(unsent) if !self.has_expectation => {
                unsent.take_in(cx)?;
                if self.head.len() + unsent.queue.length <= JOINED {
                    unsent.queue.move_to(&mut self.head);
                }
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }
}

/// The part of a request's body that is still to be sent. Boxed, because most requests have none.
#[derive(Debug)]
pub(super) struct Rest<B>(Option<Box<Unsent<B>>>);

impl<B> Default for Rest<B> {
    fn default() -> Self {
        Self(None)
    }
}

#[derive(Debug)]
struct Unsent<B> {
    /// `None` when the client has sent all of it.
    incoming: Option<B>,
    /// The remaining length, or `None` for a chunked body.
    left: Option<u64>,
    queue: Queue,
}

/// An error forwarding a request.
#[derive(Debug)]
pub(super) enum SendError {
    Target(io::Error),
    Client(Incomplete),
}

/// A client sent less of a body than it announced.
#[derive(Debug, thiserror::Error)]
pub enum Incomplete {
    #[error("the client aborted its request")]
    BrokenOff(#[source] Box<dyn Error + Send + Sync>),
    #[error("the request body is {0} bytes shorter than its declared length")]
    Short(u64),
}

impl<B: RequestBody> Rest<B> {
    /// Returns the body of a request. `left` is its length, if that is known.
    fn new(incoming: Option<B>, left: Option<u64>) -> Self {
        Self(incoming.map(|incoming| {
            Box::new(Unsent {
                incoming: Some(incoming),
                left,
                queue: Queue::default(),
            })
        }))
    }

    pub(super) fn is_sent(&self) -> bool {
        self.0.as_ref().is_none_or(|unsent| unsent.is_sent())
    }

    fn waits_for_client(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|unsent| unsent.incoming.is_some() && unsent.queue.is_empty())
    }

    /// Sends as much as possible. Ready once everything, including earlier writes, is flushed.
    pub(super) fn poll_send(
        &mut self,
        stream: &mut impl Transport,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), SendError>> {
        match &mut self.0 {
            Some(unsent) => unsent.poll_send(stream, cx),
            None => flush(stream, cx),
        }
    }
}

fn flush(stream: &mut impl Transport, cx: &mut Context<'_>) -> Poll<Result<(), SendError>> {
    Pin::new(stream).poll_flush(cx).map_err(SendError::Target)
}

impl<B: RequestBody> Unsent<B> {
    fn is_sent(&self) -> bool {
        self.incoming.is_none() && self.queue.is_empty()
    }

    fn poll_send(
        &mut self,
        stream: &mut impl Transport,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), SendError>> {
        loop {
            self.take_in(cx).map_err(SendError::Client)?;
            if self.queue.is_empty() {
                ready!(flush(stream, cx))?;
                return match self.incoming {
                    Some(_) => Poll::Pending,
                    None => Poll::Ready(Ok(())),
                };
            }
            let slices = self.queue.slices();
            let written = Pin::new(&mut *stream).poll_write_vectored(cx, &slices);
            let written = ready!(written).map_err(SendError::Target)?;
            self.queue.advance(written);
        }
    }

    /// Queues available body data from the client until the queue is full.
    fn take_in(&mut self, cx: &mut Context<'_>) -> Result<(), Incomplete> {
        while !self.queue.is_full()
            && let Some(incoming) = &mut self.incoming
        {
            match Pin::new(&mut *incoming).poll_frame(cx) {
                Poll::Pending => break,
                Poll::Ready(Some(frame)) => {
                    // Checked at once, so that the end is written together with the last data.
                    let ended = incoming.is_end_stream();
                    let trailers =
                        self.push(frame.map_err(|error| Incomplete::BrokenOff(error.into()))?);
                    if ended || trailers.is_some() {
                        self.end(trailers.as_ref())?;
                    }
                }
                Poll::Ready(None) => self.end(None)?,
            }
        }
        Ok(())
    }

    /// Queues data; returns trailers.
    fn push(&mut self, frame: Frame<Bytes>) -> Option<HeaderMap> {
        match frame.into_data() {
            Err(frame) => return frame.into_trailers().ok(),
            // An empty chunk would end the body.
            Ok(data) if data.is_empty() => {}
            Ok(data) => match &mut self.left {
                Some(left) => {
                    *left = left.saturating_sub(data.len() as u64);
                    self.queue.push(data);
                }
                None => self.queue.push_chunk(data),
            },
        }
        None
    }

    fn end(&mut self, trailers: Option<&HeaderMap>) -> Result<(), Incomplete> {
        match self.left {
            // The target would read the next request as the rest of this body.
            Some(left) if left > 0 => return Err(Incomplete::Short(left)),
            Some(_) => {}
            None => self.queue.push_last_chunk(trailers),
        }
        self.incoming = None;
        Ok(())
    }
}

/// Framed parts that wait to be written.
#[derive(Debug, Default)]
struct Queue {
    parts: VecDeque<Bytes>,
    /// Bytes of all parts together.
    length: usize,
}

impl Queue {
    fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    fn is_full(&self) -> bool {
        self.length >= MAX_WAITING || self.parts.len() >= MAX_PARTS
    }

    fn push(&mut self, part: Bytes) {
        self.length += part.len();
        self.parts.push_back(part);
    }

    fn push_chunk(&mut self, data: Bytes) {
        let mut size = Vec::new();
        crate::encode::begin_chunk(&mut size, data.len());
        self.push(size.into());
        self.push(data);
        self.push(Bytes::from_static(b"\r\n"));
    }

    fn push_last_chunk(&mut self, trailers: Option<&HeaderMap>) {
        let mut bytes = Vec::new();
        crate::encode::last_chunk(&mut bytes, trailers);
        self.push(bytes.into());
    }

    fn slices(&self) -> [IoSlice<'_>; MAX_SLICES] {
        let mut slices = [IoSlice::new(&[]); MAX_SLICES];
        for (slice, part) in slices.iter_mut().zip(&self.parts) {
            *slice = IoSlice::new(part);
        }
        slices
    }

    /// Removes `count` written bytes from the front.
    fn advance(&mut self, mut count: usize) {
        self.length -= count;
        while let Some(front) = self.parts.front_mut() {
            if count < front.len() {
                front.advance(count);
                return;
            }
            count -= front.len();
            self.parts.pop_front();
        }
    }

    fn move_to(&mut self, bytes: &mut Vec<u8>) {
        for part in std::mem::take(self).parts {
            bytes.extend_from_slice(&part);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unsent(left: Option<u64>) -> Unsent<crate::server::Upload> {
        Unsent {
            incoming: None,
            left,
            queue: Queue::default(),
        }
    }

    fn written(queue: &mut Queue) -> String {
        let mut bytes = Vec::new();
        queue.move_to(&mut bytes);
        assert!(queue.is_empty() && queue.length == 0);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn what_was_written_is_dropped_wherever_it_ends() {
        for count in 0..=11 {
            let mut queue = Queue::default();
            queue.push(Bytes::from_static(b"hello"));
            queue.push(Bytes::from_static(b" "));
            queue.push(Bytes::from_static(b"world"));
            queue.advance(count);
            assert_eq!(queue.length, 11 - count);
            assert_eq!(written(&mut queue), &"hello world"[count..]);
        }
    }

    #[test]
    fn many_small_parts_fill_the_queue_as_few_large_ones_do() {
        let mut small = Queue::default();
        while !small.is_full() {
            small.push_chunk(Bytes::from_static(b"x"));
        }
        assert!(small.parts.len() < MAX_PARTS + 3);
        let mut large = Queue::default();
        large.push(vec![0; MAX_WAITING].into());
        assert!(large.is_full());
    }

    #[test]
    fn chunks_are_framed_and_an_empty_one_is_not_the_end() {
        let mut body = unsent(None);
        for data in ["", "hello, world"] {
            assert!(body.push(Frame::data(Bytes::from(data))).is_none());
        }
        body.end(None).unwrap();
        assert_eq!(written(&mut body.queue), "c\r\nhello, world\r\n0\r\n\r\n");
    }

    #[test]
    fn a_trailer_cannot_say_what_must_be_known_before() {
        let mut trailers = HeaderMap::new();
        for name in ["x-sum", "content-length", "transfer-encoding", "host"] {
            trailers.insert(name, "7".parse().unwrap());
        }
        let mut queue = Queue::default();
        queue.push_last_chunk(Some(&trailers));
        assert_eq!(written(&mut queue), "0\r\nx-sum: 7\r\n\r\n");
    }

    #[test]
    fn a_body_that_ends_before_its_length_is_never_whole() {
        let mut body = unsent(Some(5));
        body.push(Frame::data(Bytes::from_static(b"hel")));
        let end = body.end(None);
        assert!(matches!(end, Err(Incomplete::Short(2))), "{end:?}");
        body.push(Frame::data(Bytes::from_static(b"lo")));
        body.end(None).unwrap();
    }
}
