//! The final phase of a predecessor. While its requests finish, it monitors the successor, which is still its child
//! process, and reports its busy targets.

use std::io;
use std::pin::pin;
use std::process::ExitStatus;
use std::time::Duration;

use roadstead_lb::{Phase, Supervisor};
use tokio::signal::unix::Signal;
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use super::either;
use super::successor::Successor;

/// Extra time after the limit for workers to exit and the access log to be flushed.
const GRACE: Duration = Duration::from_secs(10);

/// The reason that a predecessor exits immediately, dropping its in-flight requests.
#[derive(Debug, thiserror::Error)]
enum DepartureError {
    /// No process is accepting connections, and the service manager will not notice until this one exits.
    #[error("the successor has ended with {0}")]
    Alone(ExitStatus),
    #[error("cannot wait for the successor to exit")]
    Wait(#[source] io::Error),
    /// Drains of this process's targets cannot finish until it exits.
    #[error("this process has not ended within {} s", .0.as_secs())]
    Overdue(Duration),
}

/// Timeouts for in-flight requests to finish.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    /// After a handover.
    pub(crate) handover: Duration,
    /// After a stop signal.
    pub(crate) stop: Duration,
}

/// A process that has handed over.
pub(super) struct Departure {
    pub(super) successor: Successor,
    pub(super) handle: Supervisor,
    /// The signal that requests another handover.
    pub(super) handover_signal: Signal,
    /// The stop signals.
    pub(super) ended: [Signal; 2],
    pub(super) limits: Limits,
}

impl Departure {
    /// Runs until the process exits, and forces an exit after the limit plus `GRACE`.
    pub(super) async fn take(mut self) {
        if let Err(reason) = self.mind().await {
            error!(
                error = &reason as &dyn std::error::Error,
                "exiting immediately so that the load balancer can be restarted"
            );
            std::process::exit(1);
        }
    }

    async fn mind(&mut self) -> Result<(), DepartureError> {
        let mut limit = self.limits.handover + GRACE;
        let mut overdue = pin!(sleep(limit));
        let (mut runs, mut stops) = (true, false);
        // Tell the successor that it is now systemd's main process.
        self.successor.report(None).await;
        let mut must_hurry = false;
        loop {
            if must_hurry && !stops {
                stops = true;
                limit = self.limits.stop + GRACE;
                overdue.as_mut().reset(Instant::now() + limit);
                self.handle.enter(Phase::Ending);
            }
            tokio::select! {
                () = &mut overdue => return Err(DepartureError::Overdue(limit)),
                () = either(&mut self.ended) => must_hurry = true,
                Some(()) = self.handover_signal.recv() => {
                    info!(successor = self.successor.pid(), "told to hand over again: passed on to the successor");
                    if let Err(error) = self.successor.ask() {
                        warn!(error = &error as &dyn std::error::Error, "cannot forward the signal to the successor");
                    }
                }
                Some(progress) = self.handle.changed() => self.successor.report(progress.busy).await,
                ended = self.successor.ended(), if runs => {
                    let status = ended.map_err(DepartureError::Wait)?;
                    if !status.success() {
                        return Err(DepartureError::Alone(status));
                    }
                    // The successor was told to stop, so stop this process too.
                    runs = false;
                    must_hurry = true;
                }
            }
        }
    }
}
