//! Host and container resource usage. The leader samples it every ten seconds, and for `ctl top`.
//!
//! Values are counters, so a rate needs two samples. Times come from this host's clock.

use std::collections::BTreeSet;
use std::fs;
use std::num::NonZero;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use procfs::process::Process;
use procfs::{Current as _, CurrentSI as _, KernelStats, Meminfo, ProcResult, Uptime};
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{ReportUsageRequest, SampleUsage, TaskReport};
use roadstead_client::proto::console::{ContainerUsage, InstanceUsage};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tracing::debug;

use crate::config::Config;
use crate::route_table;
use crate::runtime::containerd::Containerd;
use crate::task::ContainerId;
use crate::volumes::Volumes;

/// Callers do not wait longer than this for a response.
const DEADLINE: Duration = Duration::from_secs(3);
/// Linux reports CPU times in hundredths of a second, regardless of the kernel's tick rate (proc(5), `USER_HZ`).
const MICROSECONDS_PER_TICK: u64 = 10_000;
/// The unit of /proc/diskstats, regardless of a disk's actual sector size.
const BYTES_PER_SECTOR: u64 = 512;

/// A usage request from the control plane, and the client to reply with.
#[derive(Debug)]
pub(crate) struct PendingUsageRequest {
    pub(crate) request: SampleUsage,
    pub(crate) client: AgentSessionClient<Channel>,
}

/// Handles usage requests sequentially until `stop` is cancelled.
pub(crate) async fn answer(
    runtime: Arc<Containerd>,
    config: &Config,
    report: watch::Receiver<TaskReport>,
    mut requests: mpsc::Receiver<PendingUsageRequest>,
    stop: &CancellationToken,
) {
    loop {
        let next = tokio::select! {
            () = stop.cancelled() => return,
            next = requests.recv() => next,
        };
        let Some(PendingUsageRequest {
            request,
            mut client,
        }) = next
        else {
            return;
        };
        let (runtime, report) = (Arc::clone(&runtime), report.borrow().clone());
        let data_dir = config.data_dir.clone();
        let volumes = request
            .volume_copies
            .then(|| Volumes::new(config.volumes_dir()));
        let sample = move || InstanceUsage {
            volume_copies: volumes.map_or_else(Vec::new, |volumes| volumes.copies()),
            ..read(&runtime, &data_dir, &report)
        };
        let sampled = roadstead_client::spawn_blocking(sample).await;
        let report = ReportUsageRequest {
            request_id: request.request_id,
            usage: sampled.ok(),
        };
        let reported = timeout(DEADLINE, client.report_usage(report)).await;
        if !matches!(reported, Ok(Ok(_))) {
            debug!("the control plane does not take what this host uses");
        }
    }
}

