//! Calls an operation's handler, in a transaction if its entry asks for one.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use roadstead_proto::rpc::{Incoming, Messages};
use roadstead_wire::Fault;
use roadstead_wire::json::Value;
use tonic::Status;

use super::Operation;
use crate::api::Api;
use crate::error::ApiError;
use crate::store::{MAX_UPDATE_ATTEMPTS, contended};

impl Operation {
    pub(crate) fn call_json<'a>(
        &self,
        api: &'a Api,
        input: &'a Value,
    ) -> BoxFuture<'a, Result<String, Fault>> {
        let call = self.json.expect("the operation takes JSON").call;
        if !self.spec.transaction {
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
        if !self.spec.transaction {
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

async fn transaction<'a, T, E: From<ApiError>>(
    api: &Api,
    handler: impl Fn(Api) -> BoxFuture<'a, Result<T, E>>,
) -> Result<T, E> {
    for _ in 0..MAX_UPDATE_ATTEMPTS {
        let staged = api.transaction().await?;
        let response = match handler(staged.clone()).await {
            Err(_) if api.has_overtaken(&staged) => continue,
            response => response?,
        };
        if api.commit(&staged).await? {
            return Ok(response);
        }
    }
    Err(contended().into())
}
