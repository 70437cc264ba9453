//! Gives a task's log router its configuration and the directory for its socket, at the paths that ECS uses.
//!
//! The control plane has already turned `secretOptions` into the router's variables, and made the other containers depend on it.

mod config;

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::time::Duration;

use roadstead_client::proto::ecs::LogConfiguration;
use tokio::time::{sleep, timeout};

use crate::logs::Position;
use crate::logs::forwarding::FIRELENS_READER;
use crate::records::Records;
use crate::task::{Container, Task};
use crate::volumes::{Source, VolumeMount};

const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// More than any line.
const PROBE_BYTES: usize = 32 << 10;

fn router(task: &Task) -> Option<usize> {
    task.containers
        .iter()
        .position(|container| container.definition.firelens_configuration.is_some())
}

fn routed(container: &Container) -> Option<&LogConfiguration> {
    container
        .definition
        .log_configuration
        .as_ref()
        .filter(|log| log.log_driver() == "awsfirelens")
}

/// Returns the socket to which a container's lines go.
pub(crate) fn socket(records: &Records, task: &Task, container: usize) -> Option<PathBuf> {
    routed(&task.containers[container])?;
    Some(
        records
            .container(&task.definition.id, router(task)?)
            .join("firelens/run/fluent.sock"),
    )
}

/// Writes the router's files, and returns its mounts. Other containers have none.
pub(crate) fn prepare(
    records: &Records,
    task: &Task,
    container: usize,
) -> io::Result<Vec<VolumeMount>> {
    let Some(router) = &task.containers[container].definition.firelens_configuration else {
        return Ok(Vec::new());
    };
    let directory = records
        .container(&task.definition.id, container)
        .join("firelens");
    let (sockets, file, (path, text)) = (
        directory.join("run"),
        directory.join("config"),
        config::generate(task, router),
    );
    fs::create_dir_all(&sockets)?;
    fs::write(&file, text)?;
    // The router can run as any user. On the host, only root reaches these.
    for (path, mode) in [(&directory, 0o700), (&sockets, 0o777), (&file, 0o644)] {
        fs::set_permissions(path, Permissions::from_mode(mode))?;
    }
    let mount = |source, path: &str, read_only| VolumeMount {
        container_path: path.to_owned(),
        source: Source::Host(source),
        read_only,
        inherited: false,
        is_ebs: false,
    };
    Ok(vec![
        mount(sockets, "/var/run", false),
        mount(file, path, true),
    ])
}

/// Before a router is stopped, waits until it has received the last lines of the other containers.
pub(crate) fn drained(
    records: &Records,
    task: &Task,
    container: usize,
) -> impl Future<Output = ()> + use<> {
    let sources = (0..task.containers.len()).filter(|index| {
        router(task) == Some(container) && routed(&task.containers[*index]).is_some()
    });
    let mut pending =
        Vec::from_iter(sources.map(|index| records.container(&task.definition.id, index)));
    let drain = async move {
        while !pending.is_empty() {
            // The first pause lets the loggers write their last lines.
            sleep(POLL_INTERVAL).await;
            pending.retain(|directory| {
                matches!(
                    Position::load(directory, FIRELENS_READER).next(directory, PROBE_BYTES),
                    Ok(Some(_))
                )
            });
        }
    };
    // The forwarder reports the lines that are left.
    async { drop(timeout(DRAIN_TIMEOUT, drain).await) }
}
