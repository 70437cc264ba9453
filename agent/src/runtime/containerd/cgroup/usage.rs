//! Reads a container's resource usage from cgroup v1 or v2 counters.

use std::fs;
use std::path::Path;

use super::{Cgroups, PERIOD, counter};
use crate::runtime::Usage;
use crate::task::ContainerId;

/// cgroup v1 represents "no limit" as a huge number.
const NO_LIMIT: u64 = 1 << 60;

impl Cgroups {
    /// Reads a container's resource usage. Returns `None` if its cgroup or counters are missing.
    #[must_use]
    pub(in crate::runtime::containerd) fn usage(&self, id: &ContainerId) -> Option<Usage> {
        let group = self.path(id);
        let group = group.trim_start_matches('/');
        let read = |controller, file| self.read(controller, group, file);
        let number = |text: String| text.trim().parse::<u64>().ok();
        let (cpu_microseconds, memory, limit, files) = if self.unified {
            (
                counter(&read("", "cpu.stat")?, "usage_usec")?,
                read("", "memory.current").and_then(number),
                read("", "memory.max").and_then(number),
                "inactive_file",
            )
        } else {
            (
                number(read("cpuacct", "cpuacct.usage")?)? / 1000,
                read("memory", "memory.usage_in_bytes").and_then(number),
                read("memory", "memory.limit_in_bytes").and_then(number),
                "total_inactive_file",
            )
        };
        // Exclude the inactive page cache, which the kernel can reclaim.
        let statistics = read("memory", "memory.stat").unwrap_or_default();
        let files = counter(&statistics, files);
        let disks = if self.unified {
            "io.stat"
        } else {
            "blkio.throttle.io_service_bytes_recursive"
        };
        Some(Usage {
            cpu_microseconds,
            memory_bytes: memory.unwrap_or(0).saturating_sub(files.unwrap_or(0)),
            memory_limit_bytes: limit.filter(|limit| *limit < NO_LIMIT),
            unreclaimable_bytes: self.unreclaimable(memory.unwrap_or(0), &statistics),
            throttled_microseconds: self.throttled(id, group),
            processes: self.processes(id),
            disk_bytes: read("blkio", disks).map(|text| disk_bytes(&text)),
        })
    }

    /// The kernel counts a pause in the group whose limit caused it, which can be the task's. A period in which both pause it counts twice.
    fn throttled(&self, id: &ContainerId, group: &str) -> Option<u64> {
        let periods = |group: &str| {
            let statistics = self.read("cpu", group, "cpu.stat")?;
            counter(&statistics, "nr_throttled")
                .filter(|_| counter(&statistics, "nr_periods") > Some(0))
        };
        let both = [periods(group), periods(&self.group(Some(id.task())))];
        Some(both.into_iter().flatten().reduce(u64::saturating_add)? * PERIOD)
    }
}

/// Adds up the bytes read and written. Version 1 has lines such as `8:0 Read 5`, and version 2 `8:0 rbytes=5 wbytes=7`.
fn disk_bytes(text: &str) -> (u64, u64) {
    let (mut read, mut written) = (0, 0);
    for (device, counters) in text.lines().filter_map(|line| line.split_once(' ')) {
        // Skip LVM and RAID devices, whose I/O is also counted on the underlying disks.
        let below = fs::read_dir(Path::new("/sys/dev/block").join(device).join("slaves"));
        if below.is_ok_and(|mut disks| disks.next().is_some()) {
            continue;
        }
        let words: Vec<&str> = counters.split([' ', '=']).collect();
        for pair in words.windows(2) {
            match (pair[0], pair[1].parse::<u64>()) {
                ("Read" | "rbytes", Ok(bytes)) => read += bytes,
                ("Write" | "wbytes", Ok(bytes)) => written += bytes,
                _ => {}
            }
        }
    }
    (read, written)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_is_read_in_both_versions() {
        let used = |files: &[(&str, &str)]| {
            let root = tempfile::tempdir().unwrap();
            for (path, text) in files {
                let path = root.path().join(path);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text).unwrap();
            }
            let id = ContainerId::parse("a1-0").unwrap();
            Cgroups::below(root.path(), "rs").usage(&id)
        };
        let expected = Usage {
            cpu_microseconds: 1500,
            memory_bytes: 700,
            memory_limit_bytes: None,
            unreclaimable_bytes: 200,
            throttled_microseconds: Some(300_000),
            processes: vec![7, 8],
            disk_bytes: Some((6, 7)),
        };
        let second = [
            ("cgroup.controllers", "cpu memory"),
            (
                "rs/a1/a1-0/io.stat",
                "8:0 rbytes=5 wbytes=7 rios=1 wios=1\n8:16 rbytes=1 wbytes=0\n",
            ),
            ("rs/a1/a1-0/cpu.stat", "usage_usec 1500\nuser_usec 9\n"),
            ("rs/a1/a1-0/memory.current", "1000\n"),
            ("rs/a1/a1-0/memory.max", "max\n"),
            (
                "rs/a1/a1-0/memory.stat",
                "file 900\ninactive_file 300\nactive_file 500\n",
            ),
            ("rs/a1/cpu.stat", "nr_periods 9\nnr_throttled 3\n"),
            ("rs/a1/a1-0/cgroup.procs", "7\n8\n"),
        ];
        assert_eq!(used(&second), Some(expected.clone()));
        let first = [
            ("cpuacct/rs/a1/a1-0/cpuacct.usage", "1500999\n"),
            (
                "blkio/rs/a1/a1-0/blkio.throttle.io_service_bytes_recursive",
                "8:0 Read 5\n8:0 Write 7\n8:0 Total 12\n8:16 Read 1\nTotal 13\n",
            ),
            ("memory/rs/a1/a1-0/memory.usage_in_bytes", "1000\n"),
            (
                "memory/rs/a1/a1-0/memory.limit_in_bytes",
                "9223372036854771712\n",
            ),
            (
                "memory/rs/a1/a1-0/memory.stat",
                "inactive_file 1\ntotal_inactive_file 300\ntotal_rss 100\ntotal_shmem 100\n",
            ),
            ("cpu/rs/a1/a1-0/cpu.stat", "nr_periods 9\nnr_throttled 3\n"),
            ("memory/rs/a1/a1-0/cgroup.procs", "7\n8\n"),
        ];
        assert_eq!(used(&first), Some(expected));
        assert_eq!(used(&[]), None);
    }
}
