//! Erases the types of a handler, so that front ends are compiled once for all operations.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::StatusCode;
use roadstead_core::Rejection;
use roadstead_proto::rpc::{Incoming, Messages};
use roadstead_wire::json::Value;
use roadstead_wire::request::Problem;
#[cfg(test)]
use roadstead_wire::shape::Shape;
use roadstead_wire::{Fault, request};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tonic::Status;

use crate::api::Api;
use crate::error::ApiError;

/// Calls a handler with JSON, and returns its response as JSON.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Json {
    pub(crate) call: for<'a> fn(&'a Api, &'a Value) -> BoxFuture<'a, Result<String, Fault>>,
    /// Reads a request without calling the handler.
    pub(crate) problems: fn(&Value) -> Vec<Problem>,
    #[cfg(test)]
    pub(crate) request: fn() -> Shape,
}

/// Calls a handler with encoded protobuf messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Grpc {
    pub(crate) path: &'static str,
    pub(crate) client_streams: bool,
    pub(crate) call: fn(&Api, Incoming) -> BoxFuture<'_, GrpcResult>,
}

type GrpcResult = Result<Messages<Bytes>, Status>;

/// Adds the front ends in the brackets to an operation.
macro_rules! serve {
    ($operation:ident, $name:ident, $handler:path, [$($front_end:ident $(($($argument:tt)+))?),+]) => {
        $($crate::api::table::handler::serve!(@$front_end $operation, $name, $handler $(, $($argument)+)?);)+
    };
    (@aws $operation:ident, $name:ident, $handler:path, $service:ident) => {
        $operation.service = Some(roadstead_wire::protocol::Service::$service);
        $crate::api::table::handler::serve!(@json $operation, $handler, aws_problems);
    };
    (@console $operation:ident, $name:ident, $handler:path) => {
        $crate::api::table::handler::serve!(@json $operation, $handler, console_problems);
    };
    (@servers $operation:ident, $name:ident, $handler:path) => {
        $operation.admits_servers = true;
    };
    (@json $operation:ident, $handler:path, $problems:ident) => {
        $operation.json = Some($crate::api::table::handler::Json {
            call: |api, input| {
                use $crate::api::table::handler;
                Box::pin(async move {
                    let request = handler::parse(input, handler::$problems)?;
                    handler::to_json($handler(api, request).await)
                })
            },
            problems: |input| $crate::api::table::handler::request_problems($handler, input),
            #[cfg(test)]
            request: || $crate::api::table::handler::request_shape($handler),
        });
    };
    (@grpc $operation:ident, $name:ident, $handler:path, $package:ident::$methods:ident) => {{
        use roadstead_proto::$package::$methods::$name as METHOD;
        $operation.grpc = Some($crate::api::table::handler::Grpc {
            path: METHOD.0.path,
            client_streams: METHOD.client_streams(),
            call: |api, call| {
                Box::pin(async move { Ok(METHOD.encode($handler(api, METHOD.decode(call)?).await?)) })
            },
        });
    }};
}
pub(in crate::api) use serve;

pub(in crate::api) fn parse<T: DeserializeOwned>(
    input: &Value,
    describe: fn(&[Problem]) -> String,
) -> Result<T, Fault> {
    match request::read(input) {
        Ok(request) => Ok(request),
        Err(problems) => Err(invalid(describe(&problems))),
    }
}

fn invalid(message: String) -> Fault {
    ApiError::from(Rejection::invalid(message)).into()
}

/// An SDK sends only fields that AWS has, so an unknown field is an unsupported one.
pub(in crate::api) fn aws_problems(problems: &[Problem]) -> String {
    let describe = |problem: &Problem| {
        problem
            .to_string()
            .replace(request::UNKNOWN, "not supported yet")
    };
    Vec::from_iter(problems.iter().map(describe)).join("; ")
}

/// The console shows each problem on a line of its own.
pub(crate) fn console_problems(problems: &[Problem]) -> String {
    Vec::from_iter(problems.iter().map(Problem::to_string)).join("\n")
}

pub(in crate::api) fn to_json(
    response: Result<impl Serialize, impl Into<ApiError>>,
) -> Result<String, Fault> {
    match response {
        Ok(response) => serde_json::to_string(&response).map_err(|error| unserializable(&error)),
        Err(error) => Err(error.into().into()),
    }
}

fn unserializable(error: &serde_json::Error) -> Fault {
    Fault::new("InternalFailure", error.to_string()).with_status(StatusCode::INTERNAL_SERVER_ERROR)
}

pub(in crate::api) fn request_problems<'a, T: DeserializeOwned, F>(
    _handler: impl Fn(&'a Api, T) -> F,
    input: &Value,
) -> Vec<Problem> {
    request::read::<T>(input).err().unwrap_or_default()
}

#[cfg(test)]
pub(in crate::api) fn request_shape<'a, T: DeserializeOwned, F>(
    _handler: impl Fn(&'a Api, T) -> F,
) -> Shape {
    roadstead_wire::shape::of::<T>()
}
