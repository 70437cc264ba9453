//! Calls the API's handlers in this process, with the permission check that a call from `ctl` gets.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use roadstead_core::Rejection;
use roadstead_core::id::ClusterName;
use roadstead_project::scaling::{Call, Query};
use roadstead_proto::rpc::{Incoming, Message, Unary};
use roadstead_wire::json;
use serde_json::Value;
use tonic::{Code, Status};

use crate::access::audit;
use crate::api::table::{self, Check, Requirement};
use crate::api::{Api, Dialect};
use crate::error::{ApiError, EXCEPTION_METADATA, rejected};

pub(super) struct Client {
    pub(super) api: Api,
    pub(super) cluster: ClusterName,
    /// The writes and the denied calls, for the audit log.
    pub(super) audited: Mutex<Vec<audit::Call>>,
}

impl Client {
    pub(super) fn new(mut api: Api, cluster: &ClusterName) -> Self {
        (api.context.dialect, api.context.empty_fields) = (Dialect::Native, None);
        Self {
            api,
            cluster: cluster.clone(),
            audited: Mutex::default(),
        }
    }

    /// For the steps of a release. `project` is empty if the release is not recorded in one.
    pub(super) fn for_release(mut api: Api, cluster: &ClusterName, project: &str) -> Self {
        api.context.is_planned = !project.is_empty();
        Self::new(api, cluster)
    }

    /// Returns the `cluster` field of a request.
    pub(super) fn cluster(&self) -> Option<String> {
        Some(self.cluster.to_string())
    }

    pub(super) async fn call<Req: Message + Default, Resp: Message + Default>(
        &self,
        method: Unary<Req, Resp>,
        request: &Req,
    ) -> Result<Resp, Status> {
        method.decode_response(
            &self
                .send(method.0.path, method.encode_request(request))
                .await?,
        )
    }

    pub(super) fn send(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'_, Result<Bytes, Status>> {
        Box::pin(async move {
            self.authorize(path, &request)?;
            let incoming = Incoming {
                first: request,
                rest: Box::pin(stream::empty()),
            };
            // Nothing waits on a copy of the state, so a large project would otherwise keep the thread.
            tokio::task::yield_now().await;
            let response = operation(path)
                .call_grpc(&self.api, incoming)
                .await?
                .next()
                .await;
            response.expect("a unary method has one response")
        })
    }

    pub(super) fn authorize(&self, path: &'static str, request: &[u8]) -> Result<(), Status> {
        self.check(&operation(path).requirement(Some(&self.api.context.caller), request))
    }

    pub(super) async fn call_json(&self, (action, input): Call) -> Result<Value, Status> {
        let input = json::parse(&input.to_string()).map_err(invalid)?;
        self.check(&Check::like(action, input.clone()).into())?;
        let response = operation(action)
            .call_json(&self.api, &input)
            .await
            .map_err(ApiError::from)?;
        Ok(response.parse().expect("a handler returns JSON"))
    }

    /// Returns the description of one resource, or null.
    pub(super) async fn find(&self, (call, list): Query) -> Result<Value, Status> {
        Ok(self.call_json(call).await?[list][0].clone())
    }

    fn check(&self, requirement: &Requirement) -> Result<(), Status> {
        let (state, context) = (self.api.newest(), &self.api.context);
        let decision = requirement.authorize_as(&state, context.actor(&context.to_author(&state)));
        if requirement.is_audited() || decision.is_err() {
            self.audited
                .lock()
                .push(requirement.to_audit(&state, &context.caller));
        }
        Ok(decision.map_err(ApiError::from)?)
    }
}

fn operation(name: &str) -> &'static table::Operation {
    table::find(name).expect("releases call only operations of the table")
}

pub(super) fn invalid(message: impl Into<String>) -> Status {
    rejected(&Rejection::invalid(message))
}

/// Returns whether the same call may succeed in a moment.
pub(super) fn is_transient(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable | Code::Aborted | Code::Unknown | Code::DeadlineExceeded | Code::Internal
    )
}

pub(super) fn error_code(status: &Status) -> String {
    let exception = status
        .metadata()
        .get(EXCEPTION_METADATA)
        .and_then(|code| code.to_str().ok());
    exception.map_or_else(|| format!("{:?}", status.code()), str::to_owned)
}

/// Starts an error's message with the resource that it is about.
pub(super) fn about(resource: &str, status: &Status) -> Status {
    let message = format!("{resource:.300}: {}", status.message());
    Status::with_metadata(status.code(), message, status.metadata().clone())
}
