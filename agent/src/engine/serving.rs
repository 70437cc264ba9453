//! The effects that inspect a task's sockets.

use std::io;
use std::sync::Arc;

use roadstead_client::spawn_blocking;
use tracing::debug;

use super::effect::{Effect, Outcome};
use crate::network::sockets::Sockets;
use crate::runtime::{Runtime, RuntimeError};
use crate::task::readiness::Ports;
use crate::task::{ContainerId, Phase, Protocol, Task};

/// Finds the ports on which other tasks can reach a task.
pub(super) fn list_ports<R: Runtime>(runtime: Arc<R>, task: &Task) -> Effect {
    let containers = one_per_namespace(task);
    Box::pin(async move {
        let processes = match processes(&*runtime, &containers).await {
            Ok(processes) => processes,
            Err(error) => return Outcome::ListedPorts(Err(error)),
        };
        let list = move || {
            let mut open = Ports::new();
            for process in processes {
                // The process may have just exited.
                if let Err(error) = add_ports(process, &mut open) {
                    debug!(process, %error, "cannot list a container's ports");
                }
            }
            open
        };
        Outcome::ListedPorts(
            spawn_blocking(list)
                .await
                .map_err(|error| RuntimeError::Unavailable(error.into())),
        )
    })
}

fn add_ports(process: u32, open: &mut Ports) -> io::Result<()> {
    let sockets = Sockets::of_process(process)?;
    for protocol in [Protocol::Tcp, Protocol::Udp] {
        let reachable = sockets
            .listening(protocol)?
            .into_iter()
            .filter(|address| !address.ip().is_loopback());
        open.extend(reachable.map(|address| (protocol, address.port())));
    }
    Ok(())
}

/// Returns one running container for each of a task's network namespaces.
fn one_per_namespace(task: &Task) -> Vec<ContainerId> {
    let mut running = Vec::from_iter(
        (0..task.containers.len()).filter(|index| task.containers[*index].phase == Phase::Running),
    );
    running.dedup_by_key(|index| task.namespace(*index));
    running
        .into_iter()
        .map(|index| task.container_id(index))
        .collect()
}

async fn processes(
    runtime: &impl Runtime,
    containers: &[ContainerId],
) -> Result<Vec<u32>, RuntimeError> {
    let mut processes = Vec::new();
    for container in containers {
        processes.extend(runtime.process_id(container).await?);
    }
    Ok(processes)
}
