//! Task state transitions.

use std::time::{Duration, Instant};

use roadstead_client::proto::agent::DesiredTask;

use super::{
    Attachment, Container, Definition, DesiredTaskState, Image, Phase, Stop, StopCause, StopCode,
    Stopping, Task, Times,
};
use crate::task::definition::DefinitionError;
use crate::task::health::ports::PortCheck;
use crate::task::health::status::StatusChecks;
use crate::task::health::{Check, Health, ProbeResult};
use crate::task::readiness::Readiness;
use crate::task::{ContainerProgress, Exit};

const ESSENTIAL_EXITED: &str = "Essential container in task exited";
const VANISHED: &str = "The container is gone; its exit code is not known";
const HOST_SHUT_DOWN: &str = "The host was shut down";
const HOST_RESTARTED: &str =
    "The task's containers disappeared, usually because the host lost power or restarted";
const EVICTED: &str = "Evicted: ";
const LOST: &str = "The container instance has lost the task";

/// The time of an event: wall-clock time for reports, and monotonic time for measuring durations.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Now {
    /// Milliseconds since the epoch.
    pub wall: i64,
    pub monotonic: Instant,
}

impl Now {
    /// Returns the time since a wall-clock time, or zero if the clock has been set back past it.
    pub(crate) fn since(self, wall: i64) -> Duration {
        Duration::from_millis(u64::try_from(self.wall.saturating_sub(wall)).unwrap_or(0))
    }
}

impl Task {
    /// Admits a task that the agent has not seen before.
    ///
    /// A task that is already past PENDING must have run here before. It is marked as lost, because a task runs at most
    /// once.
    ///
    /// # Errors
    /// Fails if the task's ID cannot be stored.
    pub(crate) fn admit(desired: &DesiredTask, now: Now) -> Result<Self, DefinitionError> {
        let (definition, refusal) = Definition::read(desired)?;
        let containers = desired.containers.iter().cloned().map(Container::new);
        let mut task = Self {
            definition,
            wanted: DesiredTaskState::from_proto(desired),
            containers: containers.collect(),
            cause: None,
            times: Times::default(),
            removed: false,
            readiness: desired.expected_ports.as_ref().map(Readiness::from_proto),
            stopping: Stopping::default(),
        };
        if let Some(refusal) = refusal {
            task.cause = Some(StopCause::failed_to_start(refusal.to_string()));
        } else if task.wanted == DesiredTaskState::Running && has_been_past_pending(desired) {
            task.cause = Some(StopCause {
                code: StopCode::EssentialContainerExited,
                reason: LOST.to_owned(),
            });
        }
        task.settle(now);
        Ok(task)
    }

    /// Updates the desired status and returns whether it changed. A stop is final. A task that reappears in the desired
    /// set is reported again.
    pub(crate) fn want(&mut self, wanted: DesiredTaskState, now: Now) -> bool {
        let wanted = match (self.wanted, wanted) {
            (DesiredTaskState::Stopped | DesiredTaskState::Gone, DesiredTaskState::Running) => {
                DesiredTaskState::Stopped
            }
            (_, wanted) => wanted,
        };
        let news = wanted != self.wanted;
        if news {
            self.wanted = wanted;
            self.settle(now);
        }
        news
    }

    /// Stops the task because its host is being shut down; returns whether it had to be stopped.
    pub(crate) fn end_with_host(&mut self, now: Now) -> bool {
        self.want_drain(None, now);
        if self.is_ending() {
            return false;
        }
        self.cause = Some(StopCause {
            code: StopCode::EssentialContainerExited,
            reason: HOST_SHUT_DOWN.to_owned(),
        });
        self.settle(now);
        true
    }

    /// Kills the task to protect its host, and returns whether the task changed. A task that is already stopping
    /// loses its grace period.
    pub(crate) fn evict(&mut self, why: &str, now: Now) -> bool {
        if self.has_stopped() || self.is_evicted() {
            return false;
        }
        self.cause = Some(StopCause {
            code: StopCode::EssentialContainerExited,
            reason: format!("{EVICTED}{why}"),
        });
        self.settle(now);
        true
    }

    pub(crate) fn is_evicted(&self) -> bool {
        let cause = self.cause.as_ref();
        cause.is_some_and(|cause| cause.reason.starts_with(EVICTED))
    }

    /// Fails a task that has not started because its secrets are unavailable. Returns whether the task changed.
    pub(crate) fn lacks_secrets(&mut self, error: &str, now: Now) -> bool {
        let begun = self.containers.iter().any(|c| c.phase != Phase::Pending);
        // The error can arrive during a launch attempt, or after a container without secrets has started.
        let readers = self.containers.iter().filter(|c| {
            !c.definition.secrets.is_empty() || !c.definition.environment_files.is_empty()
        });
        let is_waiting = readers.map(|c| c.started_at).max() == Some(0);
        if error.is_empty() || (begun && !is_waiting) || self.is_ending() {
            return false;
        }
        self.cause = Some(StopCause::failed_to_start(error.to_owned()));
        self.settle(now);
        true
    }

