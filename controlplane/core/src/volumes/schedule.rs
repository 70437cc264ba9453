//! Starts the jobs that need no user, and advances all running jobs.

use std::collections::BTreeSet;
use std::time::Duration;

use super::group::Group;
use super::placement;
use super::plan::Planner;
use crate::id::VolumeId;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::task::Task;
use crate::state::volume::policy::Failure;
use crate::state::volume::{
    Cause, Job, JobKind, Outcome, Part, Phase, Repository, Volume, VolumeChange,
};
use crate::{ClusterState, Command, Rejection, Timestamp};

/// Lets a database initialise or recover before its first snapshot.
const FIRST_SNAPSHOT_DELAY: Duration = Duration::from_mins(1);
/// A job fails when one of its hosts has been disconnected for this long.
const HOST_TIMEOUT: Duration = Duration::from_secs(10);
/// A volume counts as unprotected when the host of its snapshots has been disconnected for this long.
const STORE_TIMEOUT: Duration = Duration::from_mins(5);
const MAX_CLOCK_SKEW: Duration = Duration::from_mins(5);

/// Returns how often a volume is snapshotted.
#[must_use]
pub fn interval(state: &ClusterState, id: &VolumeId) -> Option<Duration> {
    state.volumes.get(id)?.protection.policy().every
}

impl ClusterState {
    /// Returns whether there is neither a bucket nor another host for a volume's snapshots.
    pub(crate) fn has_only_local_store(&self, id: &VolumeId) -> bool {
        self.storage.bucket.is_none() && placement::peers(self, id).next().is_none()
    }
}

/// While another host is merely unavailable, the default schedule waits for it. It never fills the volume's own disk.
fn has_store(state: &ClusterState, id: &VolumeId, volume: &Volume) -> bool {
    let has_room = state
        .container_instances
        .get(&volume.container_instance)
        .is_some_and(|host| !host.disk_pressure);

    volume.protection.has_explicit_schedule()
        || placement::off_host_store(state, id).is_some()
        || has_room && state.has_only_local_store(id)
}

/// Leader-local inputs that are not in the replicated state.
pub struct Conditions<'a> {
    pub now: Timestamp,
    /// Returns how long a host has been disconnected, by a monotonic clock. A step of `now` must not start a failover before the lease ends.
    pub outage: &'a dyn Fn(&ContainerInstance) -> Duration,
}

impl std::fmt::Debug for Conditions<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Conditions")
            .field("now", &self.now)
            .finish_non_exhaustive()
    }
}

impl Conditions<'_> {
    fn has_waited_for(&self, state: &ClusterState, job: &Job) -> bool {
        let JobKind::Failover { from } = &job.kind else {
            return true;
        };
        let outage = state
            .container_instances
            .get(from)
            .map(|host| (self.outage)(host));
        let delay = |part: &Part| {
            state.volumes[&part.volume]
                .protection
                .policy()
                .failover_after
        };
        job.parts.iter().all(|part| outage >= delay(part))
    }
}

/// Returns the commands that start due jobs. A host runs one snapshot or prune at a time.
pub fn start_due_jobs(
    state: &ClusterState,
    conditions: &Conditions<'_>,
    new_id: &mut dyn FnMut() -> u64,
) -> Vec<Command> {
    let now = conditions.now;
    let mut planner = || Planner::automatic(state, now, new_id());
    let is_waiting = |failure: &Option<Failure>| {
        failure
            .as_ref()
            .is_some_and(|failure| now.distance(failure.at) < failure.backoff())
    };
    let mut queue = Queue {
        state,
        jobs: Vec::new(),
    };
    for (id, volume) in &state.volumes {
        if needs_evacuation(state, volume)
            && !is_waiting(&volume.protection.move_failure)
            && state.job_of(id).is_none()
        {
            let planned = evacuation(&planner(), id).and_then(Result::ok);
            queue.offer(planned.filter(|job| conditions.has_waited_for(state, job)));
        }
    }
    for repository in state.storage.repositories.values() {
        if (repository.needs_prune || is_outdated(state, repository))
            && !repository.is_recoverable
            && !is_waiting(&repository.prune_failure)
        {
            queue.offer(planner().prune(repository).ok());
        }
    }
    let due = BTreeSet::from_iter(state.volumes.keys().filter_map(|id| {
        let due = snapshot_due_at(state, id, now)?;
        // Only a clock that was ahead leaves such a time. The end of the snapshot corrects it.
        let is_too_late = due.since(now) > interval(state, id)? + MAX_CLOCK_SKEW;
        (due <= now || is_too_late).then_some((due, id))
    }));
    for (_, id) in due {
        let volume = &state.volumes[id];
        if state.is_connected(&volume.container_instance)
            && queue.all().all(|job| job.host != volume.container_instance)
            && has_store(state, id, volume)
        {
            queue.offer(planner().snapshot(id).ok());
        }
    }
    queue
        .jobs
        .into_iter()
        .map(|job| {
            VolumeChange::StartJob(
                Job {
                    has_format_13: true,
                    ..job
                }
                .into(),
            )
            .at(now)
        })
        .collect()
}

