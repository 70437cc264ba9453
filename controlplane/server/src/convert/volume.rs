//! Describes the snapshots, settings and jobs of volumes.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::id::VolumeId;
use roadstead_core::state::volume::{Job, JobKind, Phase, Repository, Snapshot, Volume};
use roadstead_core::{ClusterState, Rejection, health, volumes};
use roadstead_proto::console::{VolumeDescription, VolumeJob, VolumeProtection, VolumeSnapshot};

use super::seconds;
use crate::clock;

pub(crate) fn description(
    state: &ClusterState,
    id: &VolumeId,
) -> Result<VolumeDescription, Rejection> {
    let volume = state.volume(id)?;
    let policy = volume.protection.policy();
    let duration = |value: Option<Duration>| {
        Some(value.map_or_else(
            || "off".to_owned(),
            |value| humantime::format_duration(value).to_string(),
        ))
    };
    let settings = [
        ("snapshot-every", duration(volumes::interval(state, id))),
        ("snapshot-keep", Some(policy.keep.to_string())),
        ("snapshot-keep-daily", Some(policy.keep_daily.to_string())),
        ("snapshot-before", policy.before),
        ("snapshot-after", policy.after),
        ("snapshot-max-pause", duration(Some(policy.max_pause))),
        (
            "move-on-drain",
            Some(if policy.moves_on_drain { "on" } else { "off" }.to_owned()),
        ),
        ("failover-after", duration(policy.failover_after)),
    ];
    Ok(VolumeDescription {
        name: Some(id.name.clone()),
        protection: Some(protection(state, id, volume)),
        settings: settings
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect(),
        snapshots: state
            .snapshots_of(id)
            .into_iter()
            .map(|found| snapshot(state, found))
            .collect(),
    })
}

pub(crate) fn protection(state: &ClusterState, id: &VolumeId, volume: &Volume) -> VolumeProtection {
    let row = health::volume(state, id, volume, clock::now());
    VolumeProtection {
        health: Some(roadstead_core::wording::name_of(&row.health).to_lowercase()),
        reason: row.reason.or(row.risk),
        newest_off_host_snapshot: state
            .newest_off_host_snapshot(id)
            .map(|found| snapshot(state, found)),
        snapshot_every_seconds: volumes::interval(state, id).map(|every| every.as_secs()),
        drilled_at: volume.protection.drilled_at.map(seconds),
        job: state.job_of(id).map(|running| job(state, running)),
    }
}

pub(crate) fn snapshot(
    state: &ClusterState,
    (repository, snapshot): (&Repository, &Snapshot),
) -> VolumeSnapshot {
    let is_down = repository
        .store
        .host()
        .is_some_and(|host| !state.is_connected(host));
    VolumeSnapshot {
        id: Some(snapshot.id.clone()),
        volume: Some(repository.id.volume.name.clone()),
        taken_at: Some(seconds(snapshot.taken_at)),
        age_seconds: Some(clock::now().since(snapshot.taken_at).as_secs()),
        location: Some(
            state.store_name(&repository.store) + if is_down { " (disconnected)" } else { "" },
        ),
        size_bytes: Some(snapshot.bytes),
        added_bytes: Some(snapshot.added_bytes),
        pause_ms: snapshot.pause_ms,
        manual: Some(snapshot.is_manual),
        damaged: Some(snapshot.is_damaged),
    }
}

pub(crate) fn job(state: &ClusterState, job: &Job) -> VolumeJob {
    let (status, detail) = match &job.phase {
        Phase::Copying | Phase::Finishing => ("running", None),
        Phase::Ready | Phase::Stopping => ("running", Some("stopping the tasks".to_owned())),
        Phase::Done => ("done", None),
        Phase::Failed(error) => ("failed", Some(error.clone())),
    };
    let snapshots = job.parts.iter().filter_map(|part| {
        let repository = state.storage.repositories.get(part.repository.as_ref()?)?;
        Some(snapshot(
            state,
            (
                repository,
                repository
                    .snapshots
                    .iter()
                    .find(|snapshot| Some(&snapshot.id) == part.snapshot.as_ref())?,
            ),
        ))
    });
    let users = job
        .destination()
        .into_iter()
        .flat_map(|_| volumes::users(state, &job.volume().cluster));
    let services = users
        .filter(|user| user.count > 0 && user.volumes.iter().any(|id| job.concerns(id)))
        .filter_map(|user| Some(user.service?.id.service.to_string()));
    let to = job
        .destination()
        .or((job.kind == JobKind::Drill).then_some(&job.host));
    VolumeJob {
        id: Some(job.id.to_string()),
        kind: Some(job.kind.name().to_owned()),
        volumes: job
            .parts
            .iter()
            .map(|part| part.volume.name.clone())
            .collect(),
        status: Some(status.to_owned()),
        detail,
        from_host: job.parts[0]
            .files
            .as_ref()
            .map(|files| state.host_name(&files.container_instance).to_owned()),
        to_host: to.map(|host| state.host_name(host).to_owned()),
        to_instance: to.map(ToString::to_string),
        snapshots: snapshots.collect(),
        services: BTreeSet::from_iter(services).into_iter().collect(),
        warnings: job.warnings.clone(),
        ..VolumeJob::default()
    }
}
