//! The health of a volume: whether it is available, and whether it would survive the loss of its host.

use std::time::Duration;

use super::{Health, Kind, Row, sentence};
use crate::id::VolumeId;
use crate::state::volume::{JobKind, Volume};
use crate::volumes::{self, Planner};
use crate::{ClusterState, Timestamp};

/// For waiting behind other volumes, and for the snapshot itself.
const GRACE: Duration = Duration::from_mins(10);

/// Reasons give times instead of ages, so that a row changes only when the volume does.
#[must_use]
pub fn row(state: &ClusterState, id: &VolumeId, volume: &Volume, now: Timestamp) -> Row {
    let job = state.job_of(id).filter(|job| job.destination().is_some());
    let is_unprotected =
        volumes::interval(state, id).is_none() && !volume.protection.has_explicit_schedule();
    let risk = is_unprotected.then(|| match volume.protection.is_on_by_default {
        true => "It has no off-host snapshots. Add a host, or run `ctl volume bucket`.".to_owned(),
        false => format!(
            "It has no scheduled snapshots. Run `ctl volume configure {} --snapshot-every 1h`.",
            id.name
        ),
    });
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
        let advice = match state.newest_off_host_snapshot(id) {
            _ if job.is_some_and(|job| matches!(job.kind, JobKind::Failover { .. })) => {
                "A failover is in progress.".to_owned()
            }
            Some((_, snapshot)) => format!(
                "If the host is lost, `ctl volume failover {}` restores the snapshot from {}.",
                id.name,
                time(snapshot.taken_at)
            ),
            None => "It has no snapshot on another host.".to_owned(),
        };
        let obstacle = obstacle
            .map(|obstacle| format!(" Automatic failover is not possible: {obstacle}"))
            .unwrap_or_default();
        return row.unless(
            Health::Down,
            Some(format!("Its host is disconnected. {advice}{obstacle}")),
        );
    }
    row.unless(
        Health::Changing,
        job.map(|job| format!("A {} is in progress.", job.kind.name())),
    )
    .unless(
        Health::Degraded,
        volumes::failover_obstacle(state, id)
            .map(|obstacle| format!("Its automatic failover cannot work. {obstacle}")),
    )
    .unless(Health::Degraded, damage(state, id))
    .unless(Health::Degraded, staleness(state, id, volume, now))
    .unless(
        Health::Degraded,
        volume
            .protection
            .snapshot_failure
            .as_ref()
            .map(|failure| sentence(&format!("Its last snapshot failed: {}", failure.message))),
    )
    .unless(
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
    let planned = volumes::evacuation(
        &Planner {
            state,
            now,
            id: 0,
            is_automatic: true,
            is_forced: false,
        },
        id,
    )?;
    let failure = volume
        .protection
        .move_failure
        .as_ref()
        .map(|failure| sentence(&failure.message));
    planned.err().map(|rejection| rejection.message).or(failure)
}

fn damage(state: &ClusterState, id: &VolumeId) -> Option<String> {
    let damaged = state.snapshots_of(id).into_iter().find(|(_, snapshot)| snapshot.is_damaged).map(|(repository, snapshot)| {
        format!("Snapshot {:.8} on {} is damaged. `ctl volume snapshot {}` repairs it if the volume still has the lost data. Otherwise delete the snapshot.", snapshot.id, state.store_name(&repository.store), id.name)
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
    let every = volumes::interval(state, id)?;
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

fn time(at: Timestamp) -> String {
    jiff::Timestamp::from_second(at.0 / 1000)
        .map_or_else(|_| "an unknown time".to_owned(), |time| time.to_string())
}
