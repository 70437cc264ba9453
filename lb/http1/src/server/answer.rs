//! Encodes response heads and selects body framing (RFC 9112 4 and 6).

use std::time::SystemTime;

use http::header::{CONNECTION, CONTENT_LENGTH, DATE, HeaderName, TRANSFER_ENCODING};
use http::{Method, StatusCode, Version, request};

use super::connection::Follows;
use crate::ResponseHead;
use crate::body::has_no_body;
use crate::encode::line;

/// Enough capacity for most heads.
const USUAL_LENGTH: usize = 512;

/// How a response body is delimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    /// There is no body, regardless of the headers.
    NoBody,
    /// By the existing `Content-Length` header.
    Length,
    /// By a `Content-Length` header that must be added.
    Exact(u64),
    Chunked,
    UntilClose,
}

/// The request properties that affect how the response is encoded.
#[derive(Debug, Clone, Copy)]
pub(super) struct RequestForm {
    is_head: bool,
    is_1_0: bool,
}

impl RequestForm {
    pub(super) fn by(head: &request::Parts) -> Self {
        Self {
            is_head: head.method == Method::HEAD,
            is_1_0: head.version == Version::HTTP_10,
        }
    }

    /// Placeholder for a request that could not be parsed.
    pub(super) const UNKNOWN: Self = Self {
        is_head: false,
        is_1_0: false,
    };

    /// Selects the body framing. `exact` is the body length, if known.
    pub(super) fn framing(self, head: &ResponseHead, exact: Option<u64>) -> Framing {
        if self.is_head || has_no_body(head.status) {
            Framing::NoBody
        } else if head.headers.have_a_length() {
            Framing::Length
        } else if let Some(length) = exact {
            Framing::Exact(length)
        } else if self.is_1_0 {
            Framing::UntilClose
        } else {
            Framing::Chunked
        }
    }

    /// Encodes an interim response, except for HTTP/1.0 clients, which do not support them (RFC 9110 15.2).
    pub(super) fn encode_interim(self, head: &ResponseHead, bytes: &mut Vec<u8>) {
        if self.is_1_0 {
            return;
        }
        status_line(head, bytes);
        head.headers.each(|name, value| line(bytes, name, value));
        bytes.extend_from_slice(b"\r\n");
    }

    /// Encodes a response head. `Follows::Nothing` marks the last response on the connection.
    pub(super) fn encode(
        self,
        head: &ResponseHead,
        framing: Framing,
        follows: Follows,
        bytes: &mut Vec<u8>,
    ) {
        bytes.reserve(USUAL_LENGTH);
        status_line(head, bytes);
        let switches = head.status == StatusCode::SWITCHING_PROTOCOLS;
        let has_no_length = switches || head.status == StatusCode::NO_CONTENT;
        let mut is_dated = false;
        head.headers.each(|name, value| {
            is_dated |= is(name, &DATE);
            // RFC 9110 8.6.
            if !(has_no_length && is(name, &CONTENT_LENGTH)) {
                line(bytes, name, value);
            }
        });
        match framing {
            Framing::Exact(length) => {
                own(bytes, &CONTENT_LENGTH, length.to_string().as_bytes());
            }
            Framing::Chunked => own(bytes, &TRANSFER_ENCODING, b"chunked"),
            Framing::NoBody | Framing::Length | Framing::UntilClose => {}
        }
        // RFC 9110 6.6.1: add `Date` if it is missing, including to responses from targets.
        if !is_dated {
            let now = httpdate::fmt_http_date(SystemTime::now());
            own(bytes, &DATE, now.as_bytes());
        }
        if !switches && follows == Follows::Nothing {
            own(bytes, &CONNECTION, b"close");
        } else if !switches && self.is_1_0 {
            own(bytes, &CONNECTION, b"keep-alive");
        }
        bytes.extend_from_slice(b"\r\n");
    }
}

fn status_line(head: &ResponseHead, bytes: &mut Vec<u8>) {
    // The version is HTTP/1.1 for an older client as well (RFC 9110 6.2).
    bytes.extend_from_slice(b"HTTP/1.1 ");
    bytes.extend_from_slice(head.status.as_str().as_bytes());
    bytes.extend_from_slice(b" ");
    let usual = || {
        head.status
            .canonical_reason()
            .unwrap_or_default()
            .as_bytes()
    };
    let reason = head.reason.as_ref().map_or_else(usual, |it| &**it);
    bytes.extend_from_slice(reason);
    bytes.extend_from_slice(b"\r\n");
}

fn is(name: &[u8], known: &HeaderName) -> bool {
    name.eq_ignore_ascii_case(known.as_str().as_bytes())
}

fn own(bytes: &mut Vec<u8>, name: &HeaderName, value: &[u8]) {
    line(bytes, name.as_str().as_bytes(), value);
}

#[cfg(test)]
mod tests;
