//! Serves the table of operations over gRPC: admits the caller, checks permissions, audits, and calls the handler.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http::Extensions;
use roadstead_client::LEADER_METADATA;
use roadstead_core::state::join::Role;
use roadstead_core::state::principal::Principal;
use roadstead_proto::rpc::{Incoming, Messages, RawCodec};
use tokio::time::timeout;
use tonic::body::Body;
use tonic::metadata::MetadataValue;
use tonic::server::Grpc;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo};
use tonic::{Request, Response, Status, Streaming};
use tracing::{debug, info};

use crate::access::audit::{self, Entry};
use crate::access::caller::Caller;
use crate::access::permission::Origin;
use crate::api::table::{self, Operation, handler};
use crate::api::{Api, RequestContext};
use crate::error::EXCEPTION_METADATA;
use crate::leader::forward;
use crate::raft::MAX_MESSAGE;
use crate::{actions, trace};

const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// These start a job, a deployment or a task.
const STARTING_WORK: [&str; 5] = [
    "SubmitRelease",
    "DeleteProject",
    "CreateService",
    "UpdateService",
    "RunTask",
];

/// Answers a call to any path that no service between the roles has.
pub(super) async fn serve(api: &Api, request: http::Request<Body>) -> http::Response<Body> {
    let operation = table::find(request.uri().path());
    let Some((operation, handler)) =
        operation.and_then(|operation| Some((operation, operation.grpc?)))
    else {
        return Status::unimplemented("").into_http();
    };
    let caller = Caller::from_connection(request.extensions());
    let roles: &[Role] = if operation.admits_servers {
        &[Role::Operator, Role::Server]
    } else {
        &[Role::Operator]
    };
    let action = || operation.requirement(None, &[]).action();
    let user = match admit(api, &caller, roles, request.extensions(), &action) {
        Ok(user) => user,
        Err(status) => return status.into_http(),
    };
    let call = Call {
        api,
        operation,
        handler,
        caller,
        user,
    };
    let limit = operation.spec.large.then_some(MAX_MESSAGE);
    let mut grpc = Grpc::new(RawCodec).apply_max_message_size_config(limit, None);
    grpc.streaming(
        tower::service_fn(|request| call.run_in_span(request)),
        request,
    )
    .await
}

/// Checks the caller's certificate, and audits denials of human callers. Returns the user whose policies apply, if any.
pub(super) fn admit(
    api: &Api,
    caller: &Caller,
    roles: &[Role],
    connection: &Extensions,
    action: &dyn Fn() -> String,
) -> Result<Option<Principal>, Status> {
    caller.admit(&api.newest(), roles).inspect_err(|_| {
        if caller.is_person() {
            let (audit, from) = (&api.services.audit, remote_address(connection));
            audit
                .begin(caller.name(), from, audit::Call::new(&action(), Vec::new()))
                .end(audit::DENIED);
        }
    })
}

/// A call from an admitted caller.
struct Call<'a> {
    api: &'a Api,
    operation: &'static Operation,
    handler: handler::Grpc,
    caller: Caller,
    user: Option<Principal>,
}

impl Call<'_> {
    async fn run_in_span(
        &self,
        request: Request<Streaming<Bytes>>,
    ) -> Result<Response<Messages<Bytes>>, Status> {
        let id = trace::from_metadata(request.metadata());
        let call = async {
            self.run(request)
                .await
                .map_err(|status| trace::explain(status, &id))
        };
        trace::request(&id, self.operation.name, Box::pin(call)).await
    }

    async fn run(
        &self,
        request: Request<Streaming<Bytes>>,
    ) -> Result<Response<Messages<Bytes>>, Status> {
        let (metadata, connection, messages) = request.into_parts();
        let incoming = timeout(READ_TIMEOUT, self.receive(messages)).await;
        let incoming = incoming
            .map_err(|_| Status::deadline_exceeded("timed out waiting for the request"))??;
        let context = RequestContext {
            origin: remote_address(&connection).map(|address| Origin {
                address,
                secure: true,
            }),
            ..RequestContext::native(self.user.clone(), forward::peer(&self.caller, &metadata))
        };
        let entry = self.authorize(&context, &incoming.first)?;
        let leader =
            if self.operation.spec.on_leader && forward::may_forward(&self.caller, &metadata) {
                forward::channel(&self.api.node).await
            } else {
                None
            };
        let response = match leader {
            Some(leader) => forward::call(leader, self.handler.path, incoming, &context.peer).await,
            None => {
                let api = self.api.for_request(context, None);
                let changes = entry.as_ref().map(Entry::changes).unwrap_or_default();
                let call =
                    actions::trail::recording(changes, self.operation.call_grpc(&api, incoming));
                actions::by(self.caller.name(), call).await
            }
        };

        let user = self.caller.name();
        let outcome = response
            .as_ref()
            .map_or_else(Status::code, |_| tonic::Code::Ok);
        // The audit log has every write. The journal has those that fail, and those whose ID appears in later lines.
        if entry.is_some() && (response.is_err() || STARTING_WORK.contains(&self.operation.name)) {
            info!(user, ?outcome, "request finished");
        } else {
            debug!(user, ?outcome, "request finished");
        }

        if let Some(entry) = entry {
            finish(entry, response.as_ref().err());
        }
        response.map(Response::new)
    }

    async fn receive(&self, mut messages: Streaming<Bytes>) -> Result<Incoming, Status> {
        let first = messages.message().await?;
        let first = first.ok_or_else(|| Status::invalid_argument("the request has no message"))?;
        let rest: Messages<Bytes> = if self.handler.client_streams {
            Box::pin(messages)
        } else {
            // Dropping an unfinished request would reset its HTTP/2 stream.
            messages.trailers().await?;
            Box::pin(stream::empty())
        };
        Ok(Incoming { first, rest })
    }

    /// Checks a user's permissions, and returns the audit event of a call that needs one.
    fn authorize(&self, context: &RequestContext, message: &[u8]) -> Result<Option<Entry>, Status> {
        if self.caller.is_server() || (self.user.is_none() && self.operation.only_reads()) {
            return Ok(None);
        }
        let state = self.api.newest();
        let requirement = self.operation.requirement(self.user.as_ref(), message);
        let audit = || {
            let call = requirement.to_audit(&state, &context.caller);
            let from = context.origin.map(|origin| origin.address);
            let log = &self.api.services.audit;
            log.begin(self.caller.name(), from, call)
        };
        if let Some(user) = &self.user {
            let origin = context.origin.ok_or_else(|| {
                Status::internal("a request with a certificate has no peer address")
            })?;
            if let Err(denial) = requirement.authorize(&state, user, origin) {
                audit().end(audit::DENIED);
                let mut status = Status::permission_denied(denial.message);
                status.metadata_mut().insert(
                    EXCEPTION_METADATA,
                    MetadataValue::from_static(audit::DENIED),
                );
                return Err(status);
            }
        }
        Ok(requirement.is_audited().then(audit))
    }
}

fn finish(entry: Entry, error: Option<&Status>) {
    let Some(status) = error else {
        return entry.end(audit::DONE);
    };
    // The caller repeats the call at the leader, which audits it.
    if status.metadata().contains_key(LEADER_METADATA) {
        return entry.forget();
    }
    match crate::error::exception(status) {
        Some(exception) => entry.end(exception),
        None => entry.end(&format!("{:?}", status.code())),
    }
}

/// Returns the peer address, or `None` for the Unix socket.
fn remote_address(connection: &Extensions) -> Option<SocketAddr> {
    let remote = connection.get::<TlsConnectInfo<TcpConnectInfo>>()?;
    remote.get_ref().remote_addr()
}
