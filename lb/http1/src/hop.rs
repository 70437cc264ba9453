//! Hop-by-hop headers, which are not forwarded (RFC 9110 7.6.1).

use http::header::{
    CONNECTION, CONTENT_LENGTH, EXPECT, HOST, HeaderName, TE, TRANSFER_ENCODING, UPGRADE,
};
use http::{HeaderMap, HeaderValue};

/// Headers that are always hop-by-hop. This includes the transfer coding, because each hop frames the body again.
static ALWAYS: [HeaderName; 6] = [
    CONNECTION,
    TRANSFER_ENCODING,
    TE,
    UPGRADE,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
];

/// Returns whether a header is always hop-by-hop.
pub fn is_hop_by_hop(name: &HeaderName) -> bool {
    ALWAYS.contains(name)
}

/// Like [`is_hop_by_hop`], for a raw name. Case-insensitive.
pub fn is_named_hop_by_hop(name: &str) -> bool {
    let mut names = ALWAYS.iter();
    names.any(|hop| name.eq_ignore_ascii_case(hop.as_str()))
}

/// Returns the other headers that a `Connection` header's value names.
///
/// `Content-Length` and `Host` are left out. Dropping those would let a sender change where its message ends, and which host it is for.
pub fn named(value: &[u8]) -> impl Iterator<Item = HeaderName> + '_ {
    // The values that most messages have. None of them names a header that would be passed on.
    let usual = [&b"keep-alive"[..], b"close", b"upgrade"];
    elements(value)
        .filter(move |option| !usual.iter().any(|usual| option.eq_ignore_ascii_case(usual)))
        .filter_map(|option| HeaderName::from_bytes(option).ok())
        .filter(|name| *name != CONTENT_LENGTH && *name != HOST && !is_hop_by_hop(name))
}

/// Applies [`named`] to all `Connection` headers.
pub fn private(headers: &HeaderMap) -> Vec<HeaderName> {
    let connection = headers.get_all(CONNECTION).iter();
    connection
        .flat_map(|value| named(value.as_bytes()))
        .collect()
}

/// Returns the request headers to forward, for any HTTP version. Omits `Expect`, because the proxy requests the body
/// itself once it has a target.
pub fn end_to_end_headers(
    headers: &HeaderMap,
) -> impl Iterator<Item = (&HeaderName, &HeaderValue)> {
    let private = private(headers);
    let stays =
        move |name: &HeaderName| is_hop_by_hop(name) || private.contains(name) || *name == EXPECT;
    headers.iter().filter(move |(name, _)| !stays(name))
}

/// Headers that may not come after the body, because framing and routing must be known before (RFC 9110 6.5.1).
fn never_trailing() -> impl Iterator<Item = &'static HeaderName> {
    ALWAYS.iter().chain([&CONTENT_LENGTH, &HOST])
}

/// Returns whether a field may come after the body.
pub fn may_trail(name: &HeaderName) -> bool {
    never_trailing().all(|never| never != name)
}

/// Trims trailers of HTTP/2, as [`trim`] does, and removes those that are not allowed.
pub fn sanitize_trailers(trailers: &mut HeaderMap) {
    for name in never_trailing() {
        trailers.remove(name);
    }
    trim(trailers);
}

/// Removes white space around values, which RFC 9113 8.2.1 forbids and h2 lets through.
pub fn trim(headers: &mut HeaderMap) {
    for value in headers.values_mut() {
        let trimmed = value.as_bytes().trim_ascii();
        if trimmed.len() < value.len()
            && let Ok(mut mended) = HeaderValue::from_bytes(trimmed)
        {
            mended.set_sensitive(value.is_sensitive());
            *value = mended;
        }
    }
}

/// Returns whether an `Expect` header's value asks for 100 (Continue) before the body (RFC 9110 10.1.1).
pub fn expects_continue(value: &[u8]) -> bool {
    elements(value).any(|expected| expected.eq_ignore_ascii_case(b"100-continue"))
}

/// Splits a comma-separated header value (RFC 9110 5.6.1), such as `Connection` or `Content-Length`.
pub fn elements(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    value.split(|byte| *byte == b',').map(<[u8]>::trim_ascii)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_names_further_headers_but_neither_the_length_nor_the_host() {
        let names: Vec<_> =
            named(b"close, X-Private,keep-alive , content-length, host, b@d").collect();
        assert_eq!(names, ["x-private"]);
    }

    #[test]
    fn what_concerns_the_message_is_passed_on() {
        for name in ["content-length", "trailer", "host", "accept"] {
            assert!(!is_hop_by_hop(&HeaderName::from_static(name)), "{name}");
        }
    }
}
