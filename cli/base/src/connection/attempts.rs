//! The retries and the deadline of one call. Nothing here is generic, so it is compiled once for all calls.

use std::error::Error as _;
use std::pin::Pin;
use std::time::Duration;

use roadstead_client::{Backoff, is_safe_to_retry};
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;
use tonic::transport::Channel;

use super::{CALL_TIMEOUT, Connection, is_final};
use crate::error::Error;

/// Selects a call's retry and deadline behavior.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallKind {
    /// Also retried if the server fails mid-call.
    Read,
    Write,
    /// After a restore, the server holds it until every host has reported its volumes or counts as lost.
    VolumeWrite,
}

impl CallKind {
    pub(super) fn from_method(method: &str) -> Self {
        let is_read = |verb| method.starts_with(verb);
        // A submission has an idempotency token.
        if ["Describe", "Get", "List", "PlanRelease", "SubmitRelease"]
            .into_iter()
            .any(is_read)
        {
            Self::Read
        } else if ["RunTask", "StartTask", "Transact"].contains(&method)
            || method.contains("Volume")
        {
            Self::VolumeWrite
        } else {
            Self::Write
        }
    }

    fn timeout(self) -> Duration {
        match self {
            Self::Read | Self::Write => CALL_TIMEOUT,
            Self::VolumeWrite => 2 * CALL_TIMEOUT,
        }
    }
}

pub(super) struct Attempts<'a> {
    connection: &'a Connection,
    deadline: Instant,
    backoff: Backoff,
    kind: CallKind,
    /// The latest error after which the call could be retried.
    last_error: Option<Status>,
}

impl<'a> Attempts<'a> {
    pub(super) fn new(connection: &'a Connection, kind: CallKind) -> Self {
        Self {
            connection,
            deadline: Instant::now() + CALL_TIMEOUT,
            backoff: Backoff::new(Duration::from_millis(50), Duration::from_secs(1)),
            kind,
            last_error: None,
        }
    }

    pub(super) async fn connect(&mut self) -> Result<Channel, Error> {
        let connect = Box::pin(self.connection.control_plane.connect());
        match timeout_at(self.deadline, connect).await {
            Ok(channel) => Ok(channel?),
            Err(_) => Err(self.timed_out(CALL_TIMEOUT)),
        }
    }

    /// Returns `Ok` when the call has succeeded, or when it did nothing and the next attempt may start.
    pub(super) async fn run(
        &mut self,
        call: Pin<Box<dyn Future<Output = Result<(), Status>> + '_>>,
    ) -> Result<(), Error> {
        let timeout = self.kind.timeout();
        match timeout_at(self.deadline - CALL_TIMEOUT + timeout, call).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(status))
                if is_safe_to_retry(&status)
                    || self.kind == CallKind::Read && has_broken_off(&status) =>
            {
                self.connection.control_plane.learn(&status);
                self.last_error = Some(status);
                let pause = timeout_at(self.deadline, sleep(self.backoff.pause())).await;
                pause.map_err(|_| self.timed_out(CALL_TIMEOUT))
            }
            Ok(Err(status)) if has_broken_off(&status) => Err(Error::ConnectionLost(status.code())),
            Ok(Err(status)) => Err(self.connection.with_cluster(status.into())),
            Err(_) => Err(self.timed_out(timeout)),
        }
    }

    fn timed_out(&mut self, after: Duration) -> Error {
        self.last_error
            .take()
            .map_or(Error::Deadline(after), Error::from)
    }
}

/// Only a status that was made on this side has a source.
fn has_broken_off(status: &Status) -> bool {
    status.source().is_some() && !is_final(status)
}
