//! Request IDs. One ID appears in the logs of a request, and of the jobs, deployments and tasks that it starts.
//!
//! A span has only IDs and names as its fields, never a request's input.

use std::sync::Arc;
use std::time::Duration;

use roadstead_proto::rpc::REQUEST_ID;
use tokio::time::Instant;
use tonic::metadata::MetadataMap;
use tracing::{Instrument as _, info, info_span};

use crate::id;

/// A request or a pass that takes longer is logged.
pub(crate) const SLOW: Duration = Duration::from_secs(1);
const MAX_ID_BYTES: usize = 64;

tokio::task_local! {
    static CURRENT: Option<Arc<str>>;
}

/// Returns the ID of the request that the current task works for.
pub(crate) fn request_id() -> Option<Arc<str>> {
    CURRENT.try_with(Clone::clone).ok().flatten()
}

/// Continues the work of an earlier request.
pub(crate) fn resume<F: Future>(
    id: Option<&str>,
    work: F,
) -> impl Future<Output = F::Output> + use<F> {
    CURRENT.scope(id.map(Arc::from), work)
}

/// Serves one request in its span.
pub(crate) async fn request<T>(
    id: &str,
    operation: &str,
    work: futures_util::future::BoxFuture<'_, T>,
) -> T {
    let span = info_span!("request", request_id = %id, %operation);
    let started = Instant::now();
    let response = resume(Some(id), work).instrument(span.clone()).await;

    if started.elapsed() > SLOW {
        span.in_scope(|| info!(elapsed = ?started.elapsed(), "slow request"));
    }
    response
}

/// Returns the caller's ID if it is safe to log, and otherwise a new one.
pub(crate) fn from_metadata(metadata: &MetadataMap) -> String {
    let id = metadata.get(REQUEST_ID).and_then(|id| id.to_str().ok());
    let is_plain = |id: &&str| {
        (1..=MAX_ID_BYTES).contains(&id.len())
            && id
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    id.filter(is_plain).map_or_else(id::request, str::to_owned)
}

/// Passes the current ID on to another server.
pub(crate) fn propagate(metadata: &mut MetadataMap) {
    if let Some(Ok(id)) = request_id().map(|id| id.parse()) {
        metadata.insert(REQUEST_ID, id);
    }
}

/// Adds the ID to an internal error, so that the user can find its cause in the logs.
pub(crate) fn explain(status: tonic::Status, id: &str) -> tonic::Status {
    use tonic::Code::{DataLoss, Internal, Unknown};

    // The leader has added the ID to the error of a forwarded call.
    if !matches!(status.code(), Internal | Unknown | DataLoss) || status.message().contains(id) {
        return status;
    }
    tracing::warn!(error = status.message(), "a request failed");
    let message = format!("{} (request ID {id})", status.message());
    tonic::Status::with_metadata(status.code(), message, status.metadata().clone())
}

#[cfg(test)]
mod tests {
    use tonic::Status;

    use super::*;

    #[test]
    fn an_id_that_could_forge_a_log_field_is_replaced() {
        for (sent, is_kept) in [
            ("7f3a-01", true),
            ("a} user=admin", false),
            ("", false),
            (&"a".repeat(65), false),
        ] {
            let mut metadata = MetadataMap::new();
            metadata.insert(REQUEST_ID, sent.parse().unwrap());
            assert_eq!(from_metadata(&metadata) == sent, is_kept, "{sent}");
        }
    }

    #[test]
    fn only_an_internal_error_shows_the_id_and_only_once() {
        let forwarded = explain(explain(Status::internal("disk"), "7f3a"), "7f3a");
        assert_eq!(forwarded.message(), "disk (request ID 7f3a)");
        assert_eq!(explain(Status::not_found("web"), "7f3a").message(), "web");
    }
}
