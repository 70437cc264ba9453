//! The steps before a task gets its stop signal, and the report of an unclean stop.

use std::collections::BTreeMap;
use std::time::Duration;

use nix::libc::SIGKILL;
use roadstead_client::proto::agent::{Drain, UncleanStop};
use serde::{Deserialize, Serialize};

use super::health::Probe;
use super::{Container, DesiredTaskState, Exit, Now, OutOfMemory, Stop, Task};

/// A server that exits sooner after its signal has not waited for its clients to move.
const ABRUPT_EXIT: Duration = Duration::from_millis(250);
/// Higher exit codes mean that a signal ended the process.
const MAX_OWN_EXIT_CODE: i32 = 128;

/// Stored in the task's record, so that a restarted agent continues the stop. Never rename a field.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Stopping {
    /// Present until the task's requests have finished.
    pub drain: Option<PendingDrain>,
    busy_connections: u32,
    /// By container.
    pre_stop: BTreeMap<usize, PreStopProgress>,
    pre_stop_failure: Option<String>,
    has_graceful_exit: bool,
}

/// A [`Drain`] with a deadline, which a restart of the agent does not extend.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct PendingDrain {
    /// Milliseconds since the epoch.
    ends_at: i64,
    pub load_balancers: Vec<u32>,
    pub http_ports: Vec<u32>,
}

impl PendingDrain {
    pub(crate) fn remaining(&self, now: Now) -> Duration {
        Duration::from_millis(u64::try_from(self.ends_at.saturating_sub(now.wall)).unwrap_or(0))
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
struct PreStopProgress {
    /// The index of the next command.
    next: usize,
    elapsed: Duration,
}

impl Task {
    /// Starts or cancels a drain. Call it before the task's desired state changes.
    pub(crate) fn want_drain(&mut self, drain: Option<&Drain>, now: Now) {
        if drain.is_none() || (!self.is_ending() && self.has_own_network()) {
            self.stopping.drain = drain.map(|drain| PendingDrain {
                ends_at: now.wall.saturating_add_unsigned(drain.milliseconds),
                load_balancers: drain.load_balancers.clone(),
                http_ports: drain.http_ports.clone(),
            });
        }
    }

    pub(crate) fn drained(&mut self, busy_connections: u32) {
        self.stopping.drain = None;
        self.stopping.busy_connections = busy_connections;
    }

    /// Returns a container's next pre-stop command, and the time that its earlier ones have taken.
    pub(crate) fn next_pre_stop(&self, container: usize) -> Option<(Probe, Duration)> {
        let progress = self.stopping.pre_stop.get(&container);
        let progress = progress.copied().unwrap_or_default();
        let extensions = self.containers[container].definition.roadstead.as_ref()?;
        let hook = extensions.pre_stop.get(progress.next)?;
        Some((Probe::Command(hook.command.clone()), progress.elapsed))
    }

    /// Records the end of one command. A failure skips the container's other commands.
    pub(crate) fn ran_pre_stop(
        &mut self,
        container: usize,
        time: Duration,
        failure: Option<String>,
    ) {
        let progress = self.stopping.pre_stop.entry(container).or_default();
        progress.next = if failure.is_some() {
            usize::MAX
        } else {
            progress.next + 1
        };
        progress.elapsed += time;
        self.stopping.pre_stop_failure = self.stopping.pre_stop_failure.take().or(failure);
    }

    pub(super) fn note_exit(&mut self, container: usize, exit: Exit, now: Now) {
        if let (Stop::Signalled(at), Exit::Code { code, .. }) =
            (self.containers[container].stop, exit)
        {
            // The JVM reports the signal in its exit code even after a graceful shutdown.
            let min_time = if code > MAX_OWN_EXIT_CODE {
                4 * ABRUPT_EXIT
            } else {
                ABRUPT_EXIT
            };
            self.stopping.has_graceful_exit |= now.monotonic - at >= min_time;
        }
    }

    /// Returns the problems of a stop that the control plane requested.
    pub(crate) fn unclean_stop(&self) -> Option<UncleanStop> {
        if !self.has_stopped() || self.cause.is_some() || self.wanted != DesiredTaskState::Stopped {
            return None;
        }
        let killed = self.containers.iter().any(Container::was_killed);
        let is_graceful = self.stopping.has_graceful_exit && !killed;

        let stop = UncleanStop {
            killed,
            busy_connections: if is_graceful {
                0
            } else {
                self.stopping.busy_connections
            },
            pre_stop_failure: self.stopping.pre_stop_failure.clone(),
        };
        (stop != UncleanStop::default()).then_some(stop)
    }
}

impl Container {
    /// The exit can arrive before the result of the kill. A container that ran out of memory has a reason.
    fn was_killed(&self) -> bool {
        let chose_sigkill = self
            .image
            .as_ref()
            .is_some_and(|image| image.stop_signal == SIGKILL);
        self.exit_code == Some(MAX_OWN_EXIT_CODE + SIGKILL)
            && !self.reason.starts_with(OutOfMemory::OwnLimit.reason())
            && !chose_sigkill
    }

    /// Returns the time between the stop signal and SIGKILL.
    pub(crate) fn stop_timeout(&self, default: Duration) -> Duration {
        let seconds = self
            .definition
            .stop_timeout
            .and_then(|seconds| u64::try_from(seconds).ok());
        seconds.map_or(default, Duration::from_secs)
    }
}
