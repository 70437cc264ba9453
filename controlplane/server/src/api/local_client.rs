//! The one way for the server to call its own operations: for stacks, releases, deletions, transactions and dry runs.
//!
//! Each call gets the permission check of a request from outside. Its audit entry is only collected here, because the outcome is
//! known when the caller's transaction ends.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use roadstead_core::Rejection;
use roadstead_proto::rpc::{Incoming, Message, Unary};
use roadstead_wire::json;
use serde_json::Value;
use tonic::Status;

use super::Api;
use super::table::{self, Check, Operation, Requirement};
use crate::access::audit;
use crate::error::ApiError;

pub(super) struct LocalClient {
    pub(super) api: Api,
    /// The writes and the denied calls, for the audit log.
    pub(super) audited: Mutex<Vec<audit::Call>>,
}

impl LocalClient {
    pub(super) fn new(api: Api) -> Self {
        let audited = Mutex::default();
        Self { api, audited }
    }

    pub(super) async fn call<Req: Message + Default, Resp: Message + Default>(
        &self,
        method: Unary<Req, Resp>,
        request: &Req,
    ) -> Result<Resp, Status> {
        let request = method.encode_request(request);
        method.decode_response(&self.send(method.0.path, request).await?)
    }

    /// Like [`Self::call`], for a request that is already encoded.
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
            let mut responses = operation(path).call_grpc(&self.api, incoming).await?;
            let response = responses.next().await;
            response.expect("a unary method has one response")
        })
    }

    /// Calls an operation by its action, such as `ec2:CreateVpc`. Most of AWS's operations have no protobuf message.
    pub(super) async fn call_json(&self, action: &str, input: &Value) -> Result<Value, ApiError> {
        let input = json::from_serde(input).map_err(Rejection::invalid)?;
        let response = self.send_json(operation(action), input).await?;
        Ok(response.parse().expect("a handler returns JSON"))
    }

    /// Like [`Self::call_json`], for a request and a response that are passed on unchanged.
    pub(super) async fn send_json(
        &self,
        operation: &Operation,
        input: json::Value,
    ) -> Result<String, ApiError> {
        self.check(&Check::of(operation, input.clone()).into())?;
        Ok(operation.call_json(&self.api, &input).await?)
    }

    /// Checks and audits a call without making it.
    pub(super) fn authorize(&self, path: &'static str, request: &[u8]) -> Result<(), ApiError> {
        self.check(&operation(path).requirement(Some(&self.api.context.caller), request))
    }

    fn check(&self, requirement: &Requirement) -> Result<(), ApiError> {
        let decision = self.api.authorize(requirement);
        if requirement.is_audited() || decision.is_err() {
            let call = requirement.to_audit(&self.api.newest(), &self.api.context.caller);
            self.audited.lock().push(call);
        }
        decision
    }
}

fn operation(name: &str) -> &'static Operation {
    table::find(name).expect("the server calls only operations of the table")
}
