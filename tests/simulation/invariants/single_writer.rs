//! A volume has at most one writer that clients can reach, a move loses no write, and a failover keeps the old copy.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::id::TaskId;
use roadstead_core::state::volume::{JobKind, VolumeFiles};
use tokio::time::sleep;

use super::Name::SingleWriter;
use crate::host::volumes::{content, volume_id};
use crate::world::{World, lock};

#[derive(Debug, Default)]
pub(crate) struct History {
    writes: u64,
    /// The content that the next writer must find.
    expected: u64,
    /// The files that were replaced by a snapshot, with their contents.
    kept: Vec<(VolumeFiles, u64)>,
    /// The tasks that an automatic failover replaced. Their leases must stop them even where no fence does.
    leased: BTreeSet<TaskId>,
}

pub(crate) async fn run_client(world: Arc<World>) {
    loop {
        sleep(Duration::from_millis(100)).await;
        write(&world);
    }
}

/// Writes to every container that accepts the write.
fn write(world: &World) {
    let state = world.state();
    let mut ledger = lock(&world.ledger);
    let history = &mut ledger.volume;
    let mut writers = Vec::new();
    for host in &world.hosts {
        let machine = host.machine();
        for (task, container) in &machine.containers {
            let id = TaskId::new(task);
            let is_blocked =
                state.storage.fences.contains_key(&id) && !history.leased.contains(&id);
            if let Some(generation) = container.generation
                && !is_blocked
                && !machine.volumes.paused.contains(task)
            {
                writers.push((id, host.number(), generation));
            }
        }
    }
    if writers.len() > 1 {
        world.violated(
            SingleWriter,
            format!("several tasks accept writes: {writers:?}"),
        );
    }
    for (task, host, generation) in writers {
        history.writes += 1;
        let found = world.hosts[host]
            .machine()
            .volumes
            .files
            .insert(generation, history.writes)
            .unwrap_or(0);
        let expected = std::mem::replace(&mut history.expected, history.writes);
        if found != expected {
            world.violated(
                SingleWriter,
                format!("task {task} continues from write {found} instead of {expected}"),
            );
        }
    }
    for (files, expected) in &history.kept {
        if content(world, files) != *expected {
            world.violated(
                SingleWriter,
                format!("the old copy {files:?} was changed or deleted"),
            );
        }
    }
}

/// Checks a command that gives the volume other files.
pub(crate) fn check_switch(world: &World, before: &ClusterState, after: &ClusterState) {
    let id = volume_id();
    let Some((old, new)) = before
        .files_of(&id)
        .zip(after.files_of(&id))
        .filter(|(old, new)| old != new)
    else {
        return;
    };
    // Without a job, the user has chosen the copy with the newest data, so the next writer must continue from it.
    let Some(job) = before.job_of(&id) else {
        return world.note(format_args!("completed: choice of a copy"));
    };
    let trigger = if job.is_automatic {
        "automatic"
    } else {
        "manual"
    };
    world.note(format_args!("completed: {trigger} {}", job.kind.name()));
    let mut ledger = lock(&world.ledger);
    let history = &mut ledger.volume;
    let found = content(world, &new);
    let expected = std::mem::replace(&mut history.expected, found);
    if !matches!(job.kind, JobKind::Move { .. }) {
        history.kept.push((old, expected));
    } else if found != expected {
        world.violated(
            SingleWriter,
            format!("a move copied up to write {found} of {expected}"),
        );
    }
    if job.is_automatic {
        history
            .leased
            .extend(before.tasks_with_volume(&id).cloned());
    }
}
