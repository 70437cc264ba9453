//! Applies the outcomes of actions to tasks.

use roadstead_client::{Backoff, with_causes};
use tokio::time::Instant;
use tracing::{info, warn};

use super::effect::Outcome;
use super::{Engine, FIRST_PAUSE, MAX_PAUSE, now};
use crate::engine::plan::Action;
use crate::engine::reason;
use crate::file::FileError;
use crate::runtime::{Runtime, RuntimeError};
use crate::task::health::ProbeResult;
use crate::task::{Exit, Image, Phase, TaskId};

impl<R: Runtime> Engine<R> {
    pub(super) fn take_in(&mut self, action: Action, outcome: Outcome) {
        self.busy.remove(&action);
        let id = action.task().clone();
        let container = container_of(&action);
        let mut changed = true;
        let failure = match outcome {
            Outcome::Exited(exit) => {
                self.exited(&id, container, exit);
                None
            }
            Outcome::Pulled(images) => {
                let failure = self.pulled(&id, images);
                // The launch saves the images with the record. If the agent restarts before that, it pulls again.
                let mut containers = self
                    .tasks
                    .get(&id)
                    .into_iter()
                    .flat_map(|task| &task.containers);
                changed = containers.any(|container| container.phase != Phase::Pending);
                failure
            }
            Outcome::Launched(result) => self.launched(&id, container, result),
            Outcome::Probed(result) => {
                let probed = self.probed(&action, container, result);
                // Most probes change nothing. Persisting each one would keep the disk busy.
                changed = matches!(probed, Ok(true));
                probed.err()
            }
            Outcome::CheckedPorts(warning) => {
                if let Some(task) = self.tasks.get_mut(&id) {
                    task.containers[container]
                        .ports
                        .observe(warning, now().monotonic);
                }
                changed = false;
                None
            }
            Outcome::ListedPorts(result) => {
                let task = self.tasks.get_mut(&id);
                let observed =
                    result.map(|open| task.is_some_and(|task| task.observe_ports(open, now())));
                changed = matches!(observed, Ok(true));
                observed.err()
            }
            Outcome::Drained(busy_connections) => {
                self.tasks
                    .entry(id.clone())
                    .and_modify(|task| task.drained(busy_connections));
                None
            }
            Outcome::RanPreStop(time, failure) => {
                self.tasks
                    .entry(id.clone())
                    .and_modify(|task| task.ran_pre_stop(container, time, failure));
                None
            }
            Outcome::Signalled(result) => self.signalled(&action, container, result),
            Outcome::Released(result) => result.err().or_else(|| {
                if let Some(task) = self.tasks.get_mut(&id) {
                    task.released(container);
                }
                None
            }),
            Outcome::Removed(result) => result.err().or_else(|| {
                if let Some(task) = self.tasks.get_mut(&id) {
                    task.removed();
                    info!(task = %id, "task removed; its log is kept for a while");
                }
                None
            }),
            Outcome::Forgotten(result) => {
                self.forgotten(&id, result);
                None
            }
        };
        if changed {
            self.dirty.insert(id);
        }
        match failure {
            None => {
                self.paused.remove(&action);
            }
            Some(error) => {
                warn!(task = %action.task(), error = with_causes(&error), "trying again");
                self.pause(action);
            }
        }
    }

    /// Schedules a retry of the action with backoff.
    pub(super) fn pause(&mut self, action: Action) {
        let fresh = || (Instant::now(), Backoff::new(FIRST_PAUSE, MAX_PAUSE));
        let (until, backoff) = self.paused.entry(action).or_insert_with(fresh);
        *until = Instant::now() + backoff.pause();
    }

    fn exited(&mut self, id: &TaskId, container: usize, exit: Exit) {
        // The exit may be reported before the outcome of the kill.
        let kill = Action::Kill {
            task: id.clone(),
            container,
        };
        let being_killed = self.busy.contains(&kill);
        if let Some(task) = self.tasks.get_mut(id) {
            if being_killed {
                task.killed(container);
            }
            task.exited(container, exit, now());
            info!(task = %id, container = task.containers[container].name(), ?exit, "container stopped");
        }
    }

