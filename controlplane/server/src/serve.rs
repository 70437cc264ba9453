//! Wires up a server's components and runs them until shutdown.

mod clone;
mod identity;
pub(crate) mod services;
mod standby;
mod tls;
mod upgrade;

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::{CredentialsError, Endpoint};
use tokio::net::UnixListener;
use tokio::time::timeout;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::transport::Server;
use tracing::info;

use crate::disk::{self, DiskFull};
use crate::pki::PkiError;
use crate::raft::{Node, RaftError};
use crate::{Config, backup, clock, front, renewal, sealing};

/// The HTTP/2 keepalive interval and timeout, for detecting dead clients.
const KEEPALIVE: Duration = Duration::from_secs(5);
/// Large enough for an agent's concurrent log streams.
const CONNECTION_WINDOW: u32 = 24 << 20;
/// The grace period for open calls during shutdown.
const TIME_TO_STOP: Duration = Duration::from_secs(3);

/// A fatal server error.
#[derive(Debug, thiserror::Error)]
pub enum ServerError {
    #[error("cannot use data directory {}", .path.display())]
    DataDirectory {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot listen on {endpoint}")]
    Listen {
        endpoint: Endpoint,
        #[source]
        cause: io::Error,
    },
    #[error("another server listens on {0}; stop it first, or choose another endpoint")]
    Taken(Endpoint),
    #[error(
        "this machine is a clone of server {id}, which was found running at {endpoint}. Remove the clone with \
         `roadstead-provision --remove server`. If the original is gone for good, delete {} to use this copy",
        .marker.display()
    )]
    Clone {
        id: u64,
        endpoint: Endpoint,
        marker: PathBuf,
    },
    #[error(
        "server {0} was removed from the control plane. After a recovery or a restore, its data directory may have newer writes than the \
         control plane, so copy it first. Then run `roadstead-provision --remove server`, and join the host again"
    )]
    Revoked(u64),
    #[error(transparent)]
    DiskFull(#[from] DiskFull),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("cannot make this server's certificate")]
    Pki(#[from] PkiError),
    #[error("the server stopped serving")]
    Serve(#[from] tonic::transport::Error),
}

/// Runs a control plane server until `stop` is cancelled. While its disk is full, it stays in standby and reports why.
///
/// # Errors
/// Fails if the data directory or endpoint is unusable, or if raft fails.
pub async fn run(mut config: Config, stop: CancellationToken) -> Result<(), ServerError> {
    config.is_rehearsal |= config.data_dir.join(backup::REHEARSAL_MARKER).exists();
    if config.is_rehearsal {
        info!(
            "this server is a rehearsal: it contacts no host, changes no bucket and notifies no one"
        );
        // Without the listener, even a host that knows this address cannot connect.
        (config.remote, config.audit_destination) = (None, None);
    }

    let config = Arc::new(config);
    make_private_directory(&config.data_dir).map_err(|cause| ServerError::DataDirectory {
        path: config.data_dir.clone(),
        cause,
    })?;
    clock::load(&config.data_dir);
    while !stop.is_cancelled() {
        let ended = match disk::check(&config.data_dir) {
            Ok(()) => Box::pin(run_as_member(&config, stop.child_token())).await,
            Err(full) => Err(full.into()),
        };
        // If the disk is full, treat that as the cause of any error.
        match (ended, disk::check(&config.data_dir)) {
            (Ok(()), _) => {}
            (Err(_), Err(full)) | (Err(ServerError::DiskFull(full)), Ok(())) => {
                Box::pin(standby::wait_for_disk_space(&config, full, &stop)).await;
            }
            (Err(error), Ok(())) => return Err(error),
        }
    }
    Ok(())
}

/// Runs as an active member until `stop` is cancelled.
async fn run_as_member(config: &Arc<Config>, stop: CancellationToken) -> Result<(), ServerError> {
    let listener = listen(&config.socket).await?;
    renewal::before_start(config);
    Box::pin(clone::check(config)).await?;
    Box::pin(upgrade::check(config)).await?;
    let node = Arc::new(Node::start(config).await?);
    let tasks = TaskTracker::new();
    tasks.spawn(
        stop.clone()
            .run_until_cancelled_owned(clock::save_regularly(config.data_dir.clone())),
    );
    let conflicts = identity::report(Arc::clone(config), node.watch());
    tasks.spawn(stop.clone().run_until_cancelled_owned(conflicts));
    let sealing_keys = Arc::new(sealing::Store::new(&config.data_dir));
    let api = services::start(&node, config, &sealing_keys, &tasks, &stop);
    if let Some(at) = config.aws {
        let remote = config.remote.as_ref();
        let host = remote.and_then(|remote| remote.endpoint.host().map(str::to_owned));
        let server = front::http::Server {
            api: api.clone(),
            socket: config.socket.clone(),
            host,
            stop: stop.clone(),
        };
        let listening = Arc::clone(&api.services.registry.listening);
        tasks.spawn(front::http::run(at, listening, server));
    }
    let routes = front::grpc::routes(&api, sealing_keys);
    if let Some(remote) = config.remote.clone() {
        let (node, config, stop) = (Arc::clone(&node), Arc::clone(config), stop.clone());
        tasks.spawn(async move {
            node.become_member(&remote.endpoint, &config.contacts, &stop)
                .await;
        });
    }
    info!(socket = %config.socket.display(), id = config.id, "serving");
    let local = builder()
        .add_routes(routes.clone())
        .serve_with_incoming_shutdown(UnixListenerStream::new(listener), stop.cancelled());
    let others = async {
        match &config.remote {
            Some(remote) => tls::serve(config, remote, &node, routes, &stop).await,
            None => Ok(()),
        }
    };
    let mut serving = std::pin::pin!(async {
        tokio::try_join!(async { local.await.map_err(ServerError::from) }, others).map(|_| ())
    });
    let (served, open) = tokio::select! {
        served = &mut serving => (served, false),
        () = stop.cancelled() => (Ok(()), true),
        // A server that cannot write its log must stop serving.
        error = node.failed() => (Err(error.into()), true),
        // Servers that were written off would otherwise elect a leader of their own.
        () = node.revoked() => (Err(ServerError::Revoked(node.id())), true),
        full = disk::until_full(&config.data_dir) => (Err(full.into()), true),
    };
    stop.cancel();
    let mut ended = Ok(());
    if open && let Ok(in_time) = timeout(TIME_TO_STOP, serving).await {
        ended = in_time;
    }
    tasks.close();
    tasks.wait().await;
    api.services.audit.flush().await;
    node.shutdown().await;
    remove_socket(&config.socket);
    served.and(ended)
}

/// Returns the settings that both listeners share.
pub(crate) fn builder() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE))
        .http2_keepalive_timeout(Some(KEEPALIVE))
        .initial_connection_window_size(CONNECTION_WINDOW)
}

/// Binds the socket so that only this user can connect. Replaces a stale socket file.
pub(crate) async fn listen(path: &Path) -> Result<UnixListener, ServerError> {
    let endpoint = Endpoint::Unix(path.to_owned());
    if tokio::net::UnixStream::connect(path).await.is_ok() {
        return Err(ServerError::Taken(endpoint));
    }
    remove_socket(path);
    let bind = || {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        let listener = UnixListener::bind(path)?;
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        Ok(listener)
    };
    bind().map_err(|cause| ServerError::Listen { endpoint, cause })
}

fn remove_socket(path: &Path) {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), error = &error as &dyn std::error::Error, "cannot remove the socket");
        }
        Ok(()) | Err(_) => {}
    }
}

fn make_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o700))
}
