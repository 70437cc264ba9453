//! Distinguishes a host shutdown from an agent stop.
//!
//! Containers keep running when the agent stops. On a host shutdown, they are first stopped gracefully while the
//! network is still up.

use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tracing::info;

const DEADLINE: Duration = Duration::from_secs(5);

/// The agent's shutdown signals.
#[derive(Debug, Clone, Default)]
pub(crate) struct ShutdownSignals {
    /// A stop was requested, so no new work is started.
    pub(crate) requested: CancellationToken,
    /// The host is being shut down: the tasks are stopped first.
    pub(crate) leaving: CancellationToken,
    /// The agent must exit now.
    pub(crate) now: CancellationToken,
}

impl ShutdownSignals {
    /// Waits for a stop request, then cancels `leaving` if the host is shutting down, or `now` otherwise.
    pub(crate) async fn decide(self) {
        tokio::select! {
            () = self.requested.cancelled() => {}
            () = self.now.cancelled() => return,
        }
        if is_under_way().await {
            info!("the host is being shut down; stopping its tasks");
            self.leaving.cancel();
        } else {
            self.now.cancel();
        }
    }
}

/// Returns whether the host is shutting down. Always `false` without systemd, so containers are left running.
async fn is_under_way() -> bool {
    let query = Command::new("systemctl")
        .arg("is-system-running")
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .output();
    match timeout(DEADLINE, query).await {
        Ok(Ok(answer)) => answer.stdout.starts_with(b"stopping"),
        Ok(Err(_)) | Err(_) => false,
    }
}
