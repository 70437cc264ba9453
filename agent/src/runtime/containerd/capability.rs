//! The capabilities that this machine can give. A container inherits containerd's bounding set, and the agent's own containerd
//! inherits the agent's.

use std::fs;

use nix::unistd::Pid;
use oci_spec::runtime::Capability;
use roadstead_client::proto::ecs::ContainerDefinition;

use super::spec::capability;

/// Indexed by the kernel's capability number (capabilities(7)).
const NAMES: [&str; 41] = [
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "KILL",
    "SETGID",
    "SETUID",
    "SETPCAP",
    "LINUX_IMMUTABLE",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_ADMIN",
    "NET_RAW",
    "IPC_LOCK",
    "IPC_OWNER",
    "SYS_MODULE",
    "SYS_RAWIO",
    "SYS_CHROOT",
    "SYS_PTRACE",
    "SYS_PACCT",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_NICE",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "MKNOD",
    "LEASE",
    "AUDIT_WRITE",
    "AUDIT_CONTROL",
    "SETFCAP",
    "MAC_OVERRIDE",
    "MAC_ADMIN",
    "SYSLOG",
    "WAKE_ALARM",
    "BLOCK_SUSPEND",
    "AUDIT_READ",
    "PERFMON",
    "BPF",
    "CHECKPOINT_RESTORE",
];

pub(super) fn of_machine() -> Vec<Capability> {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    in_bounding_set(&status)
}

/// Returns the bounding set of a process, or `None` if it has exited.
pub(super) fn of_process(pid: Pid) -> Option<Vec<Capability>> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    Some(in_bounding_set(&status))
}

pub(super) fn has_fewer_than_agent(pid: Pid) -> bool {
    of_process(pid).is_some_and(|held| !of_machine().iter().all(|own| held.contains(own)))
}

/// Returns the capabilities that a container cannot start without. `privileged` and `ALL` mean those that are available.
pub(super) fn required(definition: &ContainerDefinition) -> &[String] {
    let linux = definition.linux_parameters.as_ref();
    let capabilities = linux.and_then(|linux| linux.capabilities.as_ref());
    let added = capabilities.map_or(&[][..], |capabilities| &capabilities.add);
    if definition.privileged == Some(true) || added.iter().any(|name| name == "ALL") {
        return &[];
    }
    added
}

/// A container adds capabilities that containerd does not have.
#[derive(Debug, thiserror::Error)]
#[error(
    "this host does not allow containers to add {names}. Change linuxParameters.capabilities.add, or run \
     `systemctl edit {unit}` on the host, add `CapabilityBoundingSet={names}` under [Service], and restart the unit"
)]
pub(super) struct MissingCapabilities {
    names: String,
    unit: &'static str,
}

/// `unit` is the systemd unit that starts containerd.
pub(super) fn check(
    required: &[String],
    available: &[Capability],
    unit: &'static str,
) -> Result<(), MissingCapabilities> {
    let missing: Vec<String> = required
        .iter()
        .filter(|name| capability(name).is_some_and(|added| !available.contains(&added)))
        .map(|name| format!("CAP_{name}"))
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    let names = missing.join(" ");
    Err(MissingCapabilities { names, unit })
}

fn in_bounding_set(status: &str) -> Vec<Capability> {
    let mask = status.lines().find_map(|line| line.strip_prefix("CapBnd:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    let mask = mask.unwrap_or(0);
    let names = NAMES.iter().enumerate();
    let held = names.filter(|(number, _)| mask >> number & 1 == 1);
    held.filter_map(|(_, name)| capability(name)).collect()
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::{KernelCapabilities, LinuxParameters};

    use super::*;

    #[test]
    fn missing_capabilities_are_named_with_the_fix() {
        let add = |names: &str, privileged| {
            let definition = ContainerDefinition {
                privileged: Some(privileged),
                linux_parameters: Some(LinuxParameters {
                    capabilities: Some(KernelCapabilities {
                        add: names.split(' ').map(str::to_owned).collect(),
                        drop: Vec::new(),
                    }),
                    ..LinuxParameters::default()
                }),
                ..ContainerDefinition::default()
            };
            check(required(&definition), &[Capability::NetAdmin], "agent")
        };
        let error = add("SYS_TIME NET_ADMIN SYS_MODULE", false).unwrap_err();
        let fix = "`CapabilityBoundingSet=CAP_SYS_TIME CAP_SYS_MODULE`";
        assert!(error.to_string().contains(fix), "{error}");
        assert!(add("NET_ADMIN", false).is_ok());
        assert!(add("ALL SYS_TIME", false).is_ok());
        assert!(add("SYS_TIME", true).is_ok());
    }

    #[test]
    fn the_mask_of_the_kernel_is_read_by_its_numbers() {
        let held = in_bounding_set("CapEff:\t0\nCapBnd:\t0000010000200001\n");
        assert_eq!(
            held,
            [
                Capability::Chown,
                Capability::SysAdmin,
                Capability::CheckpointRestore
            ]
        );
        let all = in_bounding_set("CapBnd:\t000001ffffffffff\n");
        assert_eq!(all.len(), NAMES.len());
    }
}
