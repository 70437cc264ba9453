//! Passes hyper's requests to the proxy, and holds each response until the client has all of it.
//!
//! hyper gets only a handle to the response's body. It would drop the body once its last frame is buffered, would not
//! poll it while the client is not reading, and would discard the buffered data if the body failed.

use std::cell::RefCell;
use std::convert::Infallible;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::CONNECTION;
use http::{HeaderValue, Request, Response, Version};
use http_body::{Body, Frame, SizeHint};
use hyper::body::Incoming;
use hyper::ext::ReasonPhrase;
use tracing::debug;

use crate::client::Responder;
use crate::proxy::{self, Reply, ResponseBody, Tunnel};
use crate::request_body::{Http1Upload, RequestBody};

/// The current response of a connection.
#[derive(Clone)]
pub(super) struct Exchange(Rc<RefCell<State>>);

#[derive(Default)]
struct State {
    requests: u64,
    body: Option<ResponseBody>,
    /// hyper takes no more of the body, because it is complete or has failed.
    is_written: bool,
    /// What follows once the response is sent, if not another request.
    outcome: Option<Outcome>,
}

/// How a response ends its connection.
pub(super) enum Outcome {
    /// The response has `Connection: close`, although the client may not have asked for it.
    Dismissed,
    Upgraded(Box<Tunnel>),
    /// Closing the connection tells the client that the response is incomplete (RFC 9112 8).
    Aborted,
}

impl Exchange {
    /// `requests` is the number of requests that the connection has had.
    pub(super) fn new(requests: u64) -> Self {
        Self(Rc::new(RefCell::new(State {
            requests,
            ..State::default()
        })))
    }

    pub(super) fn requests(&self) -> u64 {
        self.0.borrow().requests
    }

    pub(super) async fn respond(
        self,
        responder: Responder,
        request: Request<Incoming>,
    ) -> Result<Response<BodyHandle>, Infallible> {
        // hyper starts a pipelined request before its driver can settle the previous one.
        self.0.borrow_mut().body = None;

        let (head, body) = request.into_parts();
        let version = head.version;
        let body =
            Http1Upload::new(body, &head.headers, &responder.progress).map(RequestBody::Http1);
        let Reply {
            mut head,
            body,
            is_last,
            tunnel,
        } = proxy::answer(responder, Box::new(head), body).await;

        let mut state = self.0.borrow_mut();
        state.requests += 1;
        let is_unframed = version == Version::HTTP_10 && body.size_hint().exact().is_none();
        let is_last = is_last || is_unframed || must_close(body.responder(), state.requests);
        state.outcome = tunnel
            .map(Outcome::Upgraded)
            .or(is_last.then_some(Outcome::Dismissed));
        state.body = Some(body);
        state.is_written = false;

        if head.status.canonical_reason().is_none() {
            // hyper would write "<none>".
            head.extensions
                .get_or_insert(ReasonPhrase::from_static(b""));
        }
        // hyper grants an HTTP/1.0 client's `keep-alive` only if the response is marked as HTTP/1.1.
        head.version = Version::HTTP_11;
        if matches!(state.outcome, Some(Outcome::Dismissed)) {
            head.version = version;
            let close = HeaderValue::from_static("close");
            head.headers.append(CONNECTION, close);
        }
        drop(state);
        Ok(Response::from_parts(head, BodyHandle(self)))
    }

    /// Finishes a response that the client has received, or aborts one whose target's deregistration delay is over.
    pub(super) fn settle(&self, is_flushed: bool) -> Option<Outcome> {
        let mut state = self.0.borrow_mut();
        if state.is_written && is_flushed {
            state.body = None;
            return state.outcome.take();
        }
        let is_cut = state.body.as_ref().is_some_and(ResponseBody::is_cut);
        is_cut.then_some(Outcome::Aborted)
    }
}

/// Returns whether the connection must close after the response that is about to start.
fn must_close(responder: &Responder, requests: u64) -> bool {
    // The rest of an upload would delay the next request.
    responder.progress.is_uploading()
        || responder.should_retire(requests)
        // Closing an idle connection at the reboot could lose a request in transit. HTTP/2 has GOAWAY for that.
        || responder.client.shared.is_withdrawn()
}

/// hyper's handle to the body of the current response.
pub(super) struct BodyHandle(Exchange);

impl Body for BodyHandle {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let state = &mut *self.0.0.borrow_mut();
        let Some(body) = state.body.as_mut().filter(|_| !state.is_written) else {
            return Poll::Pending;
        };
        match ready!(Pin::new(body).poll_frame(cx)).transpose() {
            Ok(frame) => Poll::Ready(frame.map(Ok)),
            // hyper now flushes the data so far, and the driver then closes the connection.
            Err(error) => {
                debug!(
                    error = &error as &dyn std::error::Error,
                    "a response is incomplete"
                );
                state.is_written = true;
                state.outcome = Some(Outcome::Aborted);
                Poll::Pending
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        let state = self.0.0.borrow();
        state.body.as_ref().is_some_and(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let state = self.0.0.borrow();
        state.body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

impl Drop for BodyHandle {
    fn drop(&mut self) {
        self.0.0.borrow_mut().is_written = true;
    }
}
