//! Checks that a request is compatible with a target group's protocol version.

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method, Version, request};

use crate::table::ProtocolVersion;

/// Classifies a request for protocol compatibility.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A gRPC call.
    Call,
    /// A non-gRPC POST over HTTP/2, which has the same shape as a gRPC call.
    Http2Post,
    /// Any other request.
    Request,
    /// A connection that is relayed as raw bytes.
    Connection,
}

impl Kind {
    pub(super) fn from_request(head: &request::Parts) -> Self {
        if head.version != Version::HTTP_2 || head.method != Method::POST {
            return Self::Request;
        }
        match head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes) {
            Some(content_type) if is_grpc(content_type) => Self::Call,
            Some(_) | None => Self::Http2Post,
        }
    }

    /// Returns whether targets of this version support the request. ALB responds with 464 if not.
    ///
    /// gRPC needs trailers, which HTTP/1.1 rarely supports. Unlike in ALB, HTTP/1.1 clients can reach HTTP/2 groups.
    pub(super) fn is_compatible_with(self, version: ProtocolVersion) -> bool {
        match (version, self) {
            (_, Self::Connection) | (ProtocolVersion::Http2, _) => true,
            (ProtocolVersion::Http1, kind) => kind != Self::Call,
            (ProtocolVersion::Grpc, kind) => kind != Self::Request,
        }
    }
}

/// Returns whether a media type is gRPC's, such as `application/grpc` or `application/grpc+proto`. Others that begin alike, such as
/// `application/grpc-web`, are other protocols.
fn is_grpc(content_type: &[u8]) -> bool {
    const GRPC: &[u8] = b"application/grpc";
    // Parameters follow a semicolon (RFC 9110 8.3.1).
    let end = content_type.iter().position(|byte| *byte == b';');
    let kind = content_type[..end.unwrap_or(content_type.len())].trim_ascii();
    let (name, form) = kind.split_at(kind.len().min(GRPC.len()));
    name.eq_ignore_ascii_case(GRPC) && matches!(form, [] | [b'+', ..])
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn a_grpc_call_is_an_http_2_post_with_a_grpc_content_type() {
        let kind = |version, method, content_type: &str| {
            let request = Request::builder().version(version).method(method);
            let request = request.header("content-type", content_type).body(());
            Kind::from_request(&request.unwrap().into_parts().0)
        };
        let (old, new) = (Version::HTTP_11, Version::HTTP_2);
        for (version, method, content_type, expected) in [
            (new, "POST", "application/grpc", Kind::Call),
            (new, "POST", "Application/gRPC+proto", Kind::Call),
            (new, "POST", "application/grpc ; a=b", Kind::Call),
            (new, "POST", "application/grpc-web", Kind::Http2Post),
            (new, "POST", "application/json", Kind::Http2Post),
            (new, "POST", "", Kind::Http2Post),
            (new, "GET", "application/grpc", Kind::Request),
            (old, "POST", "application/grpc", Kind::Request),
        ] {
            let kind = kind(version, method, content_type);
            assert_eq!(kind, expected, "{method} of {content_type} in {version:?}");
        }
    }

    #[test]
    fn calls_and_other_requests_have_groups_that_do_not_understand_them() {
        use ProtocolVersion::{Grpc, Http1, Http2};
        for (kind, understood) in [
            (Kind::Call, [false, true, true]),
            (Kind::Http2Post, [true, true, true]),
            (Kind::Request, [true, true, false]),
            (Kind::Connection, [true, true, true]),
        ] {
            let by = [Http1, Http2, Grpc].map(|version| kind.is_compatible_with(version));
            assert_eq!(by, understood, "{kind:?}");
        }
    }
}
