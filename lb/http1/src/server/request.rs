//! Parses request heads and determines body framing (RFC 9112 3 and 6.3).
//!
//! Parsing is strict: a head that a front proxy or a target could interpret differently is rejected.

use std::mem::MaybeUninit;

use bytes::{Buf as _, Bytes, BytesMut};
use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, HeaderName, TRANSFER_ENCODING};
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri, Version, request};
use httparse::{ParserConfig, Status};

use super::MAX_HEADERS;
use crate::body::{self, Body};
use crate::buffer::cut;
use crate::hop;

/// Why a request head was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HeadError {
    Malformed,
    TooLong,
    /// The request line alone is too long (RFC 9112 3).
    TargetTooLong,
    /// The body has a transfer coding besides `chunked`, which would be lost because the body is forwarded as plain
    /// chunks (RFC 9112 6.1).
    Coding,
}

impl HeadError {
    pub(super) fn status(self) -> StatusCode {
        match self {
            Self::Malformed => StatusCode::BAD_REQUEST,
            Self::TooLong => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Self::TargetTooLong => StatusCode::URI_TOO_LONG,
            Self::Coding => StatusCode::NOT_IMPLEMENTED,
        }
    }
}

#[derive(Debug)]
pub(super) struct Head {
    /// Boxed, because they are moved often.
    pub(super) parts: Box<request::Parts>,
    pub(super) body: Body,
    /// Whether the client allows connection reuse.
    pub(super) keep_alive: bool,
    /// Whether the client waits for 100 (Continue) before it sends the body (RFC 9110 10.1.1).
    pub(super) expects_continue: bool,
}

/// Consumes a request head from `input`, or returns `None` if more input is needed.
///
/// `looked_at` counts the bytes already scanned, so that slowly arriving input is never scanned twice.
pub(super) fn take(
    input: &mut BytesMut,
    looked_at: &mut usize,
    most_bytes: usize,
) -> Result<Option<Head>, HeadError> {
    // RFC 9112 2.2: empty lines before a request are skipped.
    while input.starts_with(b"\r\n") {
        input.advance(2);
        *looked_at = looked_at.saturating_sub(2);
    }
    let end = end(input, looked_at)?;
    if end.unwrap_or(input.len()) > most_bytes {
        let has_a_line = input[..most_bytes].contains(&b'\n');
        return Err(match has_a_line {
            true => HeadError::TooLong,
            false => HeadError::TargetTooLong,
        });
    }
    let Some(end) = end else {
        return Ok(None);
    };
    *looked_at = 0;
    parse(&cut(input, end)).map(Some)
}

/// Returns the offset just past the first empty line. A bare LF is rejected, because parsers disagree on whether it
/// ends a line (RFC 9112 2.2).
fn end(input: &[u8], looked_at: &mut usize) -> Result<Option<usize>, HeadError> {
    // Reject non-HTTP input at its first byte: such a client may never send a line ending.
    let begins = input.iter().find(|byte| **byte != b'\r');
    if begins.is_some_and(|byte| !byte.is_ascii_graphic()) {
        return Err(HeadError::Malformed);
    }
    let from = *looked_at;
    for found in memchr::memchr_iter(b'\n', &input[from..]) {
        let line_feed = from + found;
        match &input[..line_feed] {
            [.., b'\n', b'\r'] => return Ok(Some(line_feed + 1)),
            [.., b'\r'] => {}
            _ => return Err(HeadError::Malformed),
        }
    }
    *looked_at = input.len();
    Ok(None)
}

