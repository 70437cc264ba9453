//! A command's connection to the control plane, with deadlines and leader redirection.
//!
//! A write is retried only after a server returns UNAVAILABLE, which guarantees that it had no effect. If the
//! connection breaks during a write, the error is reported, because the request may have been applied.

mod attempts;
mod scaling;
mod transaction;

use std::sync::LazyLock;
use std::time::Duration;

use roadstead_client::ControlPlane;
use roadstead_client::proto::console::console_client::ConsoleClient;
use roadstead_client::proto::rpc::{self, Message, Unary};
use serde::Serialize;
use tonic::codegen::Bytes;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::context::Context;
use crate::error::Error;
use crate::output::{self, Format};
use attempts::{Attempts, CallKind};
pub use scaling::json_output;
pub use transaction::Transaction;

/// Servers and agents log all calls of one command under this ID.
static REQUEST_ID: LazyLock<String> = LazyLock::new(|| format!("{:016x}", rand::random::<u64>()));

/// Adds the command's request ID. [`Connection::call`] does this by itself.
pub fn with_request_id<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    let id = MetadataValue::from_static(&REQUEST_ID);
    request.metadata_mut().insert(rpc::REQUEST_ID, id);
    request
}

/// Large enough for a page of 100 task definitions of 64 KiB each, or a report of tens of thousands of targets.
pub const MAX_BYTES: usize = 64 * 1024 * 1024;

/// Long enough for a leader election, but short enough for interactive use.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(15);

/// The control plane, cluster and output format of a client command.
#[derive(Debug)]
pub struct Connection {
    pub control_plane: ControlPlane,
    pub cluster: Option<String>,
    /// Whether `--cluster` has chosen it, and not a variable or the context.
    pub has_cluster_flag: bool,
    pub format: Format,
}

impl Connection {
    pub fn in_cluster(&self, cluster: String) -> Self {
        self.to_cluster(Some(cluster))
    }

    /// Creates a lazy connection to the control plane of `context`.
    pub fn new(context: Context, format: Format) -> Self {
        Self {
            control_plane: ControlPlane::with_credentials(context.endpoints, context.credentials),
            cluster: context.cluster,
            has_cluster_flag: false,
            format,
        }
    }

    /// Returns a copy that targets another cluster.
    pub fn to_cluster(&self, cluster: Option<String>) -> Self {
        Self {
            control_plane: self.control_plane.clone(),
            cluster,
            has_cluster_flag: self.has_cluster_flag,
            format: self.format,
        }
    }

    /// Returns the host of the server that answered last, unless that is a local socket.
    pub fn host(&self) -> Option<String> {
        self.control_plane.preferred().host().map(str::to_owned)
    }

    /// Calls a unary method, such as `ecs_rpc::ListTasks`.
    pub async fn call<Req: Message + Default, Resp: Message + Default>(
        &self,
        method: Unary<Req, Resp>,
        request: &Req,
    ) -> Result<Resp, Error> {
        let response = self.call_encoded(method.0.path, method.encode_request(request));
        Ok(method.decode_response(&response.await?)?)
    }

    /// Calls a method whose request has no fields.
    pub async fn get<Req: Message + Default, Resp: Message + Default>(
        &self,
        method: Unary<Req, Resp>,
    ) -> Result<Resp, Error> {
        self.call(method, &Req::default()).await
    }

    async fn call_encoded(&self, path: &'static str, request: Bytes) -> Result<Bytes, Error> {
        let method = path.rsplit('/').next().unwrap_or_default();
        tracing::debug!(request_id = %*REQUEST_ID, method, "calling the control plane");
        self.retry(CallKind::from_method(method), async |channel| {
            rpc::call(channel, MAX_BYTES, path, with_request_id(request.clone())).await
        })
        .await
    }

