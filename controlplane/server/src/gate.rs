//! Stands before every service of gRPC: who calls, whether they may, and the line in the audit log.
//!
//! It is one place, before any handler, so that a new method is closed to people with a role until a policy allows it, and is audited
//! unless its name says that it only reads. `right` says what a call needs.

#[cfg(test)]
mod golden;
mod right;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http::{Extensions, Request, Response};
use http_body_util::{BodyExt as _, BodyStream, StreamBody};
use hyper::body::Frame;
use roadstead_client::LEADER_METADATA;
use roadstead_core::state::join::Role;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};

use crate::actions;
use crate::api::Principal;
use crate::api::status::EXCEPTION_METADATA;
use crate::audit::{self, Audit};
use crate::authorize::Caller;
use crate::aws::Origin;
use crate::raft::{MAX_MESSAGE, Node};
use right::Asked;

/// A flag and a length stand before each message.
const HEAD: usize = 5;
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A service behind the check of who calls.
#[derive(Debug, Clone)]
pub(crate) struct Gate<S> {
    pub(crate) service: S,
    pub(crate) roles: &'static [Role],
    pub(crate) node: Arc<Node>,
    pub(crate) audit: Arc<Audit>,
}

impl<S: NamedService> NamedService for Gate<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for Gate<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>
        + Clone
        + Send
        + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let caller = Caller::of(request.extensions());
        let user = match caller.admit(&self.node.newest(), self.roles) {
            Ok(user) => user,
            Err(refusal) => {
                if caller.is_person() {
                    let action =
                        Asked::of(&self.node.newest(), request.uri().path(), &[], None).action();
                    let from = address(request.extensions());
                    let entry = self.audit.begin(caller.name(), from, action, Vec::new());
                    entry.end(audit::DENIED);
                }
                return Box::pin(std::future::ready(Ok(refusal.into_http())));
            }
        };
        if !self.roles.contains(&Role::Operator) {
            return Box::pin(self.service.call(request));
        }
        // A server passes on what it has checked and logged itself.
        if caller.is_server()
            || (user.is_none() && audit::only_reads(right::method(request.uri().path())))
        {
            return Box::pin(actions::by(caller.name(), self.service.call(request)));
        }
        let (mut service, node, audit) = (
            self.service.clone(),
            Arc::clone(&self.node),
            Arc::clone(&self.audit),
        );
        let serve: Serve = Box::new(move |request| Box::pin(service.call(request)));
        Box::pin(async move {
            let answer = checked(&node, &audit, (caller, user), request, serve).await;
            Ok(answer.unwrap_or_else(Status::into_http))
        })
    }
}

/// The service as a value, so that what follows is compiled once for all of them.
type Serve =
    Box<dyn FnOnce(Request<Body>) -> BoxFuture<'static, Result<Response<Body>, Infallible>> + Send>;

async fn checked(
    node: &Node,
    audit: &Arc<Audit>,
    (caller, user): (Caller, Option<Principal>),
    request: Request<Body>,
    serve: Serve,
) -> Result<Response<Body>, Status> {
    let (mut head, mut body) = request.into_parts();
    let begun = timeout(READ_TIMEOUT, first_message(&mut body)).await;
    let (begun, length) =
        begun.map_err(|_| Status::deadline_exceeded("the request does not come"))??;
    let from = address(&head.extensions);
    let state = node.newest();
    let asked = Asked::of(
        &state,
        head.uri.path(),
        &begun[HEAD..HEAD + length],
        user.as_ref(),
    );
    let entry = || {
        audit.begin(
            caller.name(),
            from,
            asked.action(),
            asked.resources(&state, user.as_ref()),
        )
    };
    if let Some(user) = &user {
        let address =
            from.ok_or_else(|| Status::internal("a certificate came by no connection"))?;
        if let Err(refusal) = asked.check(
            &state,
            user,
            Origin {
                address,
                secure: true,
            },
        ) {
            entry().end(audit::DENIED);
            return Err(refusal);
        }
        head.extensions.insert(user.clone());
    }
    let entry = asked.is_audited().then(entry);
    drop(state);
    let body = stream::iter([Ok(Frame::data(begun))]).chain(BodyStream::new(body));
    let request = Request::from_parts(head, Body::new(StreamBody::new(body)));
    let Ok(response) = actions::by(caller.name(), serve(request)).await;
    match (entry, outcome(&response)) {
        (Some(entry), Some(outcome)) => entry.end(&outcome),
        (Some(entry), None) => entry.forget(),
        (None, _) => {}
    }
    Ok(response)
}

/// Returns where a call comes from, unless it came by the socket.
fn address(connection: &Extensions) -> Option<SocketAddr> {
    let remote = connection.get::<TlsConnectInfo<TcpConnectInfo>>()?;
    remote.get_ref().remote_addr()
}

/// Reads until the first message is whole, and returns what was read with that message's length.
async fn first_message(body: &mut Body) -> Result<(Bytes, usize), Status> {
    let mut read = BytesMut::new();
    loop {
        if let Some([compressed, length @ ..]) = read.first_chunk::<HEAD>() {
            let length = u32::from_be_bytes(*length) as usize;
            if *compressed != 0 || length > MAX_MESSAGE {
                let text = format!(
                    "a request is not compressed, and has at most {} MiB",
                    MAX_MESSAGE >> 20
                );
                return Err(Status::out_of_range(text));
            }
            if read.len() >= HEAD + length {
                return Ok((read.freeze(), length));
            }
        }
        let frame = body.frame().await.transpose()?;
        let data = frame.and_then(|frame| frame.into_data().ok());
        read.extend_from_slice(
            &data.ok_or_else(|| Status::invalid_argument("the request has no message"))?,
        );
    }
}

/// Returns what came of a call; `None` when the caller was only sent on to the leader. A refusal has its status in the head.
fn outcome(response: &Response<Body>) -> Option<String> {
    let headers = response.headers();
    let Some(status) = Status::from_header_map(headers) else {
        return Some(audit::DONE.to_owned());
    };
    let exception = headers
        .get(EXCEPTION_METADATA)
        .and_then(|name| name.to_str().ok());
    let outcome = exception.map_or_else(|| format!("{:?}", status.code()), str::to_owned);
    (!headers.contains_key(LEADER_METADATA)).then_some(outcome)
}
