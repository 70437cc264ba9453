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
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{ReportUsageRequest, SampleUsage, TaskReport};
use roadstead_client::proto::console::{ContainerUsage, InstanceUsage};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tracing::debug;

use crate::config::Config;
use crate::runtime::Runtime;
use crate::task::ContainerId;
use crate::volumes::Volumes;

/// Callers do not wait longer than this for a response.
const DEADLINE: Duration = Duration::from_secs(3);
/// Linux reports CPU times in hundredths of a second, regardless of the kernel's tick rate (proc(5), `USER_HZ`).
const MICROSECONDS_PER_TICK: i64 = 10_000;
/// The unit of /proc/diskstats, regardless of a disk's actual sector size.
const BYTES_PER_SECTOR: u64 = 512;

/// A usage request from the control plane, and the client to reply with.
#[derive(Debug)]
pub(crate) struct PendingUsageRequest {
    pub(crate) request: SampleUsage,
    pub(crate) client: AgentSessionClient<Channel>,
}

/// Handles usage requests sequentially until `stop` is cancelled.
pub(crate) async fn answer<R: Runtime>(
    runtime: Arc<R>,
    config: &Config,
    report: watch::Receiver<TaskReport>,
    mut asked: mpsc::Receiver<PendingUsageRequest>,
    stop: &CancellationToken,
) {
    loop {
        let next = tokio::select! {
            () = stop.cancelled() => return,
            next = asked.recv() => next,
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
            ..read(&*runtime, &data_dir, &report)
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
pub(crate) fn read(runtime: &impl Runtime, data_dir: &Path, report: &TaskReport) -> InstanceUsage {
    let text = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let (memory_total, memory) = host_memory(&text("/proc/meminfo"));
    let default_route = default_route(&text("/proc/net/route"));
    let (received, sent) = traffic(&text("/proc/net/dev"), |name| default_route.contains(name));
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
            let own =
                own.map(|process| traffic(&text(&format!("/proc/{process}/net/dev")), |_| true));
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
    let (read, written) = disks(&text("/proc/diskstats"), |name| {
        Path::new("/sys/block").join(name).join("device").exists()
    });
    let space = statvfs(data_dir).ok();
    InstanceUsage {
        sampled_at_microseconds: uptime(&text("/proc/uptime")),
        cpu_microseconds: busy(&text("/proc/stat")),
        cpu_cores: whole(cores as u64),
        memory_bytes: whole(memory),
        memory_total_bytes: whole(memory_total),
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

/// Parses /proc/uptime, whose resolution is a hundredth of a second, into microseconds.
fn uptime(text: &str) -> Option<i64> {
    let (seconds, hundredths) = text.split_whitespace().next()?.split_once('.')?;
    let hundredths: i64 = format!("{seconds}{hundredths}").parse().ok()?;
    Some(hundredths * MICROSECONDS_PER_TICK)
}

/// Parses busy CPU time from the first line of /proc/stat: `cpu user nice system idle iowait irq softirq steal …`.
fn busy(text: &str) -> Option<i64> {
    let times = text.lines().next()?.strip_prefix("cpu ")?;
    let times: Vec<i64> = times
        .split_whitespace()
        .filter_map(|time| time.parse().ok())
        .collect();
    let [user, nice, system, _idle, _waiting, irq, softirq, ..] = times.as_slice() else {
        return None;
    };
    Some((user + nice + system + irq + softirq) * MICROSECONDS_PER_TICK)
}

/// Parses total and used memory, in bytes, from /proc/meminfo.
pub(crate) fn host_memory(text: &str) -> (u64, u64) {
    let value = |name| crate::host::machine::meminfo_bytes(text, name);
    let total = value("MemTotal:");
    (total, total.saturating_sub(value("MemAvailable:")))
}

/// Returns the interfaces that have a default route in /proc/net/route.
fn default_route(text: &str) -> BTreeSet<String> {
    let routes = text.lines().skip(1);
    let default = routes.filter_map(|route| {
        let mut fields = route.split_whitespace();
        let (interface, destination) = (fields.next()?, fields.next()?);
        (destination == "00000000").then(|| interface.to_owned())
    });
    default.collect()
}

/// Sums the bytes received and sent in /proc/net/dev, excluding loopback.
fn traffic(text: &str, counts: impl Fn(&str) -> bool) -> (u64, u64) {
    let interfaces = text.lines().filter_map(|line| {
        let (name, counters) = line.split_once(':')?;
        let name = name.trim();
        let counters: Vec<&str> = counters.split_whitespace().collect();
        let (received, sent) = (
            counters.first()?.parse().ok()?,
            counters.get(8)?.parse().ok()?,
        );
        (name != "lo" && counts(name)).then_some((received, sent))
    });
    interfaces.fold(
        (0, 0),
        |(received, sent), (more_received, more_sent): (u64, u64)| {
            (received + more_received, sent + more_sent)
        },
    )
}

/// Sums the bytes read and written in /proc/diskstats. Skips partitions and mapped devices to avoid double counting.
fn disks(text: &str, is_disk: impl Fn(&str) -> bool) -> (u64, u64) {
    let disks = text.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let bytes = |at: usize| Some(fields.get(at)?.parse::<u64>().ok()? * BYTES_PER_SECTOR);
        is_disk(fields.get(2)?).then_some((bytes(5)?, bytes(9)?))
    });
    disks.fold((0, 0), |sum, disk| (sum.0 + disk.0, sum.1 + disk.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_the_kernel_are_read() {
        assert_eq!(uptime("12.34 50.00\n"), Some(12_340_000));
        assert_eq!(busy("cpu  10 1 5 900 50 2 3 0 0 0\ncpu0 1"), Some(210_000));
        let meminfo = "MemTotal:  1000 kB\nMemFree: 1 kB\nMemAvailable:  600 kB\n";
        assert_eq!(host_memory(meminfo), (1_024_000, 409_600));
        let dev = "Inter-| Receive\n face |bytes\n  lo: 9 0 0 0 0 0 0 0 9 0\n eth0: 5 0 0 0 0 0 0 0 7 0\nveth1:1 0 0 0 0 0 0 0 1 0\n";
        assert_eq!(traffic(dev, |_| true), (6, 8));
        let route =
            "Iface\tDestination\tGateway\neth0\t00000000\t010011AC\nveth1\t000011AC\t00000000\n";
        let default = default_route(route);
        assert_eq!(traffic(dev, |name| default.contains(name)), (5, 7));
        let stats = " 254 0 vda 7 0 2 9 8 0 4 9 0\n 254 1 vda1 7 0 2 9 8 0 4 9 0\n";
        assert_eq!(disks(stats, |name| name == "vda"), (1024, 2048));
    }
}
