//! The health of a volume: whether it is available, and whether it would survive the loss of its host.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Cause, Health, Kind, Row, Topic, sentence};
use crate::advice::VolumeStep;
use crate::id::VolumeId;
use crate::state::container_instance::InstanceStatus;
use crate::state::volume::{JobKind, Volume};
use crate::volumes::{self, Planner, time};
use crate::{ClusterState, Timestamp};

/// For waiting behind other volumes, and for the snapshot itself.
const GRACE: Duration = Duration::from_mins(10);

/// Returns a row for each volume and each unacknowledged loss, and for each volume that only its host knows.
pub(super) fn rows(state: &ClusterState, now: Timestamp) -> Vec<Row> {
    let mut rows = Vec::new();
    for (id, volume) in &state.volumes {
        rows.push(availability(state, id, volume, now));
        rows.extend(losses(id, volume));
    }
    let disputed = BTreeSet::from_iter(state.disputed_copies().map(|(_, id)| id));
    let unknown = disputed
        .into_iter()
        .filter(|id| !state.volumes.contains_key(*id));
    rows.extend(unknown.filter_map(|id| dispute(state, id)));
    rows
}

/// Returns the worst problem of a volume.
#[must_use]
pub fn row(state: &ClusterState, id: &VolumeId, volume: &Volume, now: Timestamp) -> Row {
    let row = availability(state, id, volume, now);
    let loss = losses(id, volume)
        .last()
        .filter(|_| row.health > Health::Degraded);
    loss.unwrap_or(row)
}

fn problem(id: &VolumeId, topic: Topic, health: Health, detail: &str, reason: String) -> Row {
    let row = Row::healthy(Kind::Volume, Some(&id.cluster), &id.name, detail.to_owned());
    Row {
        topic: Some(topic),
        ..row.unless(health, Some(reason))
    }
}

fn losses(id: &VolumeId, volume: &Volume) -> impl Iterator<Item = Row> {
    volume.protection.losses.iter().map(move |loss| {
        let remedy = id.step(VolumeStep::AcknowledgeLoss);
        let reason = format!(
            "An automatic failover lost the writes from {} to {}. They are only in copy {} on host {}. \
             To acknowledge the loss, run {remedy}.",
            time(loss.from),
            time(loss.to),
            loss.kept.generation,
            loss.host_name
        );
        problem(id, Topic::Loss(loss.to.0), Health::Degraded, "lost writes", reason).with_remedy(Some(remedy))
    })
}

fn dispute(state: &ClusterState, id: &VolumeId) -> Option<Row> {
    let detail = "waiting for the choice of a copy";
    let row = problem(id, Topic::Dispute, Health::Down, detail, state.dispute(id)?);
    Some(row.with_remedy(state.dispute_remedy(id)))
}