fn parse(bytes: &Bytes) -> Result<Head, HeadError> {
    let mut headers = [MaybeUninit::uninit(); MAX_HEADERS];
    let mut head = httparse::Request::new(&mut []);
    let parsed =
        ParserConfig::default().parse_request_with_uninit_headers(&mut head, bytes, &mut headers);
    match parsed {
        Ok(Status::Complete(_)) => {}
        Err(httparse::Error::TooManyHeaders) => return Err(HeadError::TooLong),
        Ok(Status::Partial) | Err(_) => return Err(HeadError::Malformed),
    }
    let (Some(minor), Some(method), Some(target)) = (head.version, head.method, head.path) else {
        return Err(HeadError::Malformed);
    };
    // `Uri` would truncate the target at `#`, but a front proxy may not have.
    if memchr::memchr(b'#', target.as_bytes()).is_some() {
        return Err(HeadError::Malformed);
    }
    let (mut parts, ()) = Request::new(()).into_parts();
    parts.method = Method::from_bytes(method.as_bytes()).map_err(|_| HeadError::Malformed)?;
    parts.uri = Uri::from_maybe_shared(bytes.slice_ref(target.as_bytes()))
        .map_err(|_| HeadError::Malformed)?;
    // RFC 9112 3.2.4: OPTIONS without a path is about the server as a whole, and the last proxy must send `*`. `Uri` would make it "/".
    if parts.method == Method::OPTIONS && has_no_path(&parts.uri, target) {
        let mut uri = parts.uri.into_parts();
        uri.path_and_query = Some(PathAndQuery::from_static("*"));
        parts.uri = Uri::from_parts(uri).map_err(|_| HeadError::Malformed)?;
    }
    parts.version = match minor {
        0 => Version::HTTP_10,
        _ => Version::HTTP_11,
    };
    if !has_valid_target_form(&parts) {
        return Err(HeadError::Malformed);
    }
    let mut fields = Fields::new(minor, head.headers.len());
    for header in &*head.headers {
        let name = HeaderName::from_bytes(header.name.as_bytes());
        let value = HeaderValue::from_maybe_shared(bytes.slice_ref(header.value));
        let (Ok(name), Ok(value)) = (name, value) else {
            return Err(HeadError::Malformed);
        };
        fields.add(name, value)?;
    }
    fields.finish(parts)
}

/// Returns whether a target is nothing but a scheme and an authority.
fn has_no_path(uri: &Uri, target: &str) -> bool {
    let parts = uri.scheme_str().zip(uri.authority());
    parts.is_some_and(|(scheme, authority)| {
        target.len() == scheme.len() + "://".len() + authority.as_str().len()
    })
}

/// Returns whether the method allows this form of target (RFC 9112 3.2).
fn has_valid_target_form(parts: &request::Parts) -> bool {
    let is_authority = parts.uri.scheme().is_none() && parts.uri.authority().is_some();
    let is_asterisk = parts.uri.path() == "*";
    is_authority == (parts.method == Method::CONNECT)
        && (!is_asterisk || parts.method == Method::OPTIONS)
}

/// A request's headers and the properties derived from them.
struct Fields {
    headers: HeaderMap,
    minor: u8,
    close: bool,
    keep_alive: bool,
    length: Option<u64>,
    codings: usize,
    is_chunked: bool,
    expects_continue: bool,
}

impl Fields {
    fn new(minor: u8, count: usize) -> Self {
        Self {
            // One more, because an HTTP/1.0 client that names no host gets an empty `Host`.
            headers: HeaderMap::with_capacity(count + 1),
            minor,
            close: false,
            keep_alive: false,
            length: None,
            codings: 0,
            is_chunked: false,
            expects_continue: false,
        }
    }

    fn add(&mut self, name: HeaderName, value: HeaderValue) -> Result<(), HeadError> {
        if name == CONTENT_LENGTH {
            let length = body::length(value.as_bytes()).map_err(|_| HeadError::Malformed)?;
            // Identical lengths may be merged (RFC 9110 8.6), but not every parser does so.
            if self.length.replace(length).is_some() {
                return Err(HeadError::Malformed);
            }
        } else if name == TRANSFER_ENCODING {
            for coding in hop::elements(value.as_bytes()) {
                self.is_chunked = coding.eq_ignore_ascii_case(b"chunked");
                self.codings += 1;
            }
        } else if name == CONNECTION {
            for option in hop::elements(value.as_bytes()) {
                self.close |= option.eq_ignore_ascii_case(b"close");
                self.keep_alive |= option.eq_ignore_ascii_case(b"keep-alive");
            }
        } else if name == EXPECT {
            self.expects_continue |= hop::expects_continue(value.as_bytes());
        }
        self.headers.append(name, value);
        Ok(())
    }

    fn finish(self, mut parts: request::Parts) -> Result<Head, HeadError> {
        let is_1_0 = self.minor == 0;
        let body = match (self.codings, self.length) {
            (0, None) => Body::NONE,
            (0, Some(length)) => Body::Length(length),
            // Reject all other combinations (RFC 9112 6.1 and 6.3). Parsers disagree on whether a length or a coding
            // wins, HTTP/1.0 has no transfer codings, and a body whose last coding is not chunked has no delimiter.
            (1, None) if self.is_chunked && !is_1_0 => Body::in_chunks(hop::private(&self.headers)),
            (_, None) if self.is_chunked && !is_1_0 => return Err(HeadError::Coding),
            (_, _) => return Err(HeadError::Malformed),
        };
        parts.headers = self.headers;
        Ok(Head {
            parts: Box::new(parts),
            body,
            keep_alive: !self.close && (!is_1_0 || self.keep_alive),
            expects_continue: self.expects_continue && !is_1_0,
        })
    }
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