struct Queue<'a> {
    state: &'a ClusterState,
    jobs: Vec<Job>,
}

impl Queue<'_> {
    fn all(&self) -> impl Iterator<Item = &Job> {
        self.state.volume_jobs().chain(&self.jobs)
    }

    fn offer(&mut self, job: Option<Job>) {
        let Some(job) = job else { return };
        let competes = |other: &Job| match job.kind {
            // Jobs reserve no capacity, so only one at a time goes to each host.
            JobKind::Failover { .. } | JobKind::Move { .. }
                if other.destination() == job.destination() =>
            {
                true
            }
            JobKind::Failover { .. } => other.concerns(job.volume()),
            JobKind::Move { .. } => other.host == job.host && other.destination().is_some(),
            JobKind::Snapshot(_) | JobKind::Prune | JobKind::Restore | JobKind::Drill => {
                other.host == job.host
            }
        };
        if self.state.job_blocking(&job).is_none()
            && self.state.job_obstacle(&job).is_none()
            && !self.all().any(competes)
        {
            self.jobs.push(job);
        }
    }
}

fn snapshot_due_at(state: &ClusterState, id: &VolumeId, now: Timestamp) -> Option<Timestamp> {
    let (volume, every) = (&state.volumes[id], interval(state, id)?);
    let protection = &volume.protection;
    if let Some(failure) = &protection.snapshot_failure {
        return Some(failure.at.after(failure.backoff().min(every)));
    }
    let changed_at = protection.changed_at.unwrap_or(volume.created_at);
    let is_leaving = |repository: &Repository| {
        let host = repository
            .store
            .host()
            .and_then(|host| state.container_instances.get(host));
        host.is_some_and(|host| {
            host.id == volume.container_instance
                || host.status == InstanceStatus::Draining
                || !host.agent_connected && now.distance(host.connection_changed_at) > STORE_TIMEOUT
        }) && placement::off_host_store(state, id).is_some_and(|store| store != repository.store)
    };
    let soon = FIRST_SNAPSHOT_DELAY.min(every);
    Some(
        match state
            .snapshots_of(id)
            .first()
            .filter(|(_, snapshot)| snapshot.taken_at >= changed_at)
        {
            Some((repository, snapshot)) => {
                snapshot
                    .taken_at
                    .after(if snapshot.is_damaged || is_leaving(repository) {
                        soon
                    } else {
                        every
                    })
            }
            None => protection
                .found_empty_at
                .map_or(changed_at.after(soon), |at| at.after(every.min(5 * soon))),
        },
    )
}

/// Returns whether the catalogue predates a restore of the control plane.
pub(crate) fn is_outdated(state: &ClusterState, repository: &Repository) -> bool {
    state
        .restore
        .as_ref()
        .is_some_and(|restore| repository.listed_at < restore.at)
}

fn needs_evacuation(state: &ClusterState, volume: &Volume) -> bool {
    state
        .container_instances
        .get(&volume.container_instance)
        .is_none_or(|host| !host.takes_daemons())
}

/// Plans the automatic move or failover of a volume, if its host calls for one.
pub(crate) fn evacuation(planner: &Planner<'_>, id: &VolumeId) -> Option<Result<Job, Rejection>> {
    let state = planner.state;
    let host = state
        .container_instances
        .get(&state.volumes.get(id)?.container_instance)?;
    if host.agent_connected {
        let is_movable = || {
            Group::around(state, id)
                .volumes
                .iter()
                .all(|id| state.volumes[id].protection.policy().moves_on_drain)
        };
        let must_wait = || {
            state.live_tasks_on(&host.id).any(|task| {
                state.doubtful_standby(task).is_some() && state.volumes_of(task).contains(id)
            })
        };
        return (!host.is_in_service() && is_movable() && !must_wait())
            .then(|| planner.relocate(id, None));
    }
    let is_due = |id: &VolumeId| {
        Some(
            planner.now.distance(host.connection_changed_at)
                >= state.volumes[id].protection.policy().failover_after?,
        )
    };
    is_due(id).filter(|is_due| *is_due)?;
    if let Some(obstacle) = failover_obstacle(state, id) {
        return Some(Err(Rejection::client(obstacle)));
    }
    Group::around(state, id)
        .volumes
        .iter()
        .all(|other| is_due(other) == Some(true))
        .then(|| planner.failover(id, None, None))
}

