//! Standby mode. The server fails every call with the reason, so that clients fail over immediately and operators see
//! the cause.

use std::sync::Arc;

use roadstead_client::Credentials;
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tonic::service::Routes;
use tracing::error;

use crate::Config;
use crate::disk::{self, DiskFull};
use crate::serve::{self, ServerError, tls};

/// Stays in standby until the disk has free space or `stop` is cancelled.
pub(crate) async fn wait_for_disk_space(config: &Config, full: DiskFull, stop: &CancellationToken) {
    error!(
        directory = %config.data_dir.display(),
        error = &full as &dyn std::error::Error,
        "this server is on standby until disk space is freed; nothing that was acknowledged is lost"
    );
    let back = stop.child_token();
    let answering = async {
        if let Err(error) = Box::pin(answer(config, full, &back)).await {
            error!(
                error = &error as &dyn std::error::Error,
                "cannot report the full disk to clients"
            );
        }
    };
    let waiting = async {
        tokio::select! {
            () = stop.cancelled() => {}
            () = disk::until_enough(&config.data_dir) => {}
        }
        back.cancel();
    };
    tokio::join!(answering, waiting);
}

async fn answer(
    config: &Config,
    full: DiskFull,
    stop: &CancellationToken,
) -> Result<(), ServerError> {
    let reason = format!("server {} is on standby: {full}", config.id);
    let refusal = move || {
        let refusal = Status::unavailable(&reason);
        async move { refusal.into_http::<Body>() }
    };
    let routes = Routes::from(Routes::default().into_axum_router().fallback(refusal));
    let listener: UnixListener = serve::listen(&config.socket).await?;
    let local = serve::builder()
        .add_routes(routes.clone())
        .serve_with_incoming_shutdown(UnixListenerStream::new(listener), stop.cancelled());
    let others = async {
        let credentials = Credentials::load(&Credentials::directory(&config.data_dir))?;
        match (&config.remote, credentials) {
            (Some(remote), Some(credentials)) => {
                let (credentials, trust) = (Arc::new(credentials), watch::Sender::default());
                tls::listen(
                    remote,
                    move || Arc::clone(&credentials),
                    trust.subscribe(),
                    routes,
                    stop,
                )
                .await
            }
            _ => Ok(()),
        }
    };
    tokio::try_join!(async { local.await.map_err(ServerError::from) }, others).map(|_| ())
}
