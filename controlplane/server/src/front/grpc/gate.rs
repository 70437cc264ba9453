//! Admits only holders of certain roles' certificates to a service between the roles.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use roadstead_core::state::join::Role;
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::server::NamedService;

use super::operations::admit;
use crate::access::caller::Caller;
use crate::api::Api;

#[derive(Debug, Clone)]
pub(super) struct Gate<S> {
    pub(super) service: S,
    pub(super) roles: &'static [Role],
    pub(super) api: Arc<Api>,
}

impl<S: NamedService> NamedService for Gate<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for Gate<S>
where
    S: Service<
            Request<Body>,
            Response = Response<Body>,
            Error = Infallible,
            Future: Send + 'static,
        >,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let method = request.uri().path().rsplit('/').next().unwrap_or_default();
        let action = || format!("roadstead:{method:.100}");
        let caller = Caller::from_connection(request.extensions());
        match admit(
            &self.api,
            &caller,
            self.roles,
            request.extensions(),
            &action,
        ) {
            Ok(_) => Box::pin(self.service.call(request)),
            Err(status) => Box::pin(std::future::ready(Ok(status.into_http()))),
        }
    }
}
