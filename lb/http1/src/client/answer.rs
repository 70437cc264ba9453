//! Parses a response head and determines the body's framing (RFC 9112 6.3).

use std::mem::MaybeUninit;

use bytes::{Bytes, BytesMut};
use http::header::{CONNECTION, CONTENT_LENGTH, HeaderName, TRANSFER_ENCODING, UPGRADE};
use http::{HeaderValue, Method, StatusCode};
use httparse::{ParserConfig, Status};

use crate::body::{self, Body, FramingError};
use crate::buffer::cut;
use crate::hop;
use crate::response::{Headers, Lines, ResponseHead};

/// The prefix of every response. Checked early, because a target that speaks another protocol may never send a complete
/// head.
const PROTOCOL: &[u8] = b"HTTP/1.";
const MAX_HEAD_BYTES: usize = 64 * 1024;
/// Enough for most responses. Larger ones are parsed again after counting their headers.
const USUAL_HEADERS: usize = 128;

/// The target sent an invalid HTTP/1.1 response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("the response head is not valid HTTP/1.1")]
    Head,
    #[error("the response head is longer than {MAX_HEAD_BYTES} bytes")]
    HeadTooLong,
    #[error(transparent)]
    Framing(#[from] FramingError),
    #[error("the response has a transfer coding that was not requested")]
    Coding,
    #[error("the target switched to a protocol that was not asked for")]
    Upgrade,
}

/// A parsed response head, with the headers to forward.
pub(super) struct Head {
    pub(super) response: Box<ResponseHead>,
    pub(super) body: Body,
    /// Whether the target lets the connection be used again.
    pub(super) keep_alive: bool,
    /// The protocol to which the target switches, or could switch.
    pub(super) upgrade: Option<HeaderValue>,
}

/// An interim or final response head.
pub(super) enum ParsedResponseHead {
    /// A 1xx response, which may be forwarded ahead of the final one.
    Interim(Box<ResponseHead>),
    Final(Head),
}

/// Parses the next response head from `input`, or returns `None` if more input is needed. Skips 100 (Continue), because
/// the proxy sends its own to the client.
pub(super) fn take_head(
    input: &mut BytesMut,
    method: &Method,
) -> Result<Option<ParsedResponseHead>, Malformed> {
    loop {
        // Byte by byte: right after a system call, a function call to compare so few bytes costs ten times as much.
        let mut begins = input.iter().zip(PROTOCOL);
        if begins.any(|(byte, expected)| byte != expected) {
            return Err(Malformed::Head);
        }
        let end = end_of_head(input);
        if end.unwrap_or(input.len()) > MAX_HEAD_BYTES {
            return Err(Malformed::HeadTooLong);
        }
        let Some(end) = end else {
            return Ok(None);
        };
        let head = parse(&cut(input, end), method)?;
        let status = head.response.status;
        if !status.is_informational() || status == StatusCode::SWITCHING_PROTOCOLS {
            return Ok(Some(ParsedResponseHead::Final(head)));
        }
        if status != StatusCode::CONTINUE {
            return Ok(Some(ParsedResponseHead::Interim(head.response)));
        }
    }
}

/// Returns where the first empty line ends. A line may end in LF alone (RFC 9112 2.2).
fn end_of_head(input: &[u8]) -> Option<usize> {
    memchr::memchr_iter(b'\n', input).find_map(|end| match &input[end + 1..] {
        [b'\n', ..] => Some(end + 2),
        [b'\r', b'\n', ..] => Some(end + 3),
        _ => None,
    })
}

fn parse(bytes: &Bytes, method: &Method) -> Result<Head, Malformed> {
    match parse_with(bytes, method, &mut [MaybeUninit::uninit(); USUAL_HEADERS]) {
        Err(Unparsed::TooManyHeaders) => {
            let lines = memchr::memchr_iter(b'\n', bytes).count();
            let mut headers = vec![MaybeUninit::uninit(); lines];
            parse_with(bytes, method, &mut headers)
        }
        parsed => parsed,
    }
    .map_err(|unparsed| match unparsed {
        Unparsed::TooManyHeaders => Malformed::Head,
        Unparsed::Malformed(malformed) => malformed,
    })
}

/// Why a head is not parsed.
enum Unparsed {
    /// It has more headers than there is room for.
    TooManyHeaders,
    Malformed(Malformed),
}

impl<E: Into<Malformed>> From<E> for Unparsed {
    fn from(error: E) -> Self {
        Self::Malformed(error.into())
    }
}

