//! What this machine offers to tasks.

use std::collections::HashMap;
use std::num::NonZero;

use roadstead_client::proto::agent::Register;

use crate::config::Config;
use crate::task::LOG_DRIVERS;

const UNITS_PER_CORE: u32 = 1024;

/// Returns how the agent introduces itself: configured values first, the machine's otherwise.
pub(crate) fn register(config: &Config, container_instance_id: &str) -> Register {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let cores = u32::try_from(cores).unwrap_or(1);
    let meminfo = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let mut attributes = HashMap::from([
        ("ecs.os-type".to_owned(), "linux".to_owned()),
        ("ecs.os-family".to_owned(), "LINUX".to_owned()),
        ("ecs.cpu-architecture".to_owned(), architecture().to_owned()),
    ]);
    attributes.extend(config.attributes.clone());
    // Last: what the agent can do is not a matter of configuration.
    attributes.extend(capabilities().map(|name| (name, String::new())));
    // Load balancers on this host see containers connect from these addresses, and need them for security groups.
    attributes.extend(
        config
            .subnet
            .map(|subnet| ("roadstead.bridge-subnet".to_owned(), subnet.to_string())),
    );
    let host_name = nix::unistd::gethostname().unwrap_or_default();
    Register {
        volume_copies: Vec::new(),
        cluster: config.cluster.clone(),
        container_instance_id: container_instance_id.to_owned(),
        agent_version: env!("CARGO_PKG_VERSION").to_owned(),
        host_name: host_name.to_string_lossy().into_owned(),
        address: config.address.to_string(),
        cpu_units: config.cpu_units.unwrap_or(cores * UNITS_PER_CORE),
        memory_mib: config.memory_mib.unwrap_or_else(|| total_mib(&meminfo)),
        reserved_ports: config
            .reserved_ports
            .iter()
            .copied()
            .map(u32::from)
            .collect(),
        attributes: attributes.into_iter().collect(),
        network_namespace: roadstead_client::network_namespace(),
        // Each session adds the newest.
        network: None,
        gpu_ids: Vec::new(),
    }
}

/// Returns so many percent of a directory's disk in bytes; of one that cannot be seen, no limit.
pub(crate) fn share_of_disk(directory: &std::path::Path, percent: u8) -> u64 {
    let disk = nix::sys::statvfs::statvfs(directory);
    disk.map_or(u64::MAX, |disk| {
        disk.blocks() * disk.fragment_size() / 100 * u64::from(percent)
    })
}

/// Names what tasks may ask for that not every agent can do, in ECS's words. The scheduler looks for these, so
/// that an agent is not given what it would leave out.
fn capabilities() -> impl Iterator<Item = String> {
    let drivers = LOG_DRIVERS.iter();
    let drivers =
        drivers.map(|driver| format!("com.amazonaws.ecs.capability.logging-driver.{driver}"));
    let others = [
        // Tasks in network mode `awsvpc`.
        "ecs.capability.task-eni",
        // An imported image is found by its digest too.
        "roadstead.capability.image-by-digest",
        // Containers with `readonlyRootFilesystem` or `workingDirectory`.
        "roadstead.capability.root-filesystem",
        // Containers ask at 169.254.170.2 who they are.
        "roadstead.capability.task-endpoint",
        // Volumes, and what the ECS guide calls advanced parameters.
        "roadstead.capability.advanced-parameters",
        // A task is stopped when it exceeds its `ephemeralStorage`.
        "roadstead.capability.ephemeral-storage",
        // Tasks of several clusters can run here without seeing each other's short names and volumes.
        "roadstead.capability.shared-host",
        // Tasks of different VPCs cannot reach each other.
        "roadstead.capability.vpc",
        // Volumes with an `efsVolumeConfiguration`.
        "ecs.capability.efs",
        // The `roadstead` fields of task definitions.
        "roadstead.capability.extensions",
    ];
    drivers.chain(others.map(str::to_owned))
}

/// ECS's names of architectures.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "aarch64" => "arm64",
        other => other,
    }
}

/// Reads the whole memory from /proc/meminfo (proc(5)), in MiB.
fn total_mib(meminfo: &str) -> u32 {
    let line = meminfo
        .lines()
        .find_map(|line| line.strip_prefix("MemTotal:"));
    let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    u32::try_from(kib.unwrap_or(0) / 1024).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_agent_can_do_is_among_its_attributes() {
        let address = std::net::Ipv4Addr::LOCALHOST.into();
        let mut config = Config::new("default".into(), "/data".into(), address, "/ctl".into());
        let own = |value: &str| ("stack".to_owned(), value.to_owned());
        config.attributes = [own("prod")].into();
        let attributes = register(&config, "a1").attributes;
        for (name, value) in [
            ("stack", "prod"),
            ("ecs.os-type", "linux"),
            ("ecs.capability.task-eni", ""),
            ("roadstead.capability.image-by-digest", ""),
            ("com.amazonaws.ecs.capability.logging-driver.json-file", ""),
            ("com.amazonaws.ecs.capability.logging-driver.awslogs", ""),
        ] {
            assert_eq!(
                attributes.get(name).map(String::as_str),
                Some(value),
                "{name}"
            );
        }
    }

    #[test]
    fn memory_is_read_in_mib() {
        assert_eq!(
            total_mib("MemTotal:       16384000 kB\nMemFree: 1 kB\n"),
            16000
        );
        assert_eq!(total_mib(""), 0);
    }
}
