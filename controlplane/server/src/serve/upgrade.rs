//! Stops an upgrade that skips a release, while the previous binary can still be put back.
//!
//! Only the first start with a new format is checked. An old member that returns later must not keep the others from restarting, so raft
//! excludes that member instead.

use std::time::Duration;

use futures_util::future::join_all;
use roadstead_client::{Credentials, Endpoint, durable};
use roadstead_core::format::{FORMAT, MIN_RUNNING_FORMAT};
use roadstead_proto::raft::ProgressRequest;
use roadstead_proto::raft::raft_client::RaftClient;
use tokio::time::timeout;
use tonic::Request;

use super::ServerError;
use crate::Config;
use crate::raft::{self, RaftError};

/// Contains the format with which this server last passed the check.
const MARKER: &str = "checked-format";
const TIMEOUT: Duration = Duration::from_secs(2);

/// Fails if another server responds with a format that is too old. Call it before raft starts.
pub(super) async fn check(config: &Config) -> Result<(), ServerError> {
    let marker = config.data_dir.join(MARKER);
    let format = FORMAT.to_string();
    if std::fs::read_to_string(&marker).is_ok_and(|checked| checked == format) {
        return Ok(());
    }

    let members = raft::offline::members(&config.data_dir)?;
    let mut servers = Vec::new();
    for (id, endpoint) in members.iter().filter(|(id, _)| **id != config.id) {
        if let Ok(endpoint) = endpoint.parse::<Endpoint>() {
            servers.push((endpoint, raft::request_for(*id, ProgressRequest {})));
        }
    }
    if members.is_empty() {
        // A joining server knows only its contacts.
        for contact in &config.contacts {
            servers.push((contact.clone(), Request::new(ProgressRequest {})));
        }
    }

    let credentials = Credentials::load(&Credentials::directory(&config.data_dir))?;
    let checks = servers
        .into_iter()
        .map(|(endpoint, request)| check_server(endpoint, request, credentials.as_ref()));
    for outcome in join_all(checks).await {
        outcome?;
    }

    durable::replace(&marker, format.as_bytes()).map_err(|cause| ServerError::DataDirectory {
        path: config.data_dir.clone(),
        cause,
    })
}

/// A server that does not respond passes.
async fn check_server(
    endpoint: Endpoint,
    request: Request<ProgressRequest>,
    credentials: Option<&Credentials>,
) -> Result<(), RaftError> {
    let call = async {
        let channel = endpoint.connect(credentials).await.ok()?;
        RaftClient::new(channel).progress(request).await.ok()
    };
    let response = timeout(TIMEOUT, call).await.ok().flatten();

    if response.is_some_and(|response| response.get_ref().format < MIN_RUNNING_FORMAT) {
        let endpoint = endpoint.to_string();
        return Err(RaftError::UnsupportedServer { endpoint });
    }
    Ok(())
}
