//! Who gives a command.
//!
//! The name belongs to the task that serves a request, and raft reads it there when the task proposes. So no handler can forget to
//! pass it on. It is for the action log alone and allows nothing.

use std::task::{Context, Poll};

use tokio::task::futures::TaskLocalFuture;
use tonic::codegen::Service;
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;

use crate::authorize;

tokio::task_local! {
    static AUTHOR: Option<String>;
}

/// Has the commands that `work` proposes logged as given by `author`.
pub(crate) fn by<F: Future>(author: String, work: F) -> impl Future<Output = F::Output> {
    AUTHOR.scope(Some(author), work)
}

/// Returns for whom the current task works.
pub(crate) fn author() -> Option<String> {
    AUTHOR.try_with(Clone::clone).ok().flatten()
}

/// A gRPC service whose commands are logged with the name of its caller, if it serves users.
#[derive(Debug, Clone)]
pub(crate) struct Authored<S> {
    pub(crate) service: S,
    pub(crate) serves_users: bool,
}

impl<S: NamedService> NamedService for Authored<S> {
    const NAME: &'static str = S::NAME;
}

impl<B, S: Service<http::Request<B>>> Service<http::Request<B>> for Authored<S> {
    type Response = S::Response;
    type Error = S::Error;
    type Future = TaskLocalFuture<Option<String>, S::Future>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.service.poll_ready(cx)
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        let author = self.serves_users.then(|| {
            let connection = request.extensions().clone();
            authorize::name(&tonic::Request::from_parts(
                MetadataMap::new(),
                connection,
                (),
            ))
        });
        AUTHOR.scope(author, self.service.call(request))
    }
}
