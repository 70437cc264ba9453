//! The metadata endpoint's `/stats` and `/task/stats`, in the format of Docker's statistics, which ECS passes on.

use std::collections::{BTreeMap, HashMap};
use std::num::NonZero;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use procfs::net::DeviceStatus;
use procfs::process::Process;
use procfs::{Current as _, CurrentSI as _, KernelStats, Meminfo};
use serde_json::{Map, Value, json};

use crate::runtime::Usage;
use crate::runtime::containerd::Containerd;
use crate::task::ContainerId;

/// /proc/stat counts in hundredths of a second.
const NANOSECONDS_PER_TICK: u64 = 10_000_000;
/// Go's zero time, which Docker reports when there is no previous sample.
const NEVER: &str = "0001-01-01T00:00:00Z";
/// The previous sample of a container is dropped after this long.
const RETENTION: Duration = Duration::from_mins(10);

/// Measures containers. Clients compute CPU usage from two samples, so each response includes the previous one.
#[derive(Debug)]
pub(crate) struct Stats {
    runtime: Arc<Containerd>,
    previous: Mutex<BTreeMap<ContainerId, Sample>>,
}

#[derive(Debug, Clone)]
struct Sample {
    at: SystemTime,
    usage: Usage,
    host_cpu_nanoseconds: u64,
    host_memory_bytes: u64,
    /// By interface.
    networks: BTreeMap<String, BTreeMap<&'static str, u64>>,
}

impl Stats {
    pub(crate) fn new(runtime: Arc<Containerd>) -> Self {
        Self {
            runtime,
            previous: Mutex::default(),
        }
    }

    /// Returns the statistics of the container or task that `metadata` describes. It reads files, so it blocks.
    pub(super) fn for_metadata(&self, metadata: &[u8]) -> Option<Value> {
        let metadata: Value = serde_json::from_slice(metadata).ok()?;
        let Some(containers) = metadata["Containers"].as_array() else {
            return Some(self.container(&metadata).unwrap_or_else(|| json!({})));
        };
        let started = containers.iter().filter_map(|container| {
            let id = container["DockerId"].as_str()?.to_owned();
            Some((id, self.container(container).unwrap_or_else(|| json!({}))))
        });
        Some(Value::Object(started.collect()))
    }

    /// Returns `None` for a container that is not running.
    fn container(&self, metadata: &Value) -> Option<Value> {
        let id = ContainerId::parse(metadata["DockerId"].as_str()?)?;
        let sample = Sample::read(self.runtime.usage(&id)?);
        let mut samples = self.previous.lock();
        samples.retain(|_, sample| sample.at.elapsed().is_ok_and(|age| age < RETENTION));
        let mut stats = sample.describe(samples.get(&id));
        stats["id"] = id.to_string().into();
        stats["name"] = metadata["DockerName"].clone();
        samples.insert(id, sample);
        Some(stats)
    }
}

impl Sample {
    fn read(usage: Usage) -> Self {
        let process = usage
            .processes
            .first()
            .and_then(|pid| Process::new(*pid).ok());
        let devices = process.and_then(|process| process.dev_status().ok());
        Self {
            at: SystemTime::now(),
            host_cpu_nanoseconds: host_cpu_ticks().unwrap_or(0) * NANOSECONDS_PER_TICK,
            host_memory_bytes: Meminfo::current().map_or(0, |memory| memory.mem_total),
            networks: networks(devices.unwrap_or_default()),
            usage,
        }
    }

    fn describe(&self, previous: Option<&Self>) -> Value {
        let usage = &self.usage;
        let time = |sample: &Self| humantime::format_rfc3339_nanos(sample.at).to_string();
        let disk = usage
            .disk_bytes
            .into_iter()
            .flat_map(|(read, written)| [("Read", read), ("Write", written)]);
        let disk = disk.map(
            |(operation, bytes)| json!({"major": 0, "minor": 0, "op": operation, "value": bytes}),
        );
        let mut stats = json!({
            "read": time(self),
            "preread": previous.map_or_else(|| NEVER.to_owned(), time),
            "num_procs": 0,
            "pids_stats": {"current": usage.processes.len()},
            "cpu_stats": self.cpu(),
            "precpu_stats": previous.map_or_else(|| json!({"cpu_usage": {"total_usage": 0}}), Self::cpu),
            "memory_stats": {
                "usage": usage.memory_bytes,
                "limit": usage.memory_limit_bytes.unwrap_or(self.host_memory_bytes),
                // Clients subtract these from `usage`, which already excludes the reclaimable cache.
                "stats": {"cache": 0, "inactive_file": 0, "total_inactive_file": 0},
            },
            "blkio_stats": {"io_service_bytes_recursive": Value::from_iter(disk)},
            "networks": self.networks,
        });
        if let Some(rates) = previous.and_then(|previous| self.network_rates(previous)) {
            stats["network_rate_stats"] = Value::Object(rates);
        }
        stats
    }