    /// Records the start of the image pull.
    pub(crate) fn pull_begins(&mut self, now: Now) {
        if self.times.pull_started_at == 0 {
            self.times.pull_started_at = now.wall;
        }
    }

    /// Records the pull results, one per container in order. Errors are ECS-style stop reasons.
    pub(crate) fn pulled(&mut self, images: Vec<Result<Image, String>>, now: Now) {
        self.times.pull_stopped_at = now.wall;
        for (index, image) in images.into_iter().enumerate() {
            if self.containers[index].phase >= Phase::Stopped {
                // The task was stopped in the meantime.
                continue;
            }
            match image {
                Ok(image) => self.containers[index].image = Some(image),
                Err(reason) => self.fail(index, reason),
            }
        }
        self.settle(now);
    }

    /// Records that a container is about to be created with this network attachment.
    pub(crate) fn launch_begins(&mut self, container: usize, network: Attachment) {
        let container = &mut self.containers[container];
        container.network = Some(network);
        container.phase = Phase::Launching;
    }

    /// Resets an interrupted launch so that it can be retried. The container keeps its network attachment, which may be
    /// partly set up.
    pub(crate) fn launch_interrupted(&mut self, container: usize, now: Now) {
        self.containers[container].phase = Phase::Pending;
        self.settle(now);
    }

    /// Records that a container is running.
    pub(crate) fn launched(&mut self, container: usize, now: Now) {
        let container = &mut self.containers[container];
        container.phase = Phase::Running;
        container.started_at = now.wall;
        container.restarts = false;
        container.exit_code = None;
        container.reason.clear();
        container.status = StatusChecks::default();
        container.health = container.check().map(|_| Health::new(now.monotonic));
        if !container.mapped_ports().is_empty() {
            container.ports = PortCheck::start(now.monotonic);
        }
        self.settle(now);
    }

    /// Records a launch failure. `reason` is an ECS-style stop reason.
    pub(crate) fn launch_failed(&mut self, container: usize, reason: String, now: Now) {
        self.fail(container, reason);
        self.settle(now);
    }

    /// Records that a container's process has exited.
    pub(crate) fn exited(&mut self, container: usize, exit: Exit, now: Now) {
        self.note_exit(container, exit, now);
        let ending = self.is_ending();
        let container = &mut self.containers[container];
        container.phase = Phase::Stopped;
        if let Exit::Code { code, .. } = exit
            && !ending
            && container.should_restart(code, now)
        {
            container.phase = Phase::Pending;
            container.restarts = true;
            container.health = None;
        }
        match exit {
            Exit::Code {
                code,
                out_of_memory,
            } => {
                container.exit_code = Some(code);
                // If the agent killed the container, the OOM flag may refer to an earlier kill of another process in
                // it.
                if let Some(cause) = out_of_memory
                    && container.stop != Stop::Killed
                {
                    cause.reason().clone_into(&mut container.reason);
                }
            }
            Exit::Vanished => VANISHED.clone_into(&mut container.reason),
        }
        self.settle(now);
    }

    /// Records that a container was sent its stop signal.
    pub(crate) fn signalled(&mut self, container: usize, now: Now) {
        let stop = &mut self.containers[container].stop;
        if *stop != Stop::Killed {
            *stop = Stop::Signalled(now.monotonic);
        }
    }

    /// Records the first time that the runtime failed to send a container its stop signal.
    pub(crate) fn stop_refused(&mut self, container: usize, now: Now) {
        let stop = &mut self.containers[container].stop;
        if *stop == Stop::NotBegun {
            *stop = Stop::Refused(now.monotonic);
        }
    }

    pub(crate) fn killed(&mut self, container: usize) {
        self.containers[container].stop = Stop::Killed;
    }

    /// Records a health probe result and returns whether the task record changed.
    pub(crate) fn probed(&mut self, container: usize, result: &ProbeResult, now: Now) -> bool {
        let container = &mut self.containers[container];
        let check = container.check();
        match (check, container.health.as_mut()) {
            (Some(check), Some(health)) => health.observe(&check, result, now.monotonic),
            (None, _) | (_, None) => false,
        }
    }

    /// Records that a stopped container's resources were released. Only its record and log remain.
    pub(crate) fn released(&mut self, container: usize) {
        self.containers[container].phase = Phase::Released;
    }

    /// Records that the task was removed from the runtime.
    pub(crate) fn removed(&mut self) {
        self.removed = true;
    }

