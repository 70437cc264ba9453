//! Prepares the head of a request for the rules and for a target.

use std::net::{IpAddr, SocketAddr};

use http::header::{COOKIE, HOST, MAX_FORWARDS};
use http::uri::PathAndQuery;
use http::{HeaderValue, Method, Uri, Version, request};

use super::refusal::Refusal;
use crate::routing::{self, Readings, RequestAttributes};
use crate::upstream::X_FORWARDED_FOR;

/// Reduces a request target in absolute form to its path and query. Its host replaces the `Host` header (RFC 9112 3.2.2). An HTTP/1.0
/// request without a host gets an empty one.
pub(super) fn to_origin_form(head: &mut request::Parts) {
    if let Some(authority) = head.uri.authority() {
        if let Ok(host) = HeaderValue::from_str(authority.as_str()) {
            head.headers.insert(HOST, host);
        }
        let path = head.uri.path_and_query().cloned();
        head.uri = Uri::from(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
    }
    if head.version == Version::HTTP_10 {
        let empty = HeaderValue::from_static("");
        head.headers.entry(HOST).or_insert(empty);
    }
}

/// Removes the headers whose names have other characters than letters, digits and hyphens, as ALB's `drop_invalid_header_fields` does.
pub(super) fn drop_invalid(head: &mut request::Parts) {
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    let invalid = head
        .headers
        .keys()
        .filter(|name| !name.as_str().bytes().all(is_valid));
    for name in Vec::from_iter(invalid.cloned()) {
        head.headers.remove(name);
    }
}

/// Returns the last entry of `X-Forwarded-For`, with port 0 if it has none.
///
/// Earlier entries never count, even behind a trusted address: any customer of a CDN can send requests from its ranges.
pub(super) fn forwarded_client(head: &request::Parts) -> Option<SocketAddr> {
    let header = head.headers.get_all(&X_FORWARDED_FOR).iter().next_back()?;
    // The client's part of the header may have any bytes, including an unclosed quote.
    let last = header.as_bytes().rsplit(|byte| *byte == b',').next()?;
    let last = std::str::from_utf8(last).ok()?.trim();
    last.parse()
        .map(|address| SocketAddr::new(address, 0))
        .or_else(|_| last.parse())
        .ok()
}

/// Lowers the `Max-Forwards` of OPTIONS and TRACE by one (RFC 9110 7.6.2).
///
/// # Errors
/// Fails when this is the last hop: the request is answered here.
pub(super) fn count_hop(head: &mut request::Parts) -> Result<(), Refusal> {
    let refusal = match head.method {
        Method::OPTIONS => Refusal::LastHopOfOptions,
        Method::TRACE => Refusal::LastHopOfTrace,
        _ => return Ok(()),
    };
    let left = head.headers.get(MAX_FORWARDS);
    let digits = left.and_then(|value| value.to_str().ok());
    let is_number =
        |text: &&str| !text.is_empty() && text.bytes().all(|digit| digit.is_ascii_digit());
    // A non-numeric value is forwarded unchanged.
    let Some(digits) = digits.filter(is_number) else {
        return Ok(());
    };
    let left: u64 = digits.parse().unwrap_or(u64::MAX);
    let left = left.checked_sub(1).ok_or(refusal)?;
    head.headers.insert(MAX_FORWARDS, left.into());
    Ok(())
}

/// Merges `Cookie` headers, which HTTP/2 may split (RFC 9113 8.2.3).
pub(super) fn join_cookies(head: &mut request::Parts) {
    if head.version != Version::HTTP_2 {
        return;
    }
    let cookies = head.headers.get_all(COOKIE).iter();
    let cookies: Vec<&[u8]> = cookies.map(HeaderValue::as_bytes).collect();
    if cookies.len() > 1 {
        let joined = HeaderValue::from_bytes(&cookies.join(&b"; "[..]))
            .expect("values that are joined by visible characters are one value");
        head.headers.insert(COOKIE, joined);
    }
}

/// Returns the host name of a request in origin form, without its port.
pub(super) fn host(head: &request::Parts) -> &str {
    // HTTP/1.1 clients send it first, which saves a lookup by hash.
    let host = match head.headers.iter().next() {
        Some((name, value)) if name == HOST => Some(value),
        _ => head.headers.get(HOST),
    };
    let host = host.and_then(|value| value.to_str().ok());
    routing::host_of(host.unwrap_or_default())
}

/// Returns the host name of a request as it arrived. As in [`to_origin_form`], an authority in the target overrides `Host`.
pub(super) fn requested_host(head: &request::Parts) -> &str {
    match head.uri.authority() {
        Some(authority) => routing::host_of(authority.as_str()),
        None => host(head),
    }
}

/// Returns the request attributes that rules match on. The request target must be in origin form.
pub(super) fn attributes(head: &request::Parts, source: IpAddr) -> RequestAttributes<'_> {
    RequestAttributes {
        method: head.method.as_str(),
        host: host(head),
        path: head.uri.path(),
        readings: Readings::from_path(head.uri.path()),
        query: head.uri.query(),
        headers: &head.headers,
        source,
    }
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn cookies_that_came_apart_are_one_header() {
        let request = Request::builder()
            .version(Version::HTTP_2)
            .header("cookie", "a=1")
            .header("cookie", "b=2; c=3");
        let (mut head, ()) = request.body(()).unwrap().into_parts();
        join_cookies(&mut head);
        let cookies: Vec<_> = head.headers.get_all(COOKIE).iter().collect();
        assert_eq!(cookies, ["a=1; b=2; c=3"]);
    }

    #[test]
    fn only_the_last_forwarded_address_counts() {
        let cases: [(&[&[u8]], _); 7] = [
            (&[b"10.0.0.1, 192.0.2.1"], Some("192.0.2.1:0")),
            (&[b"10.0.0.1", b"192.0.2.1:81"], Some("192.0.2.1:81")),
            (&[b"\"\xff,2001:db8::1"], Some("[2001:db8::1]:0")),
            (&[b"[2001:db8::1]:81"], Some("[2001:db8::1]:81")),
            (&[b"10.0.0.1, unknown"], None),
            (&[b"10.0.0.1,"], None),
            (&[], None),
        ];
        for (values, expected) in cases {
            let (mut head, ()) = Request::new(()).into_parts();
            for value in values {
                head.headers
                    .append(&X_FORWARDED_FOR, HeaderValue::from_bytes(value).unwrap());
            }
            assert_eq!(
                forwarded_client(&head),
                expected.map(|text| text.parse().unwrap())
            );
        }
    }

    #[test]
    fn only_options_and_trace_count_their_hops() {
        let counted = |method: &str, value: &str| {
            let request = Request::builder().method(method);
            let request = request.header("max-forwards", value).body(());
            let (mut head, ()) = request.unwrap().into_parts();
            let goes_on = count_hop(&mut head).is_ok();
            (goes_on, head.headers[MAX_FORWARDS].clone())
        };
        for (method, value, goes_on, left) in [
            ("OPTIONS", "1", true, "0"),
            ("TRACE", "010", true, "9"),
            ("TRACE", "0", false, "0"),
            (
                "OPTIONS",
                "99999999999999999999",
                true,
                "18446744073709551614",
            ),
            ("OPTIONS", "-1", true, "-1"),
            ("OPTIONS", "", true, ""),
            ("GET", "0", true, "0"),
        ] {
            assert_eq!(counted(method, value), (goes_on, left.parse().unwrap()));
        }
    }

    #[test]
    fn a_target_in_absolute_form_gives_the_host() {
        let request = Request::builder()
            .uri("http://real.example:81/a?b=c")
            .header("host", "other.example");
        let (mut head, ()) = request.body(()).unwrap().into_parts();
        to_origin_form(&mut head);
        assert_eq!(head.uri, "/a?b=c");
        assert_eq!(head.headers[HOST], "real.example:81");
    }
}
