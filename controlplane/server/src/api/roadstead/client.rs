//! The client with which a release or a transaction calls the API: in `ctl`'s dialect, and for one cluster.

use std::ops::{Deref, DerefMut};

use roadstead_core::Rejection;
use roadstead_core::id::ClusterName;
use roadstead_project::scaling::Query;
use serde_json::Value;
use tonic::{Code, Status};

use crate::api::local_client::LocalClient;
use crate::api::{Api, Dialect};
use crate::error::rejected;

pub(super) struct Client {
    local: LocalClient,
    pub(super) cluster: ClusterName,
}

impl Deref for Client {
    type Target = LocalClient;

    fn deref(&self) -> &LocalClient {
        &self.local
    }
}

impl DerefMut for Client {
    fn deref_mut(&mut self) -> &mut LocalClient {
        &mut self.local
    }
}

impl Client {
    pub(super) fn new(mut api: Api, cluster: &ClusterName) -> Self {
        (api.context.dialect, api.context.empty_fields) = (Dialect::Native, None);
        Self {
            local: LocalClient::new(api),
            cluster: cluster.clone(),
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

    /// Returns the description of one resource, or null.
    pub(super) async fn find(&self, ((action, input), list): Query) -> Result<Value, Status> {
        Ok(self.call_json(action, &input).await?[list][0].clone())
    }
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
    crate::error::exception(status).map_or_else(|| format!("{:?}", status.code()), str::to_owned)
}

/// Starts an error's message with the resource that it is about.
pub(super) fn about(resource: &str, status: &Status) -> Status {
    let message = format!("{resource:.300}: {}", status.message());
    Status::with_metadata(status.code(), message, status.metadata().clone())
}
