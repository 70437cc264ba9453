//! Detects the host's resources and capabilities.

use std::collections::HashMap;
use std::num::NonZero;

use procfs::{Current as _, Meminfo};
use roadstead_client::proto::agent::Register;

use super::apparmor;
use crate::config::Config;
use crate::task::LOG_DRIVERS;

const UNITS_PER_CORE: u32 = 1024;

/// Builds the registration message. Configured values override detected ones.
pub(crate) fn register(config: &Config, container_instance_id: &str) -> Register {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let cores = u32::try_from(cores).unwrap_or(1);
    let detected_mib = Meminfo::current().map_or(0, |memory| total_mib(&memory));
    let mut attributes = HashMap::from([
        ("ecs.os-type".to_owned(), "linux".to_owned()),
        ("ecs.os-family".to_owned(), "LINUX".to_owned()),
        ("ecs.cpu-architecture".to_owned(), architecture().to_owned()),
    ]);
    attributes.extend(config.attributes.clone());
    // Added last, so that the configuration cannot override capabilities.
    attributes.extend(capabilities().map(|name| (name, String::new())));
    // Load balancers on this host see containers connect from these addresses, and need them for security groups.
    attributes.extend(
        config
            .subnet
            .map(|subnet| ("roadstead.bridge-subnet".to_owned(), subnet.to_string())),
    );
    // An EBS volume that is larger than every host's disk is rejected.
    let disk = Some(share_of_disk(&config.data_dir, 100)).filter(|bytes| *bytes != u64::MAX);
    attributes.extend(disk.map(|bytes| {
        (
            "roadstead.disk-gib".to_owned(),
            bytes.div_ceil(1 << 30).to_string(),
        )
    }));
    let host_name = nix::unistd::gethostname().unwrap_or_default();
    Register {
        volume_copies: Vec::new(),
        cluster: config.cluster.clone(),
        container_instance_id: container_instance_id.to_owned(),
        agent_version: env!("CARGO_PKG_VERSION").to_owned(),
        host_name: host_name.to_string_lossy().into_owned(),
        address: config.address.to_string(),
        cpu_units: config.cpu_units.unwrap_or(cores * UNITS_PER_CORE),
        memory_mib: config.memory_mib.unwrap_or(detected_mib),
        memory_reserve_mib: config
            .memory_mib
            .map_or_else(|| reserve_mib(detected_mib), |_| 0),
        reserved_ports: config
            .reserved_ports
            .iter()
            .copied()
            .map(u32::from)
            .collect(),
        attributes: attributes.into_iter().collect(),
        network_namespace: roadstead_client::network_namespace(),
        // Each session fills in the latest value.
        network: None,
        known_tasks: None,
        takes_fixed_names: true,
        gpu_ids: Vec::new(),
    }
}

/// Returns `percent` of the size of a directory's file system in bytes, or `u64::MAX` if the size is unknown.
pub(crate) fn share_of_disk(directory: &std::path::Path, percent: u8) -> u64 {
    let disk = nix::sys::statvfs::statvfs(directory);
    disk.map_or(u64::MAX, |disk| {
        disk.blocks() * disk.fragment_size() / 100 * u64::from(percent)
    })
}

/// Returns the agent's capabilities as ECS attribute names. The scheduler uses them to avoid placing a task on an agent
/// that would ignore some of its settings.
fn capabilities() -> impl Iterator<Item = String> {
    let drivers = LOG_DRIVERS.iter();
    let drivers =
        drivers.map(|driver| format!("com.amazonaws.ecs.capability.logging-driver.{driver}"));
    let others = [
        // Tasks in network mode `awsvpc`.
        "ecs.capability.task-eni",
        // Imported images can be referenced by digest.
        "roadstead.capability.image-by-digest",
        // Containers with `readonlyRootFilesystem` or `workingDirectory`.
        "roadstead.capability.root-filesystem",
        // The task endpoint at 169.254.170.2.
        "roadstead.capability.task-endpoint",
        // Volumes, and the "advanced parameters" of the ECS guide.
        "roadstead.capability.advanced-parameters",
        // A task is stopped when it exceeds its `ephemeralStorage`.
        "roadstead.capability.ephemeral-storage",
        // A task is stopped when it exceeds the size of its `configuredAtLaunch` volume.
        "roadstead.capability.volume-size",
        // Tasks of several clusters can run here without seeing each other's short names and volumes.
        "roadstead.capability.shared-host",
        // Tasks of different VPCs cannot reach each other.
        "roadstead.capability.vpc",
        // Volumes with an `efsVolumeConfiguration`.
        "ecs.capability.efs",
        // The `roadstead` fields of task definitions.
        "roadstead.capability.extensions",
        // `primaryCheck` and `warningCheck`.
        "roadstead.capability.status-checks",
        // `preStop` commands.
        "roadstead.capability.pre-stop",
        // A stopping task finishes its requests before it gets its signal.
        "roadstead.capability.drain",
        // Connections to a stopped task's address reach its service.
        "roadstead.capability.address-forwarding",
    ];
    let apparmor = apparmor::is_enabled().then_some("com.amazonaws.ecs.capability.apparmor");
    drivers.chain(others.into_iter().chain(apparmor).map(str::to_owned))
}

/// Returns the CPU architecture as named by ECS.
fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "aarch64" => "arm64",
        other => other,
    }
}

pub(crate) fn total_mib(memory: &Meminfo) -> u32 {
    u32::try_from(memory.mem_total >> 20).unwrap_or(u32::MAX)
}

/// Returns the memory that tasks leave to the system, containerd and Roadstead's roles.
pub(crate) fn reserve_mib(total_mib: u32) -> u32 {
    (total_mib / 16).clamp(256, 2048).min(total_mib / 4)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_attributes_include_the_agents_capabilities() {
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
    fn the_memory_of_this_host_is_detected() {
        let address = std::net::Ipv4Addr::LOCALHOST.into();
        let config = Config::new("default".into(), "/data".into(), address, "/ctl".into());
        assert!((64..1 << 26).contains(&register(&config, "a1").memory_mib));
    }
}