    fn cpu(&self) -> Value {
        json!({
            "cpu_usage": {"total_usage": self.usage.cpu_microseconds * 1000},
            "system_cpu_usage": self.host_cpu_nanoseconds,
            "online_cpus": std::thread::available_parallelism().map_or(1, NonZero::get),
        })
    }

    fn network_rates(&self, previous: &Self) -> Option<Map<String, Value>> {
        let milliseconds =
            u64::try_from(self.at.duration_since(previous.at).ok()?.as_millis()).ok()?;
        let rate = |counter: &str| {
            let total = |sample: &Self| {
                sample
                    .networks
                    .values()
                    .filter_map(|counters| counters.get(counter))
                    .sum::<u64>()
            };
            let rate =
                (total(self).saturating_sub(total(previous)) * 1000).checked_div(milliseconds)?;
            Some((format!("{counter}_per_sec"), rate.into()))
        };
        ["rx_bytes", "tx_bytes"].into_iter().map(rate).collect()
    }
}

/// Adds up the first line of /proc/stat as Docker does, idle time included.
fn host_cpu_ticks() -> Option<u64> {
    let cpu = KernelStats::current().ok()?.total;
    Some(cpu.user + cpu.nice + cpu.system + cpu.idle + cpu.iowait? + cpu.irq? + cpu.softirq?)
}

/// Returns the counters of each interface except loopback, by Docker's names.
fn networks(
    mut devices: HashMap<String, DeviceStatus>,
) -> BTreeMap<String, BTreeMap<&'static str, u64>> {
    devices.remove("lo");
    let counters = |device: DeviceStatus| {
        BTreeMap::from([
            ("rx_bytes", device.recv_bytes),
            ("rx_packets", device.recv_packets),
            ("rx_errors", device.recv_errs),
            ("rx_dropped", device.recv_drop),
            ("tx_bytes", device.sent_bytes),
            ("tx_packets", device.sent_packets),
            ("tx_errors", device.sent_errs),
            ("tx_dropped", device.sent_drop),
        ])
    };
    devices
        .into_iter()
        .map(|(name, device)| (name, counters(device)))
        .collect()
}

#[cfg(test)]
mod tests {
    use procfs::FromRead as _;
    use procfs::net::InterfaceDeviceStatus;

    use super::*;

    fn sample(second: u64, cpu_microseconds: u64, received: u64) -> Sample {
        let devices = format!(
            "Inter-|\n face |bytes\n lo: 9 0 0 0 0 0 0 0 9 0 0 0 0 0 0 0\n eth0: {received} 1 0 0 0 0 0 0 70 2 0 0 0 0 0 0\n"
        );
        Sample {
            at: SystemTime::UNIX_EPOCH + Duration::from_secs(second),
            usage: Usage {
                cpu_microseconds,
                memory_bytes: 4096,
                ..Usage::default()
            },
            host_cpu_nanoseconds: second * 100 * NANOSECONDS_PER_TICK,
            host_memory_bytes: 1 << 30,
            networks: networks(
                InterfaceDeviceStatus::from_read(devices.as_bytes())
                    .unwrap()
                    .0,
            ),
        }
    }

    #[test]
    fn dockers_formula_gives_the_cpu_share_between_two_requests() {
        let stats = sample(12, 1_500_000, 3000).describe(Some(&sample(10, 1_000_000, 1000)));
        let delta = |path: &str| {
            let [now, before] = ["cpu_stats", "precpu_stats"]
                .map(|key| stats[key].pointer(path).unwrap().as_u64().unwrap());
            now - before
        };
        assert_eq!(
            100 * delta("/cpu_usage/total_usage") / delta("/system_cpu_usage"),
            25
        );
        assert_eq!(stats["network_rate_stats"]["rx_bytes_per_sec"], 1000);
        assert_eq!(stats["networks"]["eth0"]["tx_packets"], 2);
        assert_eq!(stats["networks"]["lo"], Value::Null);
        assert_eq!(stats["memory_stats"]["limit"], 1 << 30);
    }

    #[test]
    fn the_first_response_has_no_previous_sample() {
        let stats = sample(10, 1, 1).describe(None);
        assert_eq!(stats["preread"], NEVER);
        assert_eq!(stats["network_rate_stats"], Value::Null);
    }
}
