//! The commands that run in a container before and after a snapshot's pause.

use std::io;
use std::path::Path;
use std::time::Duration;

use prost::Message as _;
use roadstead_client::proto::agent::{DesiredTask, VolumeJobPart, VolumeJobSpec};
use roadstead_client::{durable, with_causes};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::Host;
use super::snapshot::{tasks_with, writing_containers};
use crate::runtime::Runtime as _;
use crate::task::ContainerId;

const TIMEOUT: Duration = Duration::from_mins(5);
const PENDING: &str = "pending-hooks";

/// Saves the commands for [`after`], which the next agent calls if this one is killed. They may release a lock.
pub(super) fn remember(scratch: &Path, parts: &[VolumeJobPart]) -> io::Result<()> {
    let parts = parts
        .iter()
        .map(|part| VolumeJobPart {
            repository: None,
            ..part.clone()
        })
        .collect();
    durable::replace(
        &scratch.join(PENDING),
        &VolumeJobSpec {
            parts,
            ..VolumeJobSpec::default()
        }
        .encode_to_vec(),
    )
}

/// A cancellation kills the running command.
pub(super) async fn before(
    host: &Host,
    parts: &[VolumeJobPart],
    cancelled: &CancellationToken,
) -> io::Result<()> {
    for part in parts {
        run(host, part, &part.before, cancelled)
            .await
            .map_err(|reason| {
                io::Error::other(format!("the snapshot-before command failed: {reason}"))
            })?;
    }
    Ok(())
}

/// Runs all remembered commands, and returns the first error.
pub(super) async fn after(host: &Host, scratch: &Path) -> io::Result<()> {
    let (path, mut result) = (scratch.join(PENDING), Ok(()));
    if path.exists() {
        for part in VolumeJobSpec::decode(std::fs::read(&path)?.as_slice())?.parts {
            result = result.and(run(host, &part, &part.after, &CancellationToken::new()).await);
        }
        std::fs::remove_file(path)?;
    }
    result
        .map_err(|reason| io::Error::other(format!("the snapshot-after command failed: {reason}")))
}

/// Runs a command in the first running container that can write to the volume. Without one, the files are at rest and need no command.
async fn run(
    host: &Host,
    part: &VolumeJobPart,
    command: &str,
    cancelled: &CancellationToken,
) -> Result<(), String> {
    if command.is_empty() {
        return Ok(());
    }
    let mut tasks = tasks_with(host, std::slice::from_ref(part));
    // Otherwise the author of one task definition could run commands in another's containers.
    let is_trusted = part
        .trusted_commands
        .iter()
        .any(|trusted| trusted == command);
    tasks.retain(|(_, task)| {
        let is_permitted =
            part.permitted_tasks.is_empty() || part.permitted_tasks.contains(&task.task_id);
        is_trusted && is_permitted || has_label(task, command)
    });
    tasks.sort_by_key(|(_, task)| (!task.group.starts_with("service:"), task.family.clone()));
    let containers = Vec::from_iter(tasks.iter().flat_map(|(id, task)| {
        writing_containers(task, part).map(|index| ContainerId::new(id, index))
    }));
    let shell = ["/bin/sh", "-c", command].map(String::from);
    for id in containers {
        if host
            .containerd
            .process_id(&id)
            .await
            .map_err(|error| with_causes(&error))?
            .is_some()
        {
            let ended = Box::pin(host.containerd.run_to_end(&id, &shell, TIMEOUT, cancelled)).await;
            return ended.map_err(|error| with_causes(&error))?.map_err(|failure| {
                // The output may hold secrets, and every viewer can read the job's error.
                warn!(volume = part.name, container = %id, output = failure.output, "a snapshot command failed");
                format!("{}; its output is in the journal of the agent on the volume's host", failure.cause)
            });
        }
    }
    Ok(())
}

fn has_label(task: &DesiredTask, command: &str) -> bool {
    let mut labels = task
        .volumes
        .iter()
        .flat_map(|volume| &volume.docker_volume_configuration)
        .flat_map(|docker| &docker.labels);
    labels.any(|(name, value)| {
        value == command && name.to_ascii_lowercase().starts_with("roadstead.snapshot-")
    })
}
