//! Encodes a request head for a target (RFC 9112 3).

use http::header::{CONNECTION, CONTENT_LENGTH, HeaderName, UPGRADE};
use http::{HeaderMap, HeaderValue, Method, request};

use crate::encode::line;
use crate::hop;

/// Room for most heads.
const USUAL_LENGTH: usize = 512;

/// How the end of a request's body is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Framing {
    NoBody,
    /// By its `Content-Length` header.
    Length,
    Chunked,
}

/// The headers of a request that the proxy itself writes.
pub trait Additions {
    /// Returns whether to drop a client's header, because clients may not set it or the proxy rewrites it.
    fn replace(&self, name: &HeaderName) -> bool;

    /// Writes the proxy's own headers, each with [`crate::client::write_header`]; `has_replaced` says whether any
    /// header of the request was replaced.
    fn write(&self, request: &HeaderMap, has_replaced: bool, bytes: &mut Vec<u8>);
}

/// Writes one line of a head.
pub fn write_header(bytes: &mut Vec<u8>, name: &HeaderName, value: &[u8]) {
    line(bytes, name.as_str().as_bytes(), value);
}

/// Encodes a request head in origin form, dropping hop-by-hop headers and adding the proxy's own. `upgrade` sets this
/// hop's `Upgrade` header.
pub(super) fn encode(
    head: &request::Parts,
    additions: &impl Additions,
    framing: Framing,
    upgrade: Option<&HeaderValue>,
) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_LENGTH);
    bytes.extend_from_slice(head.method.as_str().as_bytes());
    bytes.push(b' ');
    let target = head
        .uri
        .path_and_query()
        .map_or("/", |target| target.as_str());
    if !target.starts_with(['/', '*']) {
        // In absolute form, a query may follow the host directly.
        bytes.push(b'/');
    }
    bytes.extend_from_slice(target.as_bytes());
    bytes.extend_from_slice(b" HTTP/1.1\r\n");

    let mut has_replaced = false;
    for (name, value) in hop::end_to_end_headers(&head.headers) {
        if additions.replace(name) {
            has_replaced = true;
        } else if framing != Framing::Chunked || *name != CONTENT_LENGTH {
            write_header(&mut bytes, name, value.as_bytes());
        }
    }
    additions.write(&head.headers, has_replaced, &mut bytes);
    if let Some(protocols) = upgrade {
        write_header(&mut bytes, &CONNECTION, UPGRADE.as_str().as_bytes());
        write_header(&mut bytes, &UPGRADE, protocols.as_bytes());
    }
    match framing {
        Framing::Chunked => line(&mut bytes, b"transfer-encoding", b"chunked"),
        Framing::NoBody if lacks_a_length(&head.method, &head.headers) => {
            line(&mut bytes, b"content-length", b"0");
        }
        Framing::NoBody | Framing::Length => {}
    }
    bytes.extend_from_slice(b"\r\n");
    bytes
}

/// Returns whether a request without a body needs `Content-Length: 0`, because its method could have one (RFC 9110 8.6).
fn lacks_a_length(method: &Method, headers: &HeaderMap) -> bool {
    let may_have_body = [Method::POST, Method::PUT, Method::PATCH].contains(method);
    may_have_body && !headers.contains_key(CONTENT_LENGTH)
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use http::Request;

    use super::*;

    /// Sets `x-proxy`, overriding any value in the request.
    struct Own;

    impl Additions for Own {
        fn replace(&self, name: &HeaderName) -> bool {
            name == "x-proxy"
        }

        fn write(&self, _request: &HeaderMap, has_replaced: bool, bytes: &mut Vec<u8>) {
            let value: &[u8] = if has_replaced { b"mine" } else { b"own" };
            write_header(bytes, &HeaderName::from_static("x-proxy"), value);
        }
    }

    fn check(request: http::request::Builder, framing: Framing, expected: &Expect) {
        let (head, ()) = request.body(()).unwrap().into_parts();
        let text = String::from_utf8(encode(&head, &Own, framing, None)).unwrap();
        expected.assert_eq(&text.replace("\r\n", "\n"));
    }

    #[test]
    fn what_concerns_one_hop_stays_on_it_with_all_that_connection_names() {
        let request = Request::builder()
            .uri("/a?b=c")
            .header("host", "example.org")
            .header("connection", "close, X-Private")
            .header("x-private", "1")
            .header("keep-alive", "timeout=5")
            .header("te", "trailers")
            .header("upgrade", "h2c")
            .header("expect", "100-continue")
            .header("x-public", "2");
        check(
            request,
            Framing::NoBody,
            &expect![[r"
                GET /a?b=c HTTP/1.1
                host: example.org
                x-public: 2
                x-proxy: own

            "]],
        );
    }

    #[test]
    fn what_the_proxy_says_nobody_else_does() {
        let request = Request::builder()
            .uri("http://example.org")
            .header("x-proxy", "theirs");
        check(
            request,
            Framing::NoBody,
            &expect![[r"
                GET / HTTP/1.1
                x-proxy: mine

            "]],
        );
    }

    #[test]
    fn an_upgrade_is_asked_for_on_this_hop() {
        let request = Request::get("/chat")
            .header("connection", "upgrade, x-private")
            .header("upgrade", "websocket")
            .header("x-private", "1")
            .header("sec-websocket-key", "k");
        let (head, ()) = request.body(()).unwrap().into_parts();
        let upgrade = &head.headers[UPGRADE];
        let bytes = encode(&head, &Own, Framing::NoBody, Some(upgrade));
        let expected = expect![[r"
            GET /chat HTTP/1.1
            sec-websocket-key: k
            x-proxy: own
            connection: upgrade
            upgrade: websocket

        "]];
        expected.assert_eq(&String::from_utf8(bytes).unwrap().replace("\r\n", "\n"));
    }

    #[test]
    fn the_target_is_in_origin_form() {
        let line = |uri: &str| {
            let request = Request::options(uri).body(()).unwrap();
            let bytes = encode(&request.into_parts().0, &Own, Framing::NoBody, None);
            let text = String::from_utf8(bytes).unwrap();
            text.split("\r\n").next().unwrap().to_owned()
        };
        assert_eq!(line("*"), "OPTIONS * HTTP/1.1");
        assert_eq!(line("http://a?b=c"), "OPTIONS /?b=c HTTP/1.1");
        assert_eq!(line("http://a/b?c"), "OPTIONS /b?c HTTP/1.1");
    }

    #[test]
    fn a_body_is_framed_in_one_way() {
        let post = || Request::post("/").header("transfer-encoding", "chunked");
        check(
            post().header("content-length", "3"),
            Framing::Chunked,
            &expect![[r"
                POST / HTTP/1.1
                x-proxy: own
                transfer-encoding: chunked

            "]],
        );
        check(
            Request::post("/").header("content-length", "3"),
            Framing::Length,
            &expect![[r"
                POST / HTTP/1.1
                content-length: 3
                x-proxy: own

            "]],
        );
        check(
            Request::post("/"),
            Framing::NoBody,
            &expect![[r"
                POST / HTTP/1.1
                x-proxy: own
                content-length: 0

            "]],
        );
    }
}
