//! Converts SIGTERM and SIGINT into a cancellation token shared by all roles.

use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::info;

use crate::error::Error;

/// Returns a token that the first signal cancels. A second signal exits the process immediately.
///
/// # Errors
/// Fails if the signal handlers cannot be installed.
pub fn on_signal() -> Result<CancellationToken, Error> {
    let mut terminate = signal(SignalKind::terminate()).map_err(anyhow::Error::from)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(anyhow::Error::from)?;
    let stop = CancellationToken::new();
    let cancel = stop.clone();
    roadstead_client::spawn(async move {
        // Track signals separately from the token, which is already cancelled after a load balancer handover.
        let mut is_stopping = false;
        loop {
            tokio::select! {
                _ = terminate.recv() => {}
                _ = interrupt.recv() => {}
            }
            if std::mem::replace(&mut is_stopping, true) {
                std::process::exit(130);
            }
            info!("stopping; a second signal ends the process at once");
            cancel.cancel();
        }
    });
    Ok(stop)
}
