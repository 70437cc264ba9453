//! Calls an operation's handler. A write runs in a transaction, unless its entry opts out.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use roadstead_proto::rpc::{Incoming, Messages};
use roadstead_wire::Fault;
use roadstead_wire::json::Value;
use tokio::time::timeout;
use tonic::Status;
use tracing::debug;

use super::{Check, Operation, fields};
use crate::api::Api;
use crate::error::ApiError;
use crate::store::{MAX_UPDATE_ATTEMPTS, contended};

const TURN_TIMEOUT: Duration = Duration::from_secs(2);

impl Operation {
    fn is_transaction(&self) -> bool {
        self.spec.direct.is_none() && Check::of(self, fields([])).is_write()
    }

    pub(crate) fn call_json<'a>(
        &self,
        api: &'a Api,
        input: &'a Value,
    ) -> BoxFuture<'a, Result<String, Fault>> {
        let call = self.json.expect("the operation takes JSON").call;
        if !self.is_transaction() {
            return call(api, input);
        }
        Box::pin(transaction(api, move |api| {
            Box::pin(async move { call(&api, input).await })
        }))
    }

    pub(crate) fn call_grpc<'a>(
        &self,
        api: &'a Api,
        incoming: Incoming,
    ) -> BoxFuture<'a, Result<Messages<Bytes>, Status>> {
        let call = self.grpc.expect("the operation is a gRPC method").call;
        if !self.is_transaction() {
            return call(api, incoming);
        }
        let request = incoming.first;
        Box::pin(transaction(api, move |api| {
            let incoming = Incoming {
                first: request.clone(),
                rest: Box::pin(stream::empty()),
            };
            Box::pin(async move { call(&api, incoming).await })
        }))
    }
}

/// Runs `handler` on a copy of the state until its writes can be committed.
pub(in crate::api) async fn transaction<'a, T, E: From<ApiError>>(
    api: &Api,
    handler: impl Fn(Api) -> BoxFuture<'a, Result<T, E>>,
) -> Result<T, E> {
    let mut turn = None;
    for _ in 0..MAX_UPDATE_ATTEMPTS {
        let staged = api.transaction().await?;
        match handler(staged.clone()).await {
            Ok(response) => {
                if api.commit(&staged).await? {
                    return Ok(response);
                }
            }
            Err(_) if api.has_overtaken(&staged) => {}
            Err(error) => return Err(error),
        }
        debug!("another write came first; retrying the transaction");

        // Only one of the conflicting requests wins each round, so they take turns. A slow handler delays the others only briefly.
        if turn.is_none() {
            turn = timeout(TURN_TIMEOUT, api.services.retry_turn.acquire())
                .await
                .ok();
        }
    }
    Err(contended().into())
}