/// Reasons give times instead of ages, so that a row changes only when the volume does.
fn availability(state: &ClusterState, id: &VolumeId, volume: &Volume, now: Timestamp) -> Row {
    if let Some(row) = dispute(state, id) {
        return row;
    }
    let job = state.job_of(id).filter(|job| job.destination().is_some());
    let risk = match volumes::interval(state, id) {
        Some(_) => state.has_only_local_store(id).then(|| {
            "It has no off-host snapshots. Add a host, or run `ctl volume bucket`.".to_owned()
        }),
        None => (!volume.protection.has_explicit_schedule()).then(|| {
            format!(
                "It has no scheduled snapshots. Run {}.",
                id.step(VolumeStep::ScheduleSnapshots)
            )
        }),
    };
    let obstacle = job
        .is_none()
        .then(|| evacuation_obstacle(state, id, volume, now))
        .flatten();
    let row = Row {
        risk,
        ..Row::healthy(
            Kind::Volume,
            Some(&id.cluster),
            &id.name,
            format!("on host {}", state.host_name(&volume.container_instance)),
        )
    };
    if !state.is_connected(&volume.container_instance) {
        let snapshot = state.newest_off_host_snapshot(id);
        let failover = id.step(VolumeStep::FailOver);
        let is_failing_over = job.is_some_and(|job| matches!(job.kind, JobKind::Failover { .. }));
        let host = state.container_instances.get(&volume.container_instance);
        let is_gone = host.is_none_or(|host| host.status == InstanceStatus::Inactive);
        let deletion = is_gone.then(|| id.step(VolumeStep::Delete));
        let advice = match snapshot {
            _ if is_failing_over => "A failover is in progress.".to_owned(),
            Some((_, snapshot)) => {
                format!(
                    "If the host is lost, {failover} restores the snapshot from {}.",
                    time(snapshot.taken_at)
                ) + &volumes::bucket_fallback(state, id)
                    .map(|text| format!(" {text}"))
                    .unwrap_or_default()
            }
            None => {
                let step = deletion
                    .iter()
                    .map(|step| format!(" To start again with an empty volume, run {step}."));
                format!(
                    "It has no snapshot on another host.{}",
                    String::from_iter(step)
                )
            }
        };
        // A retry keeps the topic, or the incident would be resolved during each attempt.
        let is_retry =
            job.is_some_and(|job| job.is_automatic) && volume.protection.move_failure.is_some();
        let row = Row {
            topic: (obstacle.is_some() || is_retry).then_some(Topic::FailedFailover),
            remedy: snapshot.map_or(deletion, |_| (!is_failing_over).then_some(failover)),
            ..row
        };
        let obstacle = obstacle
            .map(|obstacle| format!(" Automatic failover is not possible: {obstacle}"))
            .unwrap_or_default();
        return row.unless(
            Health::Down,
            Some(format!("Its host is disconnected. {advice}{obstacle}")),
        );
    }
    let failure = volume.protection.snapshot_failure.as_ref();
    let retry = id.step(VolumeStep::Snapshot);
    row.unless(
        Health::Changing,
        job.map(|job| format!("A {} is in progress.", job.kind.name())),
    )
    .with_cause(
        Cause::Failover,
        Health::Degraded,
        volumes::failover_obstacle(state, id)
            .map(|obstacle| format!("Its automatic failover cannot work. {obstacle}")),
    )
    .with_cause(Cause::Damage, Health::Degraded, damage(state, id))
    .with_cause(
        Cause::Snapshots,
        Health::Degraded,
        staleness(state, id, volume, now),
    )
    .with_cause(
        Cause::Snapshots,
        Health::Degraded,
        failure.map(|failure| {
            let cause = sentence(&format!("Its last snapshot failed: {}", failure.message));
            format!("{cause} To retry now, run {retry}.")
        }),
    )
    .with_remedy(failure.map(|_| retry))
    .with_cause(
        Cause::Drain,
        Health::Degraded,
        obstacle.map(|obstacle| format!("Its host is draining, but it has not moved: {obstacle}")),
    )
}

fn evacuation_obstacle(
    state: &ClusterState,
    id: &VolumeId,
    volume: &Volume,
    now: Timestamp,
) -> Option<String> {
    let planned = volumes::evacuation(&Planner::automatic(state, now, 0), id)?;
    let failure = volume
        .protection
        .move_failure
        .as_ref()
        .map(|failure| sentence(&failure.message));
    planned.err().map(|rejection| rejection.message).or(failure)
}

fn damage(state: &ClusterState, id: &VolumeId) -> Option<String> {
    let damaged = state.snapshots_of(id).into_iter().find(|(_, snapshot)| snapshot.is_damaged).map(|(repository, snapshot)| {
        format!("Snapshot {:.8} on {} is damaged. {} repairs it if the volume still has the lost data. Otherwise delete the snapshot.", snapshot.id, state.store_name(&repository.store), id.step(VolumeStep::Snapshot))
    });
    damaged.or_else(|| {
        state.repositories_of(id).find_map(|repository| {
            let failure = repository
                .prune_failure
                .as_ref()
                .filter(|failure| failure.count > 1)?;
            Some(sentence(&format!(
                "Its expired snapshots on {} cannot be deleted: {}",
                state.store_name(&repository.store),
                failure.message
            )))
        })
    })
}

fn staleness(
    state: &ClusterState,
    id: &VolumeId,
    volume: &Volume,
    now: Timestamp,
) -> Option<String> {
    // On a single host, the lack of an off-host snapshot is the row's risk. A failed snapshot and a full disk have their own causes.
    let every = volumes::interval(state, id).filter(|_| !state.has_only_local_store(id))?;
    if now.since(volume.protection.changed_at.unwrap_or(volume.created_at)) < GRACE
        || volume.protection.found_empty_at.is_some()
    {
        return None;
    }
    let problem = match state.newest_off_host_snapshot(id) {
        Some((_, snapshot))
            if Some(now.since(snapshot.taken_at)) < volume.protection.policy().max_age() =>
        {
            return None;
        }
        Some((_, snapshot)) => format!(
            "Its newest off-host snapshot is from {}, but one is due every {}.",
            time(snapshot.taken_at),
            humantime::format_duration(every)
        ),
        None => "It has no off-host snapshot.".to_owned(),
    };
    Some(
        match (state.job_of(id), volumes::off_host_store(state, id)) {
            (Some(job), _) => format!("{problem} A {} is in progress.", job.kind.name()),
            (None, None) => format!(
                "{problem} No other host is connected and has free disk space. Add a host, or run `ctl volume bucket`."
            ),
            (None, Some(_)) => problem,
        },
    )
}
