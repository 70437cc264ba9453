//! Builds the request that a target gets, for either HTTP version.

use std::sync::Arc;

use http::header::EXPECT;
use http::{HeaderMap, Request, request};

use super::forwarded::{Forwarded, is_spoofed};
use super::replay::{OutgoingBody, ReplayableBody};
use crate::hop;
use crate::progress::Progress;

/// Room for the headers that the load balancer usually adds.
const ADDED_HEADERS: usize = 3;

/// One attempt to send a client's request.
#[derive(Debug)]
pub(crate) struct TargetRequest<'a> {
    pub(crate) head: &'a request::Parts,
    pub(crate) body: Option<&'a ReplayableBody>,
    pub(crate) forwarded: Forwarded<'a>,
    pub(crate) progress: &'a Arc<Progress>,
}

impl TargetRequest<'_> {
    /// Returns the request with its end-to-end headers and the load balancer's own, and with its body rewound.
    pub(super) fn build(&self) -> Request<OutgoingBody> {
        let original = &self.head.headers;
        let private = hop::private(original);
        let mut headers = HeaderMap::with_capacity(original.len() + ADDED_HEADERS);
        for (name, value) in original {
            // The load balancer answers `Expect` itself, once a target takes the body.
            let is_dropped = hop::is_hop_by_hop(name)
                || private.contains(name)
                || *name == EXPECT
                || is_spoofed(name);
            if !is_dropped {
                headers.append(name.clone(), value.clone());
            }
        }
        self.forwarded.add_to(&mut headers);

        let body = self.body.map(ReplayableBody::rewind);
        let mut request = Request::new(body.unwrap_or_default());
        *request.method_mut() = self.head.method.clone();
        *request.headers_mut() = headers;
        request
    }
}
