//! The steps before a task gets its stop signal, and the report of an unclean stop.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::libc::SIGKILL;
use roadstead_client::proto::agent::{Drain, UncleanStop};

use super::health::Probe;
use super::{Container, DesiredTaskState, Exit, Now, OutOfMemory, Stop, Task};

/// A server that exits sooner after its signal has not waited for its clients to move.
const ABRUPT_EXIT: Duration = Duration::from_millis(250);
/// Higher exit codes mean that a signal ended the process.
const MAX_OWN_EXIT_CODE: i32 = 128;

/// Not persisted: a restarted agent skips the drain, and runs the pre-stop commands again.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Stopping {
    /// Present until the task's requests have finished.
    pub drain: Option<Drain>,
    busy_connections: u32,
    /// The containers whose pre-stop commands have run.
    prepared: BTreeSet<usize>,
    pre_stop_failure: Option<String>,
    has_graceful_exit: bool,
}

impl Task {
    /// Starts or cancels a drain. Call it before the task's desired state changes.
    pub(crate) fn want_drain(&mut self, drain: Option<&Drain>) {
        if drain.is_none() || (!self.is_ending() && self.has_own_network()) {
            self.stopping.drain = drain.cloned();
        }
    }

    pub(crate) fn drained(&mut self, busy_connections: u32) {
        self.stopping.drain = None;
        self.stopping.busy_connections = busy_connections;
    }

    pub(crate) fn awaits_pre_stop(&self, container: usize) -> bool {
        !self.stopping.prepared.contains(&container)
            && !self.containers[container].pre_stop_commands().is_empty()
    }

    pub(crate) fn ran_pre_stop(&mut self, container: usize, failure: Option<String>) {
        self.stopping.prepared.insert(container);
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

    pub(crate) fn pre_stop_commands(&self) -> Vec<Probe> {
        let commands = self
            .definition
            .roadstead
            .iter()
            .flat_map(|extensions| &extensions.pre_stop);
        commands
            .map(|hook| Probe::Command(hook.command.clone()))
            .collect()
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
