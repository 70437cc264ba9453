//! Leads an operation to its handler, by gRPC and by AWS's own protocols.

use roadstead_wire::Fault;
use roadstead_wire::json::Value;

use super::Api;

/// Makes the services of an API out of its operations: what each takes and gives, and the handler that carries it out. One serves
/// gRPC, and `call` AWS's own protocols. `wire` names the messages where it is used.
macro_rules! operations {
    (
        #[doc = $doc:literal]
        $name:ident as $server:ident::$service:ident {
            $($method:ident: $request:ident => $response:ident, $handler:path),+ $(,)?
        }
    ) => {
        #[doc = $doc]
        #[derive(Debug)]
        pub(crate) struct $name($crate::api::Api);

        impl $name {
            pub(crate) fn new(api: &$crate::api::Api) -> Self {
                Self(api.clone())
            }
        }

        impl $crate::api::Operations for $name {
            #[cfg(test)]
            fn requests() -> Vec<(String, roadstead_wire::shape::Shape)> {
                let request = |name: &str, shape| {
                    let name = name.strip_suffix("Request").unwrap_or(name);
                    (name.to_owned(), shape)
                };
                vec![$(request(stringify!($request), roadstead_wire::shape::of::<wire::$request>())),+]
            }

            async fn call(
                api: &$crate::api::Api,
                operation: &str,
                input: &roadstead_wire::json::Value,
            ) -> Option<$crate::api::Called> {
                $(if Some(operation) == stringify!($request).strip_suffix("Request") {
                    let answer = async { $handler(api, $crate::api::read::<wire::$request>(input)?).await };
                    return Some($crate::api::written(Box::pin(answer).await));
                })+
                None
            }
        }

        #[tonic::async_trait]
        impl wire::$server::$service for $name {
            $(async fn $method(
                &self,
                request: tonic::Request<wire::$request>,
            ) -> Result<tonic::Response<wire::$response>, tonic::Status> {
                let api = self.0.asked_by(request.extensions().get());
                Ok(tonic::Response::new($handler(&api, request.into_inner()).await?))
            })+
        }
    };
}
pub(super) use operations;

/// Makes an API of AWS's own protocols out of its operations and their handlers.
macro_rules! calls {
    ($(#[$doc:meta])* $name:ident { $($operation:ident: $handler:path),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Debug)]
        pub(crate) struct $name;

        impl $crate::api::Operations for $name {
            #[cfg(test)]
            fn requests() -> Vec<(String, roadstead_wire::shape::Shape)> {
                vec![$((stringify!($operation).to_owned(), $crate::api::operation::shape_of($handler))),+]
            }

            async fn call(
                api: &$crate::api::Api,
                operation: &str,
                input: &roadstead_wire::json::Value,
            ) -> Option<$crate::api::Called> {
                $(if operation == stringify!($operation) {
                    let answer = async { $handler(api, $crate::api::read(input)?).await };
                    return Some($crate::api::written(Box::pin(answer).await));
                })+
                None
            }
        }
    };
}
pub(super) use calls;

/// Returns the form of what a handler takes.
#[cfg(test)]
pub(super) fn shape_of<'a, T, F, H>(_handler: H) -> roadstead_wire::shape::Shape
where
    T: serde::de::DeserializeOwned,
    H: Fn(&'a Api, T) -> F,
{
    roadstead_wire::shape::of::<T>()
}

/// What comes of an operation of AWS's own protocols: its answer in JSON.
pub(crate) type Called = Result<String, Fault>;

/// An API whose operations have names.
pub(crate) trait Operations {
    /// The names of its operations with the forms of their requests.
    #[cfg(test)]
    fn requests() -> Vec<(String, roadstead_wire::shape::Shape)>;

    /// Carries out the operation of this name; `None` of one that the API does not have.
    fn call(
        api: &Api,
        operation: &str,
        input: &Value,
    ) -> impl Future<Output = Option<Called>> + Send;
}