/// Reads the usage of this host and of the containers that a report says are running.
pub(crate) fn read(runtime: &Containerd, data_dir: &Path, report: &TaskReport) -> InstanceUsage {
    let memory = Meminfo::current().ok();
    let routes = route_table::read().unwrap_or_default();
    let has_default_route = |name: &str| {
        routes
            .iter()
            .any(|route| route.interface == name && route.destination.addr().is_unspecified())
    };
    let (received, sent) = traffic(Process::myself(), has_default_route);
    let mut networks = BTreeSet::from([network(None)]);
    let mut containers = Vec::new();
    for task in &report.tasks {
        for container in &task.containers {
            let id = ContainerId::parse(&container.runtime_id);
            let running = id.filter(|_| container.last_status == "RUNNING");
            let Some(usage) = running.and_then(|id| runtime.usage(&id)) else {
                continue;
            };
            let process = usage.processes.first().copied();
            // Count each network namespace once, and skip the host's.
            let own = process.filter(|process| networks.insert(network(Some(*process))));
            let own = own.map(|process| traffic(Process::new(process), |_| true));
            containers.push(ContainerUsage {
                task: Some(task.task_id.clone()),
                container: Some(container.name.clone()),
                group: None,
                cpu_microseconds: whole(usage.cpu_microseconds),
                memory_bytes: whole(usage.memory_bytes),
                unreclaimable_bytes: whole(usage.unreclaimable_bytes),
                throttled_microseconds: usage.throttled_microseconds.and_then(whole),
                memory_limit_bytes: usage.memory_limit_bytes.and_then(whole),
                received_bytes: own.and_then(|(received, _)| whole(received)),
                sent_bytes: own.and_then(|(_, sent)| whole(sent)),
                processes: whole(usage.processes.len() as u64),
                read_bytes: usage.disk_bytes.and_then(|(read, _)| whole(read)),
                written_bytes: usage.disk_bytes.and_then(|(_, written)| whole(written)),
            });
        }
    }
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let (read, written) = disks();
    let space = statvfs(data_dir).ok();
    InstanceUsage {
        sampled_at_microseconds: uptime(),
        cpu_microseconds: busy_time(),
        cpu_cores: whole(cores as u64),
        memory_bytes: memory
            .as_ref()
            .and_then(|memory| whole(memory.mem_total.saturating_sub(memory.mem_available?))),
        memory_total_bytes: memory.and_then(|memory| whole(memory.mem_total)),
        received_bytes: whole(received),
        sent_bytes: whole(sent),
        read_bytes: whole(read),
        written_bytes: whole(written),
        disk_bytes: space.and_then(|space| {
            whole(space.blocks().saturating_sub(space.blocks_available()) * space.fragment_size())
        }),
        disk_total_bytes: space.and_then(|space| whole(space.blocks() * space.fragment_size())),
        containers,
        ..InstanceUsage::default()
    }
}

fn whole(count: u64) -> Option<i64> {
    i64::try_from(count).ok()
}

/// Identifies the network namespace of a process, or of this agent if `None`.
fn network(process: Option<i32>) -> Option<std::path::PathBuf> {
    let process = process.map_or_else(|| "self".to_owned(), |process| process.to_string());
    fs::read_link(Path::new("/proc").join(process).join("ns/net")).ok()
}

/// Returns the host's uptime in microseconds. Its resolution is a hundredth of a second.
fn uptime() -> Option<i64> {
    Uptime::current()
        .ok()?
        .uptime_duration()
        .as_micros()
        .try_into()
        .ok()
}

/// Returns the microseconds in which the host's CPUs were busy.
fn busy_time() -> Option<i64> {
    let cpu = KernelStats::current().ok()?.total;
    whole((cpu.user + cpu.nice + cpu.system + cpu.irq? + cpu.softirq?) * MICROSECONDS_PER_TICK)
}

/// Sums the bytes received and sent in a process's network namespace, excluding loopback.
fn traffic(process: ProcResult<Process>, counts: impl Fn(&str) -> bool) -> (u64, u64) {
    let devices = process.and_then(|process| process.dev_status());
    devices
        .unwrap_or_default()
        .into_values()
        .filter(|device| device.name != "lo" && counts(&device.name))
        .fold((0, 0), |(received, sent), device| {
            (received + device.recv_bytes, sent + device.sent_bytes)
        })
}

/// Sums the bytes read and written. Skips partitions and mapped devices to avoid double counting.
fn disks() -> (u64, u64) {
    let mut disks = procfs::diskstats().unwrap_or_default();
    disks.retain(|disk| Path::new(&format!("/sys/block/{}/device", disk.name)).exists());
    let read: u64 = disks.iter().map(|disk| disk.sectors_read).sum();
    let written: u64 = disks.iter().map(|disk| disk.sectors_written).sum();
    (read * BYTES_PER_SECTOR, written * BYTES_PER_SECTOR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counters_of_this_kernel_are_read() {
        assert!(uptime() > Some(0));
        assert!(busy_time() > Some(0));
        assert!(
            Process::myself()
                .unwrap()
                .dev_status()
                .unwrap()
                .contains_key("lo")
        );
        assert_eq!(traffic(Process::myself(), |name| name == "lo"), (0, 0));
    }
}
