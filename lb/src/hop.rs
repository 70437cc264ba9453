//! Hop-by-hop headers, which are not forwarded (RFC 9110 7.6.1).

use http::header::{CONNECTION, CONTENT_LENGTH, HOST, HeaderName, TRANSFER_ENCODING};
use http::{HeaderMap, HeaderValue};

/// Returns whether a header is always hop-by-hop. This includes the transfer coding, because each hop frames the body again.
pub(crate) fn is_hop_by_hop(name: &HeaderName) -> bool {
    matches!(
        name.as_str(),
        "connection" | "keep-alive" | "proxy-connection" | "te" | "transfer-encoding" | "upgrade"
    )
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    while let Some(name) = headers.keys().find(|name| is_hop_by_hop(name)) {
        headers.remove(name.clone());
    }
}

/// Returns the other headers that a `Connection` header's value names.
///
/// `Content-Length` and `Host` are left out. Dropping those would let a sender change where its message ends, and which host it is for.
fn named(value: &[u8]) -> impl Iterator<Item = HeaderName> + '_ {
    // The values that most messages have. None of them names a header that would be passed on.
    let usual = [&b"keep-alive"[..], b"close", b"upgrade"];
    elements(value)
        .filter(move |option| !usual.iter().any(|usual| option.eq_ignore_ascii_case(usual)))
        .filter_map(|option| HeaderName::from_bytes(option).ok())
        .filter(|name| *name != CONTENT_LENGTH && *name != HOST && !is_hop_by_hop(name))
}

/// Applies [`named`] to all `Connection` headers.
pub(crate) fn private(headers: &HeaderMap) -> Vec<HeaderName> {
    let mut names = Vec::new();
    for value in headers.get_all(CONNECTION) {
        names.extend(named(value.as_bytes()));
    }
    names
}

/// Removes the hop-by-hop headers of a response, and reduces a list of equal lengths to one (RFC 9110 8.6).
pub(crate) fn clean_response(headers: &mut HeaderMap) {
    for name in private(headers) {
        headers.remove(name);
    }
    remove_hop_by_hop(headers);

    if let Some(length) = repeated_length(headers) {
        headers.insert(CONTENT_LENGTH, length);
    }
}

fn repeated_length(headers: &HeaderMap) -> Option<HeaderValue> {
    let values = headers.get_all(CONTENT_LENGTH).iter();
    let mut lengths = values.flat_map(|value| elements(value.as_bytes()));
    HeaderValue::from_bytes(lengths.nth(1)?).ok()
}

/// Returns whether a message has any transfer coding besides one `chunked`. hyper would remove only that one.
pub(crate) fn has_other_coding(headers: &HeaderMap) -> bool {
    let mut codings = headers.get_all(TRANSFER_ENCODING).iter().enumerate();
    codings.any(|(index, coding)| index > 0 || !coding.as_bytes().eq_ignore_ascii_case(b"chunked"))
}

/// Trims trailers, and removes the fields that must be known before the body (RFC 9110 6.5.1).
pub(crate) fn sanitize_trailers(trailers: &mut HeaderMap) {
    remove_hop_by_hop(trailers);
    trailers.remove(CONTENT_LENGTH);
    trailers.remove(HOST);
    trim(trailers);
}

/// Removes white space around values, which RFC 9113 8.2.1 forbids and h2 lets through.
pub(crate) fn trim(headers: &mut HeaderMap) {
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

/// Splits a comma-separated header value (RFC 9110 5.6.1), such as `Connection` or `Content-Length`.
pub(crate) fn elements(value: &[u8]) -> impl Iterator<Item = &[u8]> {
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
    fn end_to_end_headers_are_not_hop_by_hop() {
        for name in ["content-length", "trailer", "host", "accept"] {
            assert!(!is_hop_by_hop(&HeaderName::from_static(name)), "{name}");
        }
    }
}
