//! The reconciliation loop, which drives tasks to their desired state.
//!
//! The engine owns all task state. Each pass gets actions from `plan`, starts those not already in progress, persists
//! changes and publishes the report. Each action produces an outcome, which is applied before the next pass. Recovery
//! after a restart uses the same code path.
//!
//! A restarted agent adopts containers whose task has a record (`engine/restore.rs`). Containers without one are left
//! over from an interrupted removal and are removed (`plan/strays.rs`).

pub(crate) mod allocation;
pub(crate) mod disk;
mod effect;
mod names;
mod outcome;
pub(crate) mod plan;
pub(crate) mod pressure;
pub(crate) mod reason;
pub(crate) mod report;
mod restore;
pub(crate) mod role;
mod serving;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use roadstead_client::proto::agent::{DesiredTask, TaskReport};
use roadstead_client::{Backoff, with_causes};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::{Instrument as _, Span, info, info_span, warn};

use self::allocation::Pool;
use self::disk::Eviction;
use self::plan::{Action, plan};
use crate::file::FileError;
use crate::host::shutdown::ShutdownSignals;
use crate::records::{LoadedRecords, Records, Unreadable};
use crate::runtime::{Runtime, RuntimeError};
use crate::task::{ContainerId, Desired, DesiredTaskState, Now, Task, TaskId};
use crate::volumes::Volumes;
use effect::{Limits, Outcome};

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(10);