    /// Opens one of the console service's streams.
    pub async fn console<T>(
        &self,
        open: impl AsyncFn(ConsoleClient<Channel>) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.with_channel(async |channel| {
            open(ConsoleClient::new(channel).max_decoding_message_size(MAX_BYTES)).await
        })
        .await
    }

    /// Runs `operation` until a server accepts it. This is compiled again for each caller, so use it only for streams.
    pub async fn with_channel<T>(
        &self,
        operation: impl AsyncFn(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.retry(CallKind::Write, operation).await
    }

    async fn retry<T>(
        &self,
        kind: CallKind,
        operation: impl AsyncFn(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        let mut attempts = Attempts::new(self, kind);
        loop {
            let channel = attempts.connect().await?;
            let mut response = None;
            let call = Box::pin(async {
                response = Some(operation(channel).await?.into_inner());
                Ok(())
            });
            attempts.run(call).await?;
            if let Some(response) = response {
                return Ok(response);
            }
        }
    }

    /// Adds the cluster's name to a not-found error, because the name often comes implicitly from the context.
    fn with_cluster(&self, error: Error) -> Error {
        let unknown = matches!(&error, Error::Rejected { exception, .. } if exception == "ClusterNotFoundException");
        if unknown {
            return error.about(self.cluster.as_deref().unwrap_or("default"));
        }
        error
    }

    /// Prints a response in the selected output format.
    pub fn show<T: Serialize>(
        &self,
        message: &T,
        table: impl FnOnce(&T) -> String,
    ) -> Result<(), Error> {
        match self.format {
            Format::Json => output::write_json(message),
            Format::Table => output::write_line(&table(message)),
        }
    }

    /// Like [`Self::show`], for a value that scripts read, such as a secret. Control characters are not escaped.
    ///
    /// # Errors
    /// Fails when standard output is closed.
    pub fn show_exact<T: Serialize>(
        &self,
        message: &T,
        value: impl FnOnce(&T) -> String,
    ) -> Result<(), Error> {
        match self.format {
            Format::Json => output::write_json(message),
            Format::Table => output::write_exact(&value(message)),
        }
    }
}

/// Returns whether a retry would fail in the same way.
pub fn is_final(status: &Status) -> bool {
    match status.code() {
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::Unauthenticated => true,
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::DeadlineExceeded
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::Internal
        | Code::Unavailable
        | Code::DataLoss => false,
    }
}

/// Follows `nextToken` to the end and returns the items of every page.
pub async fn every_page<T>(
    page: impl AsyncFn(Option<String>) -> Result<(Vec<T>, Option<String>), Error>,
) -> Result<Vec<T>, Error> {
    let mut items = Vec::new();
    let mut token = None;
    loop {
        let (more, next) = page(token).await?;
        items.extend(more);
        match next {
            None => return Ok(items),
            next => token = next,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_read_is_repeated_after_its_connection_broke() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let _listener = tokio::net::UnixListener::bind(&socket).unwrap();
        let connection = Connection {
            has_cluster_flag: false,
            control_plane: ControlPlane::new(vec![roadstead_client::Endpoint::Unix(socket)]),
            cluster: None,
            format: Format::Table,
        };
        let call = async |kind| {
            let has_failed = std::cell::Cell::new(false);
            let fails_once = async |_| {
                if has_failed.replace(true) {
                    return Ok(Response::new(()));
                }
                Err(Status::from_error("transport error".into()))
            };
            connection.retry(kind, fails_once).await
        };
        call(CallKind::Read).await.unwrap();
        let report = call(CallKind::Write).await.unwrap_err().report().unwrap();
        assert!(report.contains("may have taken effect"), "{report}");
    }

    #[tokio::test]
    async fn pages_are_followed_to_the_end() {
        let items = every_page(async |token| match token.as_deref() {
            None => Ok((vec![1, 2], Some("more".to_owned()))),
            Some(_) => Ok((vec![3], None)),
        })
        .await
        .unwrap();
        assert_eq!(items, [1, 2, 3]);
    }
}
