//! Reads the host's memory and limits from /proc, and writes OOM scores there.

use std::fs;

use procfs::Meminfo;
use procfs::process::Process;

use super::policy::Host;
use crate::runtime::containerd::Totals;

pub(super) fn host(mut tasks: Totals, memory: &Meminfo) -> Host {
    tasks.memory_limit = tasks.memory_limit.min(memory.mem_total);
    // With a swappiness of 0, the kernel kills at a cgroup's limit instead of swapping.
    let swap =
        Some(memory.swap_free).filter(|free| *free > 0 && sysctl("vm/swappiness") != Some(0));

    Host {
        tasks,
        available_bytes: memory.mem_available.unwrap_or(0) + zfs_cache_bytes().unwrap_or(0),
        free_swap_bytes: swap.unwrap_or(0),
    }
}

/// ZFS has its own cache, which the kernel does not count as available.
fn zfs_cache_bytes() -> Option<u64> {
    let statistics = fs::read_to_string("/proc/spl/kstat/zfs/arcstats").ok()?;
    let value = |name| {
        statistics.lines().find_map(|line| {
            line.strip_prefix(name)?
                .split_whitespace()
                .last()?
                .parse::<u64>()
                .ok()
        })
    };
    value("size ")?.checked_sub(value("c_min ")?)
}

/// Returns the size by which the OOM killer ranks a process.
pub(super) fn process_bytes(process: i32) -> Option<u64> {
    let status = Process::new(process).ok()?.status().ok()?;
    Some((status.vmrss? + status.vmswap.unwrap_or(0)) * 1024)
}

pub(super) fn set_oom_score(process: i32, score: i32) {
    // The process may have exited, and a negative score needs CAP_SYS_RESOURCE.
    let write = |score: i32| fs::write(format!("/proc/{process}/oom_score_adj"), score.to_string());
    drop(write(score).or_else(|_| write(score.max(0))));
}

pub(super) fn sysctl(name: &str) -> Option<u64> {
    fs::read_to_string(format!("/proc/sys/{name}"))
        .ok()?
        .trim()
        .parse()
        .ok()
}