/// Explains why a volume's automatic failover cannot work, whatever the state of the hosts.
pub(crate) fn failover_obstacle(state: &ClusterState, id: &VolumeId) -> Option<String> {
    let has_lease = |id: &VolumeId| state.volumes[id].protection.policy().lease().is_some();
    let group = has_lease(id).then(|| Group::around(state, id))?;
    // The host pauses only the tasks that use a volume with a lease.
    match group.volumes.iter().find(|other| !has_lease(other)) {
        Some(other) => Some(format!(
            "Volume {} is used together with {}, but has no automatic failover.",
            other.name, id.name
        )),
        None => group
            .data_on_host(state)
            .map(|data| format!("{data}, which has no snapshots.")),
    }
}

/// Returns whether a task on a draining host keeps running until a move of its volumes stops it.
pub(crate) fn will_move(state: &ClusterState, task: &Task, now: Timestamp) -> bool {
    let planner = Planner::automatic(state, now, 0);
    let volumes = state.volumes_of(task);
    state
        .container_instances
        .get(&task.container_instance)
        .is_some_and(|host| state.is_stuck_on(&volumes, host))
        || volumes.first().is_some_and(|id| {
            state
                .job_of(id)
                .is_some_and(|job| matches!(job.kind, JobKind::Move { .. }))
                || evacuation(&planner, id).is_some_and(|planned| planned.is_ok())
        })
}

/// Returns the commands that advance or end running jobs.
#[must_use]
pub fn advance_jobs(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    state
        .volume_jobs()
        .filter_map(|job| Some(next_change(state, job, now)?.at(now)))
        .collect()
}

fn next_change(state: &ClusterState, job: &Job, now: Timestamp) -> Option<VolumeChange> {
    let fail = |message, cause| {
        Some(VolumeChange::EndJob(
            job.id,
            Outcome::Failed { message, cause },
        ))
    };
    if let Some(obstacle) = state.job_obstacle(job) {
        return fail(obstacle, Cause::Cancelled);
    }
    let host = |id| state.container_instances.get(id);
    if let Some(lost) = state.hosts_of_job(job).find(|id| {
        host(*id).is_none_or(|host| {
            !host.agent_connected && now.distance(host.connection_changed_at) >= HOST_TIMEOUT
        })
    }) {
        return fail(
            format!(
                "the agent of host {} has disconnected",
                state.host_name(lost)
            ),
            Cause::Other,
        );
    }
    let is_drain = job.is_automatic && matches!(job.kind, JobKind::Move { .. });
    match job.phase {
        Phase::Copying | Phase::Ready if is_drain && host(&job.host)?.is_in_service() => {
            fail("the host is active again".to_owned(), Cause::Cancelled)
        }
        Phase::Ready => match recheck(state, job, now) {
            Ok(()) => Some(VolumeChange::AdvanceJob(job.id, Phase::Stopping)),
            Err(rejection) => fail(rejection.message, Cause::Other),
        },
        Phase::Stopping => state
            .tasks_of_job(job)
            .is_empty()
            .then_some(VolumeChange::AdvanceJob(job.id, Phase::Finishing)),
        Phase::Copying | Phase::Finishing | Phase::Done | Phase::Failed(_) => None,
    }
}

/// Plans a job again before its tasks stop, because the copy may have taken hours.
fn recheck(state: &ClusterState, job: &Job, now: Timestamp) -> Result<(), Rejection> {
    let planner = Planner {
        state,
        now,
        id: job.id,
        is_automatic: job.is_automatic,
        is_forced: job.is_forced,
    };
    let JobKind::Move { to } = &job.kind else {
        return planner.check_no_standalone_task(job.volume());
    };
    match planner
        .relocate(job.volume(), Some(to))?
        .parts
        .iter()
        .find(|part| !job.concerns(&part.volume))
    {
        Some(added) => Err(Rejection::client(format!(
            "A deployment added volume {} during the move. Move the volume again.",
            added.volume.name
        ))),
        None => Ok(()),
    }
}
