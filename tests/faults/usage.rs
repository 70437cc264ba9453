//! Samples the roles' memory, descriptors, threads and disk use, in a run that restarts no role.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::Context as _;

use crate::history::seconds;
use crate::schedule::{HOSTS, SERVERS};
use crate::testbed::Testbed;

/// A small disk has small limits, so that a run can reach them.
pub(crate) const SERVER_DISK_MIB: u64 = 512;

/// Data that a server retains for longer than a run lasts. It may grow up to its limit in docs/reference/limits.md.
pub(crate) struct Retained {
    pub resource: &'static str,
    path: &'static str,
    pub max_mib: u64,
}

pub(crate) const RETAINED: [Retained; 4] = [
    Retained {
        resource: "audit log in MiB",
        path: "audit",
        max_mib: SERVER_DISK_MIB * 4 / 100,
    },
    Retained {
        resource: "action log in MiB",
        path: "actions",
        max_mib: 64,
    },
    Retained {
        resource: "container logs in MiB",
        path: "logs",
        max_mib: SERVER_DISK_MIB / 10,
    },
    Retained {
        resource: "metrics in MiB",
        path: "metrics.redb",
        max_mib: SERVER_DISK_MIB / 10,
    },
];

pub(crate) fn watch(testbed: &Testbed) -> anyhow::Result<()> {
    while testbed.time_is_up.pace(seconds(15)) {
        for host in HOSTS {
            let samples =
                sample(testbed, host).with_context(|| format!("cannot measure host {host}"))?;
            let usage = &mut testbed.history().usage;
            for (resource, sample) in samples {
                usage.entry((host, resource)).or_default().push(sample);
            }
        }
    }
    Ok(())
}

fn sample(testbed: &Testbed, number: usize) -> anyhow::Result<Vec<(&'static str, u64)>> {
    let mut host = testbed.host(number);
    let pid = host.processes().next().context("it has no role")?.pid()?;
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let field = |name: &str| {
        let value = status.lines().find_map(|line| {
            line.strip_prefix(name)?
                .split_whitespace()
                .next()?
                .parse::<u64>()
                .ok()
        });
        value.with_context(|| format!("its status has no {name}"))
    };
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"))?.count();
    let mut samples = vec![
        ("memory in MiB", field("RssAnon:")? >> 10),
        ("threads", field("Threads:")?),
        ("descriptors", descriptors.try_into()?),
    ];
    let mut other_bytes = host.used_bytes()?;
    if SERVERS.contains(&number) {
        for retained in &RETAINED {
            let bytes = allocated_bytes(&host.data_directory("controlplane").join(retained.path));
            other_bytes = other_bytes.saturating_sub(bytes);
            samples.push((retained.resource, bytes >> 20));
        }
    }
    samples.push(("disk in MiB", other_bytes >> 20));
    Ok(samples)
}

/// Skips the files that are deleted meanwhile.
fn allocated_bytes(path: &Path) -> u64 {
    let own = fs::symlink_metadata(path).map_or(0, |metadata| metadata.blocks() * 512);
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    own + entries
        .map(|entry| allocated_bytes(&entry.path()))
        .sum::<u64>()
}
