//! A request body that can be sent again.
//!
//! The start of the body is buffered until the target responds. hyper takes body data before it finds that a connection
//! is broken. An HTTP/2 target may also read part of a request and then report that it did not process it (RFC 9113 8.7),
//! as gRPC servers do whenever they close a connection.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::HeaderMap;
use hyper::body::{Body, Frame};
use parking_lot::Mutex;

use crate::request_body::{ReceiveError, RequestBody};

/// The replay buffer limit, which covers most gRPC calls.
const MAX_REPLAY_BYTES: usize = 16 * 1024;

/// A body, shared by all attempts to send it.
#[derive(Debug, Clone)]
pub(crate) struct ReplayableBody(Arc<Mutex<ReplayBuffer>>);

#[derive(Debug)]
struct ReplayBuffer {
    received: RequestBody,
    /// The parts consumed by the current attempt, or `None` once buffering has stopped.
    taken: Option<Vec<Part>>,
    kept_bytes: usize,
    /// Parts from an earlier attempt that have yet to be replayed.
    again: VecDeque<Part>,
    /// The current attempt, the only one allowed to read.
    attempt: usize,
    /// Waiting for the client to send the next part.
    waits: bool,
    /// The client aborted the body.
    broke_off: bool,
}

#[derive(Debug, Clone)]
enum Part {
    Data(Bytes),
    Trailers(HeaderMap),
}

impl Part {
    /// Returns how much memory it takes.
    fn size(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Data(data) => data.len(),
                Self::Trailers(trailers) => {
                    let fields = trailers.iter();
                    fields
                        .map(|(name, value)| name.as_str().len() + value.len())
                        .sum()
                }
            }
    }

    fn into_frame(self) -> Frame<Bytes> {
        match self {
            Self::Data(data) => Frame::data(data),
            Self::Trailers(trailers) => Frame::trailers(trailers),
        }
    }

    fn from_frame(frame: Frame<Bytes>) -> Option<Self> {
        let frame = match frame.into_data() {
            Ok(data) => return Some(Self::Data(data)),
            Err(frame) => frame,
        };
        frame.into_trailers().ok().map(Self::Trailers)
    }
}

impl ReplayableBody {
    pub(crate) fn new(received: RequestBody) -> Self {
        Self(Arc::new(Mutex::new(ReplayBuffer {
            received,
            taken: Some(Vec::new()),
            kept_bytes: 0,
            again: VecDeque::new(),
            attempt: 0,
            waits: false,
            broke_off: false,
        })))
    }

    /// Returns a rewound body for a new attempt. Bodies of earlier attempts receive no more data.
    pub(super) fn rewind(&self) -> OutgoingBody {
        let mut buffer = self.0.lock();
        buffer.attempt += 1;
        if let Some(taken) = buffer.taken.as_mut().map(std::mem::take) {
            // These parts precede any that are still waiting to be replayed.
            for part in taken.into_iter().rev() {
                buffer.again.push_front(part);
            }
            buffer.kept_bytes = 0;
        }
        OutgoingBody(Some((Arc::clone(&self.0), buffer.attempt)))
    }

    /// Returns whether the body can still be replayed from the start.
    pub(crate) fn is_whole(&self) -> bool {
        self.0.lock().taken.is_some()
    }

    pub(crate) fn waits_for_client(&self) -> bool {
        self.0.lock().waits
    }

    pub(crate) fn broke_off(&self) -> bool {
        self.0.lock().broke_off
    }

    /// Discards the replay buffer once the target has processed the request.
    pub(crate) fn forget(&self) {
        self.0.lock().taken = None;
    }
}

impl ReplayBuffer {
    fn poll_part(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Part, ReceiveError>>> {
        if let Some(part) = self.again.pop_front() {
            return Poll::Ready(Some(Ok(part)));
        }
        let polled = self.received.poll_frame(cx);
        self.waits = polled.is_pending();
        Poll::Ready(match ready!(polled) {
            Some(Ok(frame)) => Part::from_frame(frame).map(Ok),
            Some(Err(error)) => {
                self.broke_off = true;
                Some(Err(error))
            }
            None => None,
        })
    }

    fn keep(&mut self, part: &Part) {
        self.kept_bytes += part.size();
        if self.kept_bytes > MAX_REPLAY_BYTES {
            self.taken = None;
        }
        if let Some(taken) = &mut self.taken {
            taken.push(match part {
                // A slice would keep hyper's whole read buffer alive.
                Part::Data(data) => Part::Data(Bytes::copy_from_slice(data)),
                Part::Trailers(_) => part.clone(),
            });
        }
    }
}

/// The request body for one attempt, possibly empty.
///
/// It reports no length: hyper frames it by the request's `Content-Length` header, which the client's side has enforced.
#[derive(Debug, Default)]
pub(super) struct OutgoingBody(Option<(Arc<Mutex<ReplayBuffer>>, usize)>);

impl Body for OutgoingBody {
    type Data = Bytes;
    type Error = ReceiveError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, ReceiveError>>> {
        let Some((buffer, attempt)) = &mut self.0 else {
            return Poll::Ready(None);
        };
        let mut buffer = buffer.lock();
        if buffer.attempt != *attempt {
            // This attempt's stream is closed, so no wakeup is needed.
            return Poll::Pending;
        }
        let part = ready!(buffer.poll_part(cx));
        if let Some(Ok(part)) = &part {
            buffer.keep(part);
        }
        Poll::Ready(part.map(|part| part.map(Part::into_frame)))
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(|(buffer, _)| {
            let buffer = buffer.lock();
            buffer.again.is_empty() && buffer.received.is_complete()
        })
    }
}
