//! The effects with which a task starts and stops serving.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::debug;

use super::effect::{Effect, Outcome};
use super::reason;
use crate::network::sockets::Sockets;
use crate::runtime::{Runtime, RuntimeError};
use crate::task::drain::{Connections, Drain, ignore_blocking_reads};
use crate::task::health::ProbeResult;
use crate::task::readiness::Ports;
use crate::task::{ContainerId, Now, PendingDrain, Phase, Protocol, Task};

const MIN_DRAIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_DRAIN_PAUSE: Duration = Duration::from_millis(500);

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

/// Waits until a task has answered the requests that it is working on.
pub(super) fn drain<R: Runtime>(
    runtime: Arc<R>,
    task: &Task,
    order: PendingDrain,
    now: Now,
) -> Effect {
    let (id, containers) = (task.definition.id.clone(), one_per_namespace(task));
    Box::pin(async move {
        let drained = match processes(&*runtime, &containers).await {
            Ok(processes) => wait_for_requests(processes, &order, order.remaining(now)).await,
            Err(error) => Err(io::Error::other(error)),
        };
        Outcome::Drained(drained.unwrap_or_else(|error| {
            debug!(task = %id, %error, "cannot list a task's connections, so it stops now");
            0
        }))
    })
}

/// Returns the number of connections that are still in use.
async fn wait_for_requests(
    processes: Vec<u32>,
    order: &PendingDrain,
    limit: Duration,
) -> io::Result<u32> {
    let began = Instant::now();
    let mut drain = None;
    loop {
        let processes = processes.clone();
        let mut connections = spawn_blocking(move || connections(&processes)).await??;
        connections.retain(|(local, peer), _| {
            let is_load_balancer = matches!(peer.ip(), IpAddr::V4(peer) if order.load_balancers.contains(&peer.into()));
            !(is_load_balancer && order.http_ports.contains(&local.port().into()))
        });
        ignore_blocking_reads(&mut connections);

        let drain = drain.get_or_insert_with(|| Drain::new(connections.clone()));
        let elapsed = began.elapsed();
        if drain.observe(&connections, elapsed) || elapsed >= limit {
            return Ok(drain.busy_connections());
        }
        sleep((elapsed / 20).clamp(MIN_DRAIN_PAUSE, MAX_DRAIN_PAUSE)).await;
    }
}

fn connections(processes: &[u32]) -> io::Result<Connections> {
    let mut connections = Connections::new();
    for process in processes {
        connections.extend(Sockets::of_process(*process)?.incoming(*process)?);
    }
    Ok(connections)
}

/// Runs a container's next pre-stop command, if it has one. Its commands share the timeout.
pub(super) fn pre_stop<R: Runtime>(
    runtime: Arc<R>,
    task: &Task,
    container: usize,
    timeout: Duration,
) -> Option<Effect> {
    let id = task.container_id(container);
    let (command, elapsed) = task.next_pre_stop(container)?;
    let remaining = timeout.saturating_sub(Duration::from_secs(elapsed.as_secs()));

    let effect: Effect = Box::pin(async move {
        let began = Instant::now();
        let failure = match runtime.probe(&id, None, &command, remaining).await {
            Ok(ProbeResult::Passed) => None,
            Ok(ProbeResult::Failed(failure)) => Some(failure),
            Err(error) => Some(reason::of(&error)),
        };
        Outcome::RanPreStop(began.elapsed(), failure)
    });
    Some(effect)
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
