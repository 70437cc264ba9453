//! Collects the changes made by accepted commands for the audit log. Raft reports every command here, so no handler or
//! loop can omit one.

use std::sync::Arc;

use parking_lot::Mutex;
use roadstead_core::change::{self, Change};
use roadstead_core::state::author::Automation;
use roadstead_core::state::service::{DeploymentChange, HookStatus};
use roadstead_core::state::volume::{self, VolumeChange};
use roadstead_core::{ClusterState, Command};
use tokio::sync::Notify;
use tracing::warn;

const MAX_WAITING: usize = 65_536;

/// The changes of one call.
pub(crate) type Changes = Arc<Mutex<Vec<Change>>>;

tokio::task_local! {
    static CHANGES: Changes;
}

/// Adds everything that `work` changes to `changes`.
pub(crate) fn recording<F: Future>(changes: Changes, work: F) -> impl Future<Output = F::Output> {
    CHANGES.scope(changes, work)
}

/// Something that the leader has done, or was not allowed to do, for the author of an automation.
#[derive(Debug)]
pub(crate) struct Run {
    /// `None` for an automatic move or failover of a volume, which follows from the volume's settings.
    pub(crate) automation: Option<Automation>,
    pub(crate) action: &'static str,
    pub(crate) changes: Vec<Change>,
    pub(crate) outcome: Outcome,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Outcome {
    Done,
    Failed,
    /// It was part of something that succeeded, and was left out if its author lacks a permission.
    DoneIfAllowed,
}

/// The runs that wait for the audit log.
#[derive(Debug, Default)]
pub(crate) struct Trail {
    waiting: Mutex<Vec<Run>>,
    pub(crate) has_runs: Notify,
}

impl Trail {
    /// `before` is the state in which the command was proposed.
    pub(crate) fn note(&self, before: &ClusterState, command: &Command) {
        if CHANGES
            .try_with(|changes| changes.lock().extend(change::of(command)))
            .is_ok()
        {
            return;
        }
        if let Command::ChangeVolumes {
            change: VolumeChange::StartJob(job),
            ..
        } = command
            && job.destination().is_some()
        {
            self.push(Run {
                automation: None,
                action: "roadstead:StartVolumeJob",
                changes: change::of(command),
                outcome: Outcome::Done,
            });
        }
        for (automation, action) in Automation::acting_in(before, command) {
            self.push(Run {
                automation: Some(automation),
                action,
                changes: change::of(command),
                outcome: match command {
                    Command::RunSchedule { run, .. } if run.tasks.is_err() => Outcome::Failed,
                    Command::ChangeDeployment {
                        change:
                            DeploymentChange::EndHook {
                                status: HookStatus::Failed | HookStatus::TimedOut,
                                ..
                            },
                        ..
                    } => Outcome::Failed,
                    Command::ChangeVolumes {
                        change: VolumeChange::EndJob(_, volume::Outcome::Failed { .. }),
                        ..
                    } => Outcome::Failed,
                    Command::ChangeVolumes { .. } => Outcome::DoneIfAllowed,
                    _ => Outcome::Done,
                },
            });
        }
    }

    pub(crate) fn push(&self, run: Run) {
        let mut waiting = self.waiting.lock();
        if waiting.len() < MAX_WAITING {
            waiting.push(run);
        } else {
            warn!(?run, "the audit log is behind and dropped an event");
        }
        self.has_runs.notify_one();
    }

    pub(crate) fn take(&self) -> Vec<Run> {
        std::mem::take(&mut *self.waiting.lock())
    }
}
