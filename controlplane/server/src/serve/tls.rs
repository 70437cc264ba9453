//! The mutual TLS listener for other hosts.

mod connection;

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use roadstead_client::{Credentials, accept};
use roadstead_core::state::join::Role;
use roadstead_core::state::trust::Trust;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tracing::{info, warn};

use crate::pki::{self, Holder};
use crate::raft::Node;
use crate::serve::{self, ServerError};
use crate::{Config, Remote};
use connection::Connection;

/// Enough time for an election and the first log entry.
const USUAL_START: Duration = Duration::from_secs(10);

/// Waits for credentials, then serves other hosts until `stop` is cancelled.
///
/// # Errors
/// Fails if the address cannot be bound or the credentials are invalid.
pub(crate) async fn serve(
    config: &Config,
    remote: &Remote,
    node: &Arc<Node>,
    routes: Routes,
    stop: &CancellationToken,
) -> Result<(), ServerError> {
    if node.credentials().is_none() {
        issue_own(config, node, stop).await?;
    }
    let Some(first) = node.credentials() else {
        return Ok(());
    };
    let (trust, node) = (node.trust(), Arc::clone(node));
    let newest = move || node.credentials().unwrap_or_else(|| Arc::clone(&first));
    listen(remote, newest, trust, routes, stop).await
}

/// Serves other hosts with the latest credentials until `stop` is cancelled.
///
/// # Errors
/// Fails if the address cannot be bound or the credentials are invalid.
pub(crate) async fn listen(
    remote: &Remote,
    credentials: impl Fn() -> Arc<Credentials> + Send + 'static,
    trust: watch::Receiver<Arc<Trust>>,
    routes: Routes,
    stop: &CancellationToken,
) -> Result<(), ServerError> {
    let listen = |cause: std::io::Error| ServerError::Listen {
        endpoint: remote.endpoint.clone(),
        cause,
    };
    let listener = TcpListener::bind(remote.bind).await.map_err(listen)?;
    // Client certificates are optional here because a joining host has none. `front::grpc` requires one for every other
    // service.
    let accepted = accept::connections(listener, credentials).map_err(listen)?;
    let incoming =
        accepted.map(move |stream| std::io::Result::Ok(Connection::new(stream, trust.clone())));
    info!(endpoint = %remote.endpoint, bind = %remote.bind, "serving other hosts");
    let server = serve::builder().add_routes(routes);
    let stopped = stop.clone().cancelled_owned();
    Ok(server
        .serve_with_incoming_shutdown(incoming, stopped)
        .await?)
}

/// A first or restored server issues its own certificate once the state has a CA.
async fn issue_own(
    config: &Config,
    node: &Node,
    stop: &CancellationToken,
) -> Result<(), ServerError> {
    let mut newest = node.watch();
    let mut slow = std::pin::pin!(tokio::time::sleep(USUAL_START));
    let named = loop {
        tokio::select! {
            () = stop.cancelled() => return Ok(()),
            named = newest.wait_for(|state| state.identity.authority.is_some()) => break named,
            () = &mut slow, if !slow.is_elapsed() => {
                warn!("no certificate, and no control plane to make one: not serving other hosts yet");
            }
        }
    };
    let Ok(state) = named.map(|state| Arc::clone(&state)) else {
        return Ok(());
    };
    let holder = Holder::joining(&state, Role::Server, &config.id.to_string());
    let credentials = pki::issue(&state, &holder, config.certificate_lifetime)?;
    credentials.save(&Credentials::directory(&config.data_dir))?;
    node.identify(credentials);
    Ok(())
}
