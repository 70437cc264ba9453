//! Runs each role on its own thread and runtime, so that one cannot block another.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use roadstead_base::error::Error;
use roadstead_base::runtime;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use tracing::info;

/// One message from each role.
const ROLES: usize = 3;
/// Longer than a load balancer takes to finish its requests.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(40);

/// A role's exit result.
struct RoleExit {
    role: &'static str,
    outcome: Result<(), Error>,
}

/// Starts roles. Dropped when the last one has been started.
pub(super) struct Roles {
    stop: CancellationToken,
    report: mpsc::Sender<RoleExit>,
}

/// Receives the roles' exit results.
pub(super) struct RoleExits(mpsc::Receiver<RoleExit>);

impl Roles {
    /// Returns a launcher for roles that run until `stop` is cancelled, and a receiver for their exit results.
    pub(super) fn new(stop: CancellationToken) -> (Self, RoleExits) {
        let (report, ends) = mpsc::channel(ROLES);
        (Self { stop, report }, RoleExits(ends))
    }

    /// Starts a role.
    ///
    /// # Errors
    /// Fails if the thread cannot be spawned.
    pub(super) fn start<R>(&self, role: &'static str, run: R) -> Result<(), Error>
    where
        R: AsyncFnOnce(CancellationToken) -> anyhow::Result<()> + Send + 'static,
    {
        let (stop, report) = (self.stop.clone(), self.report.clone());
        let body = move || {
            let outcome = runtime::block_on(async { run(stop).await.map_err(Error::from) });
            let lost = report.blocking_send(RoleExit { role, outcome });
            if lost.is_err() {
                info!(role, "role exited after the process stopped waiting for it");
            }
        };
        let spawned = thread::Builder::new().name(role.to_owned()).spawn(body);
        spawned.with_context(|| format!("cannot start {role}"))?;
        Ok(())
    }
}

impl RoleExits {
    /// Waits for a role to exit unexpectedly, and returns the cause.
    pub(super) async fn next(&mut self) -> Error {
        let Some(RoleExit { role, outcome }) = self.0.recv().await else {
            return anyhow!("every role exited unexpectedly").into();
        };
        match outcome {
            Ok(()) => anyhow!("{role} exited unexpectedly").into(),
            Err(error) => named(role, error),
        }
    }

    /// Waits for all roles to exit.
    ///
    /// # Errors
    /// Returns the first error from a role, or fails if a role does not exit in time.
    pub(super) async fn all(mut self) -> Result<(), Error> {
        let mut first = Ok(());
        let every = async {
            while let Some(RoleExit { role, outcome }) = self.0.recv().await {
                first = std::mem::replace(&mut first, Ok(()))
                    .and(outcome.map_err(|error| named(role, error)));
            }
        };
        match tokio::time::timeout(SHUTDOWN_TIMEOUT, every).await {
            Ok(()) => first,
            Err(_) => Err(anyhow!("a role did not stop").into()),
        }
    }
}

fn named(role: &str, error: Error) -> Error {
    Error::Daemon(anyhow::Error::from(error).context(format!("{role} has failed")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_role_that_fails_is_named() {
        let (roles, mut ends) = Roles::new(CancellationToken::new());
        roles
            .start("lb", async |_stop| Err(anyhow!("port 80 is taken")))
            .unwrap();
        let report = ends.next().await.report().unwrap();
        assert_eq!(report, "error: lb has failed: port 80 is taken");
    }

    #[tokio::test]
    async fn every_role_ends_with_the_token() {
        let stop = CancellationToken::new();
        let (roles, ends) = Roles::new(stop.clone());
        for role in ["server", "agent"] {
            let until_stopped = async |stop: CancellationToken| {
                stop.cancelled().await;
                Ok(())
            };
            roles.start(role, until_stopped).unwrap();
        }
        drop(roles);
        stop.cancel();
        ends.all().await.unwrap();
    }
}