fn parse_with<'a>(
    bytes: &'a Bytes,
    method: &Method,
    headers: &mut [MaybeUninit<httparse::Header<'a>>],
) -> Result<Head, Unparsed> {
    let mut head = httparse::Response::new(&mut []);
    // RFC 9112 5.1: whitespace before a colon is stripped from responses, but is an error in requests.
    let parsed = ParserConfig::default()
        .allow_spaces_after_header_name_in_responses(true)
        .parse_response_with_uninit_headers(&mut head, bytes, headers);
    if matches!(parsed, Err(httparse::Error::TooManyHeaders)) {
        return Err(Unparsed::TooManyHeaders);
    }
    let (Ok(Status::Complete(_)), Some(minor), Some(code)) = (parsed, head.version, head.code)
    else {
        return Err(Malformed::Head.into());
    };
    let status = StatusCode::from_u16(code).map_err(|_| Malformed::Head)?;
    let reason = head
        .reason
        .filter(|reason| status.canonical_reason() != Some(reason));
    let reason = reason.map(|reason| bytes.slice_ref(reason.as_bytes()));
    let mut fields = Fields::new(minor, Lines::from_head(bytes.clone(), head.headers.len()));
    for header in &*head.headers {
        fields.add(header.name, header.value)?;
    }
    Ok(fields.finish(status, reason, method))
}

/// A response's headers to forward, and the connection and framing state derived from them.
struct Fields {
    lines: Lines,
    private: Vec<HeaderName>,
    minor: u8,
    close: bool,
    keep_alive: bool,
    length: Option<u64>,
    chunked: bool,
    upgrade: Option<HeaderValue>,
}

impl Fields {
    fn new(minor: u8, lines: Lines) -> Self {
        Self {
            lines,
            private: Vec::new(),
            minor,
            close: false,
            keep_alive: false,
            length: None,
            chunked: false,
            upgrade: None,
        }
    }

    fn add(&mut self, name: &str, value: &[u8]) -> Result<(), Malformed> {
        let is = |known: &HeaderName| name.eq_ignore_ascii_case(known.as_str());
        if is(&CONNECTION) {
            let says =
                |what: &[u8]| hop::elements(value).any(|option| option.eq_ignore_ascii_case(what));
            self.close |= says(b"close");
            self.keep_alive |= says(b"keep-alive");
            self.private.extend(hop::named(value));
        } else if is(&TRANSFER_ENCODING) {
            // Reject other codings: none was requested, and this header is not forwarded, so the client could not
            // decode them.
            if self.chunked || self.minor == 0 || !value.eq_ignore_ascii_case(b"chunked") {
                return Err(Malformed::Coding);
            }
            self.chunked = true;
        } else if is(&CONTENT_LENGTH) {
            let length = length(value)?;
            match self.length.replace(length) {
                None if value.contains(&b',') => self.lines.push_length(length),
                None => self.lines.push(name, value),
                Some(before) if before == length => {}
                Some(_) => return Err(FramingError::Length.into()),
            }
        } else if is(&UPGRADE) {
            self.upgrade = HeaderValue::from_bytes(value).ok();
        } else if !hop::is_named_hop_by_hop(name) {
            self.lines.push(name, value);
        }
        Ok(())
    }

    fn finish(mut self, status: StatusCode, reason: Option<Bytes>, method: &Method) -> Head {
        for name in &self.private {
            self.lines.remove(name);
        }
        if status.is_informational() {
            // RFC 9110 8.6.
            self.lines.remove(&CONTENT_LENGTH);
        }
        let bodiless = *method == Method::HEAD || body::has_no_body(status);
        let mut keep_alive = !self.close && (self.minor > 0 || self.keep_alive);
        if self.chunked && self.length.is_some() {
            // `Transfer-Encoding` takes precedence (RFC 9112 6.3), but do not reuse a connection that sent both.
            self.lines.remove(&CONTENT_LENGTH);
            keep_alive = false;
        }
        let body = match (bodiless, self.chunked, self.length) {
            (true, _, _) => Body::NONE,
            (false, true, _) => Body::in_chunks(self.private),
            (false, false, Some(length)) => Body::Length(length),
            (false, false, None) => {
                keep_alive = false;
                Body::UntilClose
            }
        };
        Head {
            response: Box::new(ResponseHead {
                status,
                reason,
                headers: Headers::Lines(self.lines),
            }),
            body,
            keep_alive,
            upgrade: self.upgrade,
        }
    }
}

/// Reads a length. A list of equal lengths counts as one (RFC 9110 8.6).
fn length(value: &[u8]) -> Result<u64, FramingError> {
    let mut lengths = hop::elements(value).map(body::length);
    let first = lengths.next().unwrap_or(Err(FramingError::Length))?;
    for other in lengths {
        if other? != first {
            return Err(FramingError::Length);
        }
    }
    Ok(first)
}

#[cfg(test)]
mod tests;