    fn pulled(
        &mut self,
        id: &TaskId,
        images: Vec<Result<Image, RuntimeError>>,
    ) -> Option<RuntimeError> {
        let mut reasons = Vec::with_capacity(images.len());
        for image in images {
            match image {
                Err(error @ RuntimeError::Unavailable(_)) => return Some(error),
                Err(error) => {
                    warn!(task = %id, error = with_causes(&error), "an image is unavailable");
                    reasons.push(Err(reason::of(&error)));
                }
                Ok(image) => reasons.push(Ok(image)),
            }
        }
        if let Some(task) = self.tasks.get_mut(id) {
            task.pulled(reasons, now());
        }
        None
    }

    fn launched(
        &mut self,
        id: &TaskId,
        container: usize,
        result: Result<(), RuntimeError>,
    ) -> Option<RuntimeError> {
        let task = self.tasks.get_mut(id)?;
        match result {
            Ok(()) => {
                task.launched(container, now());
                info!(task = %id, container = task.containers[container].name(), "container started");
                None
            }
            Err(error @ RuntimeError::Unavailable(_)) => {
                task.launch_interrupted(container, now());
                Some(error)
            }
            Err(error) => {
                warn!(task = %id, error = with_causes(&error), "a container failed to start");
                task.launch_failed(container, reason::of(&error), now());
                None
            }
        }
    }

    fn signalled(
        &mut self,
        action: &Action,
        container: usize,
        result: Result<(), RuntimeError>,
    ) -> Option<RuntimeError> {
        let task = self.tasks.get_mut(action.task())?;
        match (&result, action) {
            (Ok(()), Action::Kill { .. }) => task.killed(container),
            (Ok(()), _) => task.signalled(container, now()),
            // The signal was not sent, so the stop timeout starts only when the runtime is back.
            (Err(RuntimeError::Unavailable(_)), _) => {}
            (Err(_), _) => task.stop_refused(container, now()),
        }
        result.err()
    }

    /// Applies a probe result and returns whether the container's state changed.
    fn probed(
        &mut self,
        action: &Action,
        container: usize,
        result: Result<ProbeResult, RuntimeError>,
    ) -> Result<bool, RuntimeError> {
        let id = action.task();
        let probed = match result {
            Ok(probed) => probed,
            // A runtime outage does not count as a failed probe.
            Err(error @ RuntimeError::Unavailable(_)) => return Err(error),
            Err(error) => {
                warn!(task = %id, error = with_causes(&error), "a health check could not run");
                ProbeResult::Failed(reason::of(&error))
            }
        };
        let task = self.tasks.get_mut(id);
        Ok(task.is_some_and(|task| {
            if let Action::Probe {
                status: Some(kind), ..
            } = action
            {
                task.containers[container]
                    .status
                    .observe(*kind, &probed, now())
            } else {
                task.probed(container, &probed, now())
            }
        }))
    }

    fn forgotten(&mut self, id: &TaskId, result: Result<(), FileError>) {
        if let Err(error) = result {
            // The next agent process retries the removal.
            warn!(task = %id, error = with_causes(&error), "task cleanup is incomplete");
        }
        self.tasks.remove(id);
        self.paused.retain(|action, _| action.task() != id);
    }
}

fn container_of(action: &Action) -> usize {
    match action {
        Action::Watch { container, .. }
        | Action::PreStop { container, .. }
        | Action::Signal { container, .. }
        | Action::Kill { container, .. }
        | Action::Launch { container, .. }
        | Action::GiveUp { container, .. }
        | Action::CheckPorts { container, .. }
        | Action::Probe { container, .. }
        | Action::Release { container, .. } => *container,
        Action::Pull { .. }
        | Action::Drain { .. }
        | Action::ListPorts { .. }
        | Action::Remove { .. }
        | Action::Forget { .. } => 0,
    }
}