/// An error restoring the state of the previous agent process.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error("cannot read the tasks' records")]
    Records(#[from] FileError),
    #[error("cannot find the containers of the previous agent")]
    Restore(#[source] RuntimeError),
}

/// This container instance's tasks and their actions in progress.
#[derive(Debug)]
pub(crate) struct Engine<R> {
    runtime: Arc<R>,
    records: Records,
    pool: Pool,
    volumes: Volumes,
    settings: plan::Settings,
    limits: Limits,
    pub(crate) roles: Option<role::RolePrefetch>,
    tasks: BTreeMap<TaskId, Task>,
    /// Running tasks with unreadable records. They are not reported, so the control plane retains their last known
    /// state.
    left_alone: BTreeMap<TaskId, Unreadable>,
    /// Tasks that are not in the desired set. They stop, unless they use a disputed copy of a volume.
    unknown: BTreeSet<TaskId>,
    evictions: waits::Evictions,
    /// Tasks with changes that have not been persisted.
    dirty: BTreeSet<TaskId>,
    /// Whether the host is shutting down, in which case all tasks stop.
    leaving: bool,
    /// Whether the control plane has sent its tasks since this agent started.
    is_synchronised: bool,
    busy: BTreeSet<Action>,
    /// The spans of the tasks that this process has launched.
    spans: BTreeMap<TaskId, Span>,
    /// Failed actions, with the time of their next retry.
    paused: BTreeMap<Action, (Instant, Backoff)>,
    effects: JoinSet<(Action, Outcome)>,
    published_names: names::PublishedNames,
}

impl<R: Runtime> Engine<R> {
    /// Creates an engine from the persisted task records. Retries while the runtime is unreachable; drop the future to
    /// cancel.
    ///
    /// # Errors
    /// Fails if the records or the runtime's state cannot be read.
    pub(crate) async fn restore(
        runtime: Arc<R>,
        records: Records,
        pool: Pool,
        volumes: Volumes,
        settings: plan::Settings,
    ) -> Result<Self, EngineError> {
        let kept = records.load()?;
        let found = restore::restore(&*runtime, &kept).await?;
        let LoadedRecords {
            mut tasks,
            unreadable,
        } = kept;
        for task in tasks.values_mut() {
            let id = task.definition.id.clone();
            let of = |index| found.get(&ContainerId::new(&id, index)).copied();
            task.adopt(of, now());
            if !task.is_record_only() {
                info!(task = %id, status = report::last_status(task), "adopted");
            }
        }
        // Tasks that remain only as a record have not changed.
        let dirty = tasks.iter().filter(|(_, task)| !task.is_record_only());
        Ok(Self {
            runtime,
            records,
            pool,
            volumes,
            settings,
            limits: Limits::default(),
            roles: None,
            dirty: dirty.map(|(id, _)| id.clone()).collect(),
            tasks,
            left_alone: restore::left_alone(unreadable, &found),
            unknown: BTreeSet::new(),
            evictions: waits::Evictions::default(),
            leaving: false,
            is_synchronised: false,
            busy: BTreeSet::new(),
            spans: BTreeMap::new(),
            paused: BTreeMap::new(),
            effects: JoinSet::new(),
            published_names: names::PublishedNames::default(),
        })
    }

    /// Runs until stopped. Containers keep running, unless the host is shutting down, in which case they are stopped
    /// first.
    pub(crate) async fn run(
        mut self,
        mut desired: watch::Receiver<Desired>,
        mut evictions: mpsc::Receiver<Eviction>,
        report: &watch::Sender<TaskReport>,
        ending: &ShutdownSignals,
    ) {
        loop {
            let wake = self.pass();
            self.volumes.set_users(self.tasks.values());
            let tasks = report::of(&self.tasks);
            report.send_if_modified(|last| {
                let changed = *last != tasks;
                *last = tasks;
                changed
            });
            if self.leaving && self.tasks.values().all(Task::has_stopped) {
                return;
            }
            tokio::select! {
                () = ending.now.cancelled() => return,
                () = ending.leaving.cancelled(), if !self.leaving => {
                    self.leaving = true;
                    self.end_tasks();
                }
                () = sleep_until(wake) => {}
                Some(eviction) = evictions.recv() => self.evict(eviction),
                Some(joined) = self.effects.join_next() => match joined {
                    Ok((action, outcome)) => self.span(&action).in_scope(|| self.take_in(action, outcome)),
                    Err(error) => std::panic::resume_unwind(error.into_panic()),
                },
                changed = desired.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let set = desired.borrow_and_update().clone();
                    self.accept(set.as_deref().map_or(&[], Vec::as_slice));
                    if self.leaving {
                        self.end_tasks();
                    }
                }
            }
        }
    }

    /// Starts the planned actions and returns the time of the next pass.
    fn pass(&mut self) -> Option<Instant> {
        self.keep();
        self.update_hosts_files();
        let now = now();
        let plan = plan(&self.tasks, self.settings, now);
        let pass = now;
        let now = Instant::from_std(now.monotonic);
        let mut wake = plan.wake.map(Instant::from_std);
        for action in plan.actions {
            if self.busy.contains(&action) {
                continue;
            }
            let paused = self.paused.get(&action).map(|(until, _)| *until);
            let again = match paused.filter(|until| *until > now) {
                None if self.begin(action, pass) => continue,
                // An action that could not start has changed the task, so plan again.
                None => now,
                Some(until) => until,
            };
            wake = Some(wake.map_or(again, |wake| wake.min(again)));
        }
        // Persist the actions that just started, before their outcomes arrive.
        self.keep();
        wake
    }

    fn begin(&mut self, action: Action, pass: Now) -> bool {
        let Some(effect) = self.effect(&action, pass) else {
            return false;
        };
        self.busy.insert(action.clone());
        let effect = effect.instrument(self.span(&action));
        self.effects.spawn(async move { (action, effect.await) });
        true
    }

    fn span(&self, action: &Action) -> Span {
        self.spans
            .get(action.task())
            .cloned()
            .unwrap_or_else(Span::none)
    }

    /// Applies a complete desired set.
    fn accept(&mut self, desired: &[DesiredTask]) {
        let now = now();
        self.is_synchronised = true;
        self.spans.retain(|id, _| self.tasks.contains_key(id));
        let mut gone: BTreeSet<TaskId> = self.tasks.keys().cloned().collect();
        for desired in desired {
            let id = TaskId::parse(&desired.task_id);
            if let Some(record) = id.as_ref().and_then(|id| self.left_alone.get(id)) {
                if DesiredTaskState::from_proto(desired) != DesiredTaskState::Running {
                    let (task, path) = (&desired.task_id, record.path.display());
                    warn!(task, %path, "cannot stop a task whose record cannot be read");
                }
                continue;
            }
            let known = id.and_then(|id| self.tasks.get_mut(&id));
            if let Some(task) = known {
                gone.remove(&task.definition.id);
                let failed = task.lacks_secrets(&desired.secrets_error, now);
                task.want_drain(desired.drain.as_ref(), now);
                if task.want(DesiredTaskState::from_proto(desired), now) || failed {
                    self.dirty.insert(task.definition.id.clone());
                }
                continue;
            }
            match Task::admit(desired, now) {
                Ok(task) => {
                    let request_id = Some(&desired.request_id).filter(|id| !id.is_empty());
                    let span = info_span!("task", request_id = request_id.map(display), id = %task.definition.id);
                    self.spans.insert(task.definition.id.clone(), span);
                    self.dirty.insert(task.definition.id.clone());
                    self.tasks.insert(task.definition.id.clone(), task);
                }
                Err(error) => warn!(error = with_causes(&error), "a task is refused"),
            }
        }
        for id in &gone {
            self.tasks
                .entry(id.clone())
                .and_modify(|task| task.want_drain(None, now));
            if let Some(task) = self.tasks.get_mut(id)
                && (task.has_stopped() || !self.volumes.has_disputed_copy(task))
                && task.want(DesiredTaskState::Gone, now)
            {
                self.dirty.insert(id.clone());
            }
        }
        self.unknown = gone;
    }

    fn evict(
        &mut self,
        Eviction {
            task,
            reason,
            delays_successor,
        }: Eviction,
    ) {
        if self
            .tasks
            .get_mut(&task)
            .is_some_and(|task| task.evict(&reason, now()))
        {
            warn!(%task, reason, "evicting a task");
            if delays_successor {
                self.evictions
                    .record(&self.tasks[&task].definition, now().monotonic);
            }
            self.dirty.insert(task);
        }
    }

    /// Stops every task for a host shutdown.
    fn end_tasks(&mut self) {
        let now = now();
        for (id, task) in &mut self.tasks {
            if task.end_with_host(now) {
                self.dirty.insert(id.clone());
            }
        }
    }

    /// Persists changed tasks. Failed writes are retried on the next pass.
    fn keep(&mut self) {
        let (records, tasks) = (&self.records, &self.tasks);
        self.dirty.retain(|id| {
            let Some(task) = tasks.get(id) else {
                return false;
            };
            let kept = records.keep(task);
            if let Err(error) = &kept {
                warn!(task = %id, error = with_causes(error), "cannot save the task record");
            }
            kept.is_err()
        });
    }
}

async fn sleep_until(wake: Option<Instant>) {
    match wake {
        Some(wake) => tokio::time::sleep_until(wake).await,
        None => std::future::pending().await,
    }
}

/// Reads the wall clock and the monotonic clock.
fn now() -> Now {
    let wall = roadstead_client::faults::system_time().duration_since(UNIX_EPOCH);
    let wall = wall.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(0));
    Now {
        wall,
        monotonic: Instant::now().into_std(),
    }
}

#[cfg(test)]
mod tests;
