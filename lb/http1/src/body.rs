//! HTTP/1.1 body framing for requests and responses (RFC 9112 6).

mod chunked;
#[cfg(test)]
mod fuzz;

use bytes::{Bytes, BytesMut};
use http::{HeaderName, StatusCode};
use http_body::Frame;

use crate::buffer::cut;
use chunked::Chunked;

/// A body's framing is invalid or ambiguous.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FramingError {
    #[error("the body length is invalid or is specified twice")]
    Length,
    #[error("the size of a chunk cannot be read")]
    ChunkSize,
    #[error("a chunk is longer than its size")]
    ChunkEnd,
    #[error("the trailers cannot be read")]
    Trailers,
}

/// The decoder state for the rest of a body.
#[derive(Debug)]
pub enum Body {
    Length(u64),
    Chunked(Chunked),
    UntilClose,
}

impl Body {
    pub const NONE: Self = Self::Length(0);

    /// Returns a chunked body whose `private` trailers are not passed on.
    pub fn in_chunks(private: Vec<HeaderName>) -> Self {
        Self::Chunked(Chunked::new(private))
    }

    pub fn is_complete(&self) -> bool {
        match self {
            Self::Length(left) => *left == 0,
            Self::Chunked(chunked) => chunked.is_done(),
            Self::UntilClose => false,
        }
    }

    /// Returns the number of bytes remaining, if known.
    pub fn length(&self) -> Option<u64> {
        match self {
            Self::Length(left) => Some(*left),
            Self::Chunked(_) | Self::UntilClose => None,
        }
    }

    /// Takes the next frame from `input`; `None` when the body is complete or more input is needed.
    pub fn next(&mut self, input: &mut BytesMut) -> Result<Option<Frame<Bytes>>, FramingError> {
        match self {
            Self::Length(left) => Ok(take(input, left).map(Frame::data)),
            Self::Chunked(chunked) => chunked.next(input),
            Self::UntilClose => {
                let mut unbounded = u64::MAX;
                Ok(take(input, &mut unbounded).map(Frame::data))
            }
        }
    }
}

/// Returns whether responses with this status never have a body, regardless of their headers (RFC 9112 6.3).
pub fn has_no_body(status: StatusCode) -> bool {
    status.is_informational()
        || [StatusCode::NO_CONTENT, StatusCode::NOT_MODIFIED].contains(&status)
}

/// Parses a single `Content-Length` value (RFC 9110 8.6).
pub fn length(digits: &[u8]) -> Result<u64, FramingError> {
    let digits = str::from_utf8(digits).map_err(|_| FramingError::Length)?;
    // `parse` would also accept a sign.
    if !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(FramingError::Length);
    }
    digits.parse().map_err(|_| FramingError::Length)
}

/// Takes as many of the `left` bytes as `input` has.
fn take(input: &mut BytesMut, left: &mut u64) -> Option<Bytes> {
    let length = usize::try_from(*left).map_or(input.len(), |left| left.min(input.len()));
    if length == 0 {
        return None;
    }
    *left -= length as u64;
    Some(cut(input, length))
}
