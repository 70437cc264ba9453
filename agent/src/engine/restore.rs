//! Recovers the previous agent process's containers at startup.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::{Backoff, with_causes};
use tracing::{error, warn};

use super::{EngineError, FIRST_PAUSE, MAX_PAUSE};
use crate::engine::plan::strays;
use crate::records::{LoadedRecords, Unreadable};
use crate::runtime::{Runtime, RuntimeError};
use crate::task::{Attachment, ContainerId, ContainerProgress, Phase, TaskId};

/// Returns each container's runtime state, and removes containers that have no record.
pub(super) async fn restore<R: Runtime>(
    runtime: &R,
    kept: &LoadedRecords,
) -> Result<BTreeMap<ContainerId, ContainerProgress>, EngineError> {
    let places = places(kept);
    let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    loop {
        match restore_once(runtime, kept, &places).await {
            Err(error @ RuntimeError::Unavailable(_)) => {
                warn!(
                    error = with_causes(&error),
                    "waiting for the container runtime"
                );
                tokio::time::sleep(backoff.pause()).await;
            }
            other => return other.map_err(EngineError::Restore),
        }
    }
}

async fn restore_once<R: Runtime>(
    runtime: &R,
    kept: &LoadedRecords,
    places: &BTreeMap<ContainerId, Attachment>,
) -> Result<BTreeMap<ContainerId, ContainerProgress>, RuntimeError> {
    let found = runtime.restore(places).await?;
    let recorded: BTreeSet<&TaskId> = kept.tasks.keys().chain(kept.unreadable.keys()).collect();
    for (task, containers) in strays(found.keys(), &recorded) {
        match runtime.remove(&task, containers).await {
            Err(error @ RuntimeError::Unavailable(_)) => return Err(error),
            // An unkillable container must not prevent the agent from managing the others.
            Err(error) => warn!(%task, error = with_causes(&error), "a leftover stays behind"),
            Ok(()) => warn!(%task, "containers without a record were removed"),
        }
    }
    Ok(found)
}

/// Returns the network attachment of every container that may still be running.
fn places(kept: &LoadedRecords) -> BTreeMap<ContainerId, Attachment> {
    let live = kept.tasks.values().flat_map(|task| {
        let containers = task.containers.iter().enumerate();
        let live = containers.filter(|(_, container)| container.phase < Phase::Released);
        live.map(|(index, container)| {
            let network = container.network.clone().unwrap_or_default();
            (task.container_id(index), network)
        })
    });
    let unreadable = kept.unreadable.iter().flat_map(|(task, record)| {
        let places = record.places.iter();
        places.map(|(index, place)| (ContainerId::new(task, *index), place.clone()))
    });
    live.chain(unreadable).collect()
}

/// Returns the tasks that have containers but an unreadable record, and logs an error for each. An unreadable task
/// without containers is lost, which is reported when the control plane next sends it.
pub(super) fn left_alone(
    unreadable: BTreeMap<TaskId, Unreadable>,
    found: &BTreeMap<ContainerId, ContainerProgress>,
) -> BTreeMap<TaskId, Unreadable> {
    let runs = |task: &TaskId| found.keys().any(|container| container.task() == task);
    let (left, lost): (BTreeMap<_, _>, BTreeMap<_, _>) =
        unreadable.into_iter().partition(|(task, _)| runs(task));
    for (task, record) in &left {
        error!(
            %task,
            path = %record.path.display(),
            error = with_causes(&record.error),
            "the record of a task cannot be read, so its containers are left as they are and nobody looks after \
             them; start an agent that can read it, or remove the directory of the record and start this one again, \
             which ends them"
        );
    }
    for (task, record) in &lost {
        let path = record.path.display();
        warn!(%task, %path, error = with_causes(&record.error), "the record of a task without containers cannot be read");
    }
    left
}
