//! Plays automatic moves and failovers. Every job succeeds at once.

use crate::state::volume::{Outcome, Phase, VolumeChange};
use crate::volumes::{self, Planner};
use crate::{ClusterState, Command, Timestamp};

pub(super) fn step(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    let mut commands = volumes::advance_jobs(state, now);
    let reports = state.volume_jobs().filter_map(|job| match job.phase {
        Phase::Copying if job.stops_tasks() => Some(VolumeChange::AdvanceJob(job.id, Phase::Ready)),
        Phase::Copying | Phase::Finishing => Some(VolumeChange::EndJob(
            job.id,
            Outcome::Succeeded {
                listings: Vec::new(),
                warnings: Vec::new(),
            },
        )),
        Phase::Ready | Phase::Stopping | Phase::Done | Phase::Failed(_) => None,
    });
    commands.extend(reports.map(|change| change.at(now)));
    let planner = Planner::automatic(state, now, state.version);
    if state.storage.jobs.is_empty()
        && let Some(job) = state
            .volumes
            .keys()
            .find_map(|id| volumes::evacuation(&planner, id)?.ok())
    {
        commands.push(VolumeChange::StartJob(job.into()).at(now));
    }
    commands
}

pub(super) fn next_failover(state: &ClusterState, now: Timestamp) -> Option<Timestamp> {
    let times = state.volumes.values().filter_map(|volume| {
        let host = state
            .container_instances
            .get(&volume.container_instance)
            .filter(|host| !host.agent_connected)?;
        Some(
            host.connection_changed_at
                .after(volume.protection.policy().failover_after?),
        )
    });
    times.filter(|at| *at > now).min()
}