    /// Reconciles a stored record with the runtime's current state. `found` looks up a container by index.
    ///
    /// Any container that has started is treated as running. Waiting on it reveals whether it has exited.
    pub(crate) fn adopt(&mut self, found: impl Fn(usize) -> Option<ContainerProgress>, now: Now) {
        // An older agent has not recorded the ports that the task's successor must open.
        if self.definition.group.starts_with("service:") && !self.is_ending() {
            self.readiness.get_or_insert_default();
        }

        for index in 0..self.containers.len() {
            let begun = matches!(found(index), Some(ContainerProgress::Begun));
            let container = &mut self.containers[index];
            match container.phase {
                // A restarting container still has its old, exited process.
                Phase::Pending | Phase::Launching if begun && !container.restarts => {
                    self.launched(index, now);
                }
                Phase::Launching => container.phase = Phase::Pending,
                Phase::Running => {
                    let age = now.since(container.started_at);
                    if let Some(health) = container.health.as_mut() {
                        health.resume(now.monotonic, age);
                    }
                }
                Phase::Pending | Phase::Stopped | Phase::Released => {}
            }
        }
        self.settle(now);
    }

    pub(super) fn fail(&mut self, index: usize, reason: String) {
        let container = &mut self.containers[index];
        container.phase = Phase::Stopped;
        container.reason.clone_from(&reason);
        if container.essential() && !self.is_ending() {
            self.cause = Some(StopCause::failed_to_start(reason));
        }
    }

    /// Applies all transitions that follow from the current state.
    pub(super) fn settle(&mut self, now: Now) {
        while !self.is_ending()
            && let Some((container, reason)) = self.unsatisfiable_dependency()
        {
            self.fail(container, reason);
        }
        let essential_gone = self
            .containers
            .iter()
            .any(|c| c.essential() && c.phase >= Phase::Stopped);
        if (essential_gone || self.has_stopped()) && !self.is_ending() {
            let has_vanished = self
                .containers
                .iter()
                .any(|container| container.essential() && container.reason == VANISHED);
            self.cause = Some(StopCause {
                code: StopCode::EssentialContainerExited,
                reason: if has_vanished {
                    HOST_RESTARTED
                } else {
                    ESSENTIAL_EXITED
                }
                .to_owned(),
            });
        }
        if essential_gone && self.times.started_at != 0 && self.times.execution_stopped_at == 0 {
            self.times.execution_stopped_at = now.wall;
        }
        if self.is_ending() {
            let pending = |c: &&mut Container| c.phase == Phase::Pending;
            for container in self.containers.iter_mut().filter(pending) {
                // Not `Released`, because an interrupted launch may have left resources behind.
                container.phase = Phase::Stopped;
            }
        }
        let launched = self.containers.iter().all(|c| c.phase >= Phase::Running);
        let ran = self.containers.iter().any(|c| c.started_at != 0);
        if launched && ran && self.times.started_at == 0 && !self.failed_to_start() {
            self.times.started_at = now.wall;
        }
        if self.has_stopped() && self.times.stopped_at == 0 {
            self.times.stopped_at = now.wall;
        }
    }

    fn failed_to_start(&self) -> bool {
        self.containers
            .iter()
            .any(|c| c.essential() && c.started_at == 0)
    }
}

fn has_been_past_pending(desired: &DesiredTask) -> bool {
    !matches!(
        desired.known_status.as_str(),
        "" | "PROVISIONING" | "PENDING"
    )
}

impl Container {
    /// Returns the health check of the definition, if it has one.
    #[must_use]
    pub fn check(&self) -> Option<Check> {
        let extensions = self.definition.roadstead.as_ref();
        let image_check = self
            .image
            .as_ref()
            .and_then(|image| image.health_check.as_ref());
        let own = self.definition.health_check.as_ref().and_then(Check::of);
        let check = own.or_else(|| {
            Some(Check::from_image(
                image_check,
                extensions?.image_health_check.as_ref()?,
            ))
        })?;
        // Docker's default is 5 s.
        let start_interval = extensions.map(|extensions| {
            Duration::from_secs(extensions.health_start_interval.unwrap_or(5).max(1).into())
        });
        Some(Check {
            start_interval,
            ..check
        })
    }
}

impl StopCause {
    fn failed_to_start(reason: String) -> Self {
        Self {
            code: StopCode::TaskFailedToStart,
            reason,
        }
    }
}

impl DesiredTaskState {
    #[must_use]
    pub(crate) fn from_proto(desired: &DesiredTask) -> Self {
        match desired.desired_status.as_str() {
            "STOPPED" => Self::Stopped,
            _ => Self::Running,
        }
    }
}

#[cfg(test)]
mod tests;
