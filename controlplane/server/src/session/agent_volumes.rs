//! Converts volume jobs, leases and fences for agents, and their reports back to commands.

mod spec;

use std::collections::BTreeMap;

use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::state::volume::{
    Cause, HostCopy, Job, Listing, Outcome, Phase, Snapshot, VolumeChange,
};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::agent::volume_job_report::State;
use roadstead_proto::agent::{
    AssignedJob, CopyRecord, DesiredTask, DesiredVolumes, RepositoryListing, TaskReport,
    VolumeJobReport,
};

pub(crate) use spec::{BUCKET_PREFIX, VolumeKeys, bucket_prefix, repository_password};

/// More than the retention settings allow.
const MAX_LISTED_SNAPSHOTS: usize = 2000;
const MAX_WARNINGS: usize = 20;
/// Keeps the command within one log entry.
const MAX_DISPUTED_COPIES: usize = 1000;

pub(super) fn desired(state: &ClusterState, host: &ContainerInstanceId) -> DesiredVolumes {
    let jobs = state
        .volume_jobs()
        .filter(|job| state.hosts_of_job(job).any(|other| other == host));
    DesiredVolumes {
        jobs: jobs
            .map(|job| AssignedJob {
                id: job.id,
                is_peer: job.host != *host,
                may_finish: job.phase == Phase::Finishing,
            })
            .collect(),
        fenced_tasks: state
            .storage
            .fences
            .iter()
            .filter(|(_, fence)| fence.host == *host)
            .map(|(task, _)| task.to_string())
            .collect(),
        leases: leases(state, host),
        copies: state
            .confirmed_copies_on(host)
            .map(|(id, generation, is_current)| CopyRecord {
                name: id.name.clone(),
                generation,
                cluster: id.cluster.to_string(),
                is_current,
                version: state.version,
            })
            .collect(),
        disputed_copies: state
            .disputed_copies()
            .filter(|(files, _)| files.container_instance == *host)
            .map(|(files, _)| CopyRecord {
                name: files.name.clone(),
                generation: files.generation,
                ..CopyRecord::default()
            })
            .collect(),
    }
}

/// Returns the change that reconciles a restored state with a host's volume copies. It must apply before the host gets
/// its tasks.
pub(super) fn copy_check(
    state: &ClusterState,
    host: &ContainerInstanceId,
    records: Vec<CopyRecord>,
) -> Option<VolumeChange> {
    let copies = Vec::from_iter(records.into_iter().map(|record| {
        HostCopy {
            cluster: (1..=255)
                .contains(&record.cluster.len())
                .then(|| ClusterName::new(&record.cluster)),
            name: record.name,
            generation: record.generation,
            is_current: record.is_current,
            version: record.version,
        }
    }));
    let contradicting = state.contradicting_copies(host, &copies).into_iter();
    let contradicting = Vec::from_iter(
        contradicting
            .take(MAX_DISPUTED_COPIES)
            .map(|(_, copy)| copy.clone()),
    );
    (state.awaits_copies_of(host) || !contradicting.is_empty())
        .then(|| VolumeChange::CheckCopies(host.clone(), contradicting))
}

pub(super) fn leases(state: &ClusterState, host: &ContainerInstanceId) -> BTreeMap<String, u64> {
    let shortest = |task: &Task| {
        state
            .volumes_of(task)
            .iter()
            .filter_map(|id| state.volumes.get(id)?.protection.policy().lease())
            .min()
    };
    state
        .live_tasks_on(host)
        .filter_map(|task| shortest(task).map(|lease| (task.id.to_string(), lease.as_secs())))
        .collect()
}

/// Gives a numbered replica its own volumes, and tells its containers which replica they are.
pub(super) fn number_replica(desired: &mut DesiredTask, task: &Task, definition: &TaskDefinition) {
    let Some(replica) = task.settings.replica else {
        return;
    };
    let mounted = desired
        .containers
        .iter_mut()
        .flat_map(|container| &mut container.mount_points)
        .map(|point| &mut point.source_volume);
    for name in desired
        .volumes
        .iter_mut()
        .map(|volume| &mut volume.name)
        .chain(mounted)
    {
        *name = name
            .as_deref()
            .and_then(|declared| definition.content.volume_name(declared, Some(replica)));
    }
    let variables = [
        ("ROADSTEAD_REPLICA", Some(replica.to_string())),
        ("ROADSTEAD_REPLICA_NAME", task.replica_name()),
        (
            "ROADSTEAD_REPLICA_HOST",
            crate::network::names::replica_host(task),
        ),
    ];
    let variables = Vec::from_iter(
        variables
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?))),
    );
    for container in &mut desired.containers {
        super::agent_convert::merge(container, &[], &variables);
    }
}

pub(super) fn lifted_fences(
    state: &ClusterState,
    host: &ContainerInstanceId,
    report: &TaskReport,
) -> Vec<VolumeChange> {
    let fenced = state
        .storage
        .fences
        .iter()
        .filter(|(_, fence)| fence.host == *host)
        .map(|(task, _)| task);
    let stopped = fenced.filter(|task| {
        report
            .tasks
            .iter()
            .all(|observed| observed.task_id != task.as_str() || observed.last_status == "STOPPED")
    });
    stopped.cloned().map(VolumeChange::LiftFence).collect()
}

pub(super) fn reported_change(job: &Job, report: &VolumeJobReport) -> Option<VolumeChange> {
    let failed = |cause| Outcome::Failed {
        message: format!("{:.1000}", report.detail),
        cause,
    };
    let outcome = match report.state() {
        State::Running => return None,
        State::Ready => {
            return (job.phase == Phase::Copying)
                .then_some(VolumeChange::AdvanceJob(job.id, Phase::Ready));
        }
        State::Succeeded => Outcome::Succeeded {
            listings: report
                .listings
                .iter()
                .take(job.parts.len())
                .map(|listed| listing(listed, report.pause_ms))
                .collect(),
            warnings: report
                .warnings
                .iter()
                .take(MAX_WARNINGS)
                .map(|warning| format!("{warning:.1000}"))
                .collect(),
        },
        State::Failed => failed(Cause::Other),
        State::FailedByDamage => failed(Cause::Damage),
        State::FailedByUnreachablePeer => failed(Cause::UnreachablePeer),
        State::FailedByFullDisk => failed(Cause::DiskFull),
    };
    Some(VolumeChange::EndJob(job.id, outcome))
}

fn listing(listed: &RepositoryListing, pause_ms: u64) -> Listing {
    let snapshots = listed
        .snapshots
        .iter()
        .rev()
        .take(MAX_LISTED_SNAPSHOTS)
        .map(|snapshot| Snapshot {
            id: format!("{:.64}", snapshot.id),
            taken_at: Timestamp(snapshot.taken_at_ms),
            bytes: snapshot.bytes,
            added_bytes: snapshot.added_bytes,
            is_damaged: snapshot.is_damaged,
            is_manual: snapshot.is_manual,
            pause_ms: (snapshot.id == listed.created()).then_some(pause_ms),
        });
    Listing {
        snapshots: snapshots.collect(),
        created: listed.created.as_ref().map(|id| format!("{id:.64}")),
    }
}
