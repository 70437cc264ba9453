//! Bugs in the simulated parts, planted on purpose: each invariant must find the one that breaks it.

use std::sync::Arc;

use roadstead_core::state::task::{DesiredStatus, LastStatus, StopCode};
use roadstead_core::{ClusterState, Command};

use crate::user::STOPPED_BY_USER;

/// The bug to plant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Plant {
    Nothing,
    /// Load balancers report a target as drained as soon as it starts draining.
    DrainedTooEarly,
    /// An agent says that a task has stopped as soon as it is asked to stop it.
    StoppedTooEarly,
    /// An agent that is restarted has forgotten which tasks it has started.
    AgentForgets,
    /// An agent ignores requests to stop a task.
    AgentNeverStops,
    /// Daemon tasks that start together are all placed on one host, bypassing validation.
    DaemonsShareAHost,
    /// The service loop stops one more task than the floor allows, bypassing validation.
    StopsTooMany,
    /// A canary takes its steps without waiting for its tasks.
    ShiftsTooEarly,
    /// An update of a service is acknowledged, and does nothing.
    WriteIsLost,
    /// A follower leaves out an entry of the log.
    FollowerSkipsEntry,
    /// A follower purges its log before the snapshot that replaces it is on disk.
    PurgesBeforeSnapshotIsStored,
    /// A stopped task returns to RUNNING in the cluster state.
    StatusMovesBackwards,
    /// An agent does not pause a task whose lease has expired.
    IgnoresLease,
    /// A move omits the writes that followed its first copy.
    MoveSkipsLastWrites,
    /// An agent deletes the files of a fenced task.
    DeletesFencedCopy,
    /// The delay of a failover is measured on the wall clock.
    FailsOverByWallClock,
    /// A restored control plane does not compare its state with the hosts' copies.
    RestoreTrustsBackup,
    /// A project does not record the writers of its volume.
    ForgetsWriters,
}

impl Plant {
    /// Returns the command to commit in place of `command`.
    pub(crate) fn command(self, state: &ClusterState, command: Command) -> Command {
        match (self, command) {
            (Self::DaemonsShareAHost, Command::StartTasks { mut tasks, at }) => {
                let host = tasks[0].container_instance.clone();
                for task in tasks
                    .iter_mut()
                    .filter(|task| task.settings.distinct_instance)
                {
                    task.container_instance = host.clone();
                    task.settings.distinct_instance = false;
                }
                Command::StartTasks { tasks, at }
            }
            (
                Self::StopsTooMany,
                Command::StopTasks {
                    tasks,
                    code: StopCode::ServiceSchedulerInitiated,
                    reason,
                    at,
                },
            ) => {
                let mut tasks = tasks;
                let service = tasks
                    .first()
                    .and_then(|id| state.tasks.get(id)?.service_id());
                let more = service
                    .iter()
                    .flat_map(|service| state.live_tasks_of(service));
                let more = more.filter(|task| task.desired_status == DesiredStatus::Running);
                tasks.extend(more.map(|task| task.id.clone()));
                assert_ne!(reason, STOPPED_BY_USER);
                Command::StopTasks {
                    tasks,
                    code: StopCode::UserInitiated,
                    reason,
                    at,
                }
            }
            (Self::WriteIsLost, Command::UpdateService { id, .. }) => {
                let cluster = id.cluster;
                Command::CreateCluster { cluster }
            }
            (_, command) => command,
        }
    }
}

/// Forces every canary to its next step.
pub(crate) fn hurry(state: &mut ClusterState) {
    for (id, mut service) in (*state.services).clone() {
        if service.primary().progress.keeps_old_tasks() {
            Arc::make_mut(&mut service).deployments[0].progress.step += 1;
            state.services.insert(id, service);
        }
    }
}

/// Sets one stopped task back to RUNNING.
pub(crate) fn move_back(state: &mut ClusterState) {
    let mut stopped = state.tasks.values().filter(|task| task.stopped());
    if let Some(task) = stopped.next().cloned() {
        let mut task = task.as_ref().clone();
        task.last_status = LastStatus::Running;
        state.tasks.insert(task.id.clone(), Arc::new(task));
    }
}
