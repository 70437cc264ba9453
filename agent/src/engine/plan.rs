//! Plans the next actions for every task.
//!
//! A pure function of the tasks' desired and observed state and the clock. It returns all actions that are due, and the
//! engine skips those already in progress.

mod cleanup;
mod retention;
mod strays;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::task::health::status;
use crate::task::{Container, DesiredTaskState, Now, Phase, Stop, Task, TaskId};
pub(crate) use strays::strays;

/// SIGTERM, used if the container's image has not been resolved.
const DEFAULT_STOP_SIGNAL: i32 = 15;

/// An action on a task. Variants are ordered by priority.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Action {
    /// Wait for a container to exit.
    Watch { task: TaskId, container: usize },
    /// Wait until a stopping task has finished its requests.
    Drain { task: TaskId },
    /// Run a container's pre-stop commands.
    PreStop { task: TaskId, container: usize },
    /// Send a container its stop signal.
    Signal {
        task: TaskId,
        container: usize,
        signal: i32,
    },
    /// Kill a container that ignored its stop signal.
    Kill { task: TaskId, container: usize },
    /// Fetch the images of a task.
    Pull { task: TaskId },
    /// Create and start a container.
    Launch { task: TaskId, container: usize },
    /// Fail the containers that timed out waiting for this dependency.
    GiveUp { task: TaskId, container: usize },
    /// Run this status check, or else the health check.
    Probe {
        task: TaskId,
        container: usize,
        status: Option<status::Kind>,
    },
    /// Check which ports a container listens on.
    CheckPorts { task: TaskId, container: usize },
    /// Find out whether a task without a health check is ready.
    ListPorts { task: TaskId },
    /// Release a stopped container's resources, except its log.
    Release { task: TaskId, container: usize },
    /// Remove a task from the runtime, but retain its record and logs.
    Remove { task: TaskId },
    /// Delete a task's record and logs.
    Forget { task: TaskId },
}

impl Action {
    #[must_use]
    pub(crate) fn task(&self) -> &TaskId {
        match self {
            Self::Watch { task, .. }
            | Self::Drain { task }
            | Self::PreStop { task, .. }
            | Self::Signal { task, .. }
            | Self::Kill { task, .. }
            | Self::Pull { task }
            | Self::Launch { task, .. }
            | Self::GiveUp { task, .. }
            | Self::Probe { task, .. }
            | Self::CheckPorts { task, .. }
            | Self::ListPorts { task }
            | Self::Release { task, .. }
            | Self::Remove { task }
            | Self::Forget { task } => task,
        }
    }
}

/// The actions that are due now, and the time at which the next one becomes due.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    pub actions: Vec<Action>,
    pub wake: Option<Instant>,
}

impl Plan {
    /// Adds the action if it is due, or schedules a wake-up for it.
    fn at(&mut self, due: Instant, now: Instant, action: Action) {
        if due <= now {
            self.actions.push(action);
        } else {
            self.wake = Some(self.wake.map_or(due, |wake| wake.min(due)));
        }
    }
}

/// The configured timeouts and retention limits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// The default time between the stop signal and SIGKILL.
    pub stop_timeout: Duration,
    /// How long a stopped task's record and logs are retained.
    pub stopped_task_retention: Duration,
    /// The maximum total size of stopped tasks' logs.
    pub stopped_task_bytes: u64,
}

/// Plans the actions for all tasks.
#[must_use]
pub(crate) fn plan(tasks: &BTreeMap<TaskId, Task>, settings: Settings, now: Now) -> Plan {
    let mut plan = Plan::default();
    for task in tasks.values() {
        watch_and_release(task, &mut plan);
        check_status(task, now.monotonic, &mut plan);
        if task.has_stopped() {
            remove(task, &mut plan);
        } else if task.is_ending() {
            stop(task, settings.stop_timeout, now.monotonic, &mut plan);
        } else {
            if !awaits_gpu(task, tasks) {
                start(task, now, &mut plan);
            }
            probe(task, now.monotonic, &mut plan);
            if let Some(due) = task.next_readiness_check(now) {
                let task = task.definition.id.clone();
                plan.at(due, now.monotonic, Action::ListPorts { task });
            }
        }
    }
    retention::forget(
        tasks,
        settings.stopped_task_retention,
        settings.stopped_task_bytes,
        now,
        &mut plan,
    );
    cleanup::postpone(tasks, now, &mut plan);
    plan.actions.sort();
    plan
}

/// Returns whether another task still uses one of the task's GPUs. A control plane that was restored from a backup does not know
/// the newer tasks, and assigns their GPUs while they are stopping.
fn awaits_gpu(task: &Task, tasks: &BTreeMap<TaskId, Task>) -> bool {
    let is_active =
        |container: &Container| matches!(container.phase, Phase::Launching | Phase::Running);
    task.definition.gpus.keys().any(|gpu| {
        tasks.values().any(|other| {
            other.definition.id != task.definition.id
                && other.definition.gpus.contains_key(gpu)
                && other.containers.iter().any(is_active)
        })
    })
}

fn watch_and_release(task: &Task, plan: &mut Plan) {
    for (container, state) in task.containers.iter().enumerate() {
        let id = task.definition.id.clone();
        match state.phase {
            Phase::Running => plan.actions.push(Action::Watch {
                task: id,
                container,
            }),
            Phase::Stopped if !task.is_held(container) => plan.actions.push(Action::Release {
                task: id,
                container,
            }),
            Phase::Pending | Phase::Launching | Phase::Stopped | Phase::Released => {}
        }
    }
}

fn remove(task: &Task, plan: &mut Plan) {
    let released = |container: &Container| container.phase == Phase::Released;
    // Delete an evicted task's files immediately: a server on this disk may need the space before it can confirm the
    // stop.
    let is_over = task.wanted == DesiredTaskState::Gone || task.is_evicted();
    if is_over && !task.removed && task.containers.iter().all(released) {
        let task = task.definition.id.clone();
        plan.actions.push(Action::Remove { task });
    }
}

fn stop(task: &Task, stop_timeout: Duration, now: Instant, plan: &mut Plan) {
    if task.is_evicted() {
        let alive = task.containers.iter().enumerate().filter(|(_, container)| {
            container.phase == Phase::Running && container.stop != Stop::Killed
        });
        plan.actions
            .extend(alive.map(|(container, _)| Action::Kill {
                task: task.definition.id.clone(),
                container,
            }));
        return;
    }
    if task.stopping.drain.is_some() {
        let task = task.definition.id.clone();
        plan.actions.push(Action::Drain { task });
        return;
    }

    let stops = |c: &(usize, &Container)| c.1.phase == Phase::Running && !task.is_needed(c.0);
    for (container, state) in task.containers.iter().enumerate().filter(stops) {
        let awaits_pre_stop = task.next_pre_stop(container).is_some();
        let task = task.definition.id.clone();
        if awaits_pre_stop {
            plan.actions.push(Action::PreStop { task, container });
            continue;
        }

        let image = state.image.as_ref();
        let signal = Action::Signal {
            task: task.clone(),
            container,
            signal: image.map_or(DEFAULT_STOP_SIGNAL, |image| image.stop_signal),
        };
        let max_wait = state.stop_timeout(stop_timeout);
        let kill = Action::Kill { task, container };
        match state.stop {
            Stop::NotBegun => plan.actions.push(signal),
            Stop::Refused(at) => {
                // Kill the container after the timeout even if sending the signal keeps failing.
                if now < at + max_wait {
                    plan.actions.push(signal);
                }
                plan.at(at + max_wait, now, kill);
            }
            Stop::Signalled(at) => plan.at(at + max_wait, now, kill),
            Stop::Killed => {}
        }
    }
}

fn start(task: &Task, now: Now, plan: &mut Plan) {
    let id = task.definition.id.clone();
    if !task.has_images() {
        plan.actions.push(Action::Pull { task: id });
        return;
    }
    for container in 0..task.containers.len() {
        if let Some(due) = task.start_timeout(container, now) {
            let task = id.clone();
            plan.at(due, now.monotonic, Action::GiveUp { task, container });
        }
    }
    if let Some(container) = task.next_to_start() {
        plan.actions.push(Action::Launch {
            task: id,
            container,
        });
    }
}

/// These checks continue after the stop signal, because a primary serves until it has handed over.
fn check_status(task: &Task, now: Instant, plan: &mut Plan) {
    for (container, state) in task.containers.iter().enumerate() {
        for kind in [status::Kind::Primary, status::Kind::Warning] {
            if state.phase == Phase::Running && kind.probe(&state.definition).is_some() {
                let probe = Action::Probe {
                    task: task.definition.id.clone(),
                    container,
                    status: Some(kind),
                };
                plan.at(state.status.due(kind).unwrap_or(now), now, probe);
            }
        }
    }
}

fn probe(task: &Task, now: Instant, plan: &mut Plan) {
    let running = |c: &(usize, &Container)| c.1.phase == Phase::Running;
    for (container, state) in task.containers.iter().enumerate().filter(running) {
        if let Some(due) = state
            .health
            .as_ref()
            .and_then(crate::task::health::Health::due)
        {
            let probe = Action::Probe {
                task: task.definition.id.clone(),
                container,
                status: None,
            };
            plan.at(due, now, probe);
        }
        // In host network mode, the socket list includes other processes' sockets.
        if let Some(due) = state
            .ports
            .due
            .filter(|_| task.network_mode(container) != crate::task::NetworkMode::Host)
        {
            let task = task.definition.id.clone();
            plan.at(due, now, Action::CheckPorts { task, container });
        }
    }
}

#[cfg(test)]
mod tests;
