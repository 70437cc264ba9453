//! The capabilities that this machine can give. A container inherits containerd's bounding set, and the agent's own containerd
//! inherits the agent's.

use nix::unistd::Pid;
use oci_spec::runtime::Capability;
use procfs::ProcResult;
use procfs::process::Process;
use roadstead_client::proto::ecs::ContainerDefinition;
use rustix::thread::CapabilitySet;

use super::spec::capability;

pub(super) fn of_machine() -> Vec<Capability> {
    bounding_set(Process::myself()).map_or_else(Vec::new, list)
}

/// Returns the bounding set of a process, or `None` if it has exited.
pub(super) fn of_process(pid: Pid) -> Option<Vec<Capability>> {
    bounding_set(Process::new(pid.as_raw())).map(list)
}

pub(super) fn has_fewer_than_agent(pid: Pid) -> bool {
    let sets = bounding_set(Process::new(pid.as_raw())).zip(bounding_set(Process::myself()));
    sets.is_some_and(|(other, own)| !other.contains(own))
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

fn bounding_set(process: ProcResult<Process>) -> Option<CapabilitySet> {
    let mask = process.ok()?.status().ok()?.capbnd?;
    Some(CapabilitySet::from_bits_retain(mask))
}

fn list(set: CapabilitySet) -> Vec<Capability> {
    set.iter_names()
        .filter_map(|(name, _)| capability(name))
        .collect()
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
        let held = list(CapabilitySet::from_bits_retain(0x100_0020_0001));
        assert_eq!(
            held,
            [
                Capability::Chown,
                Capability::SysAdmin,
                Capability::CheckpointRestore
            ]
        );
        assert_eq!(
            list(CapabilitySet::from_bits_retain(0x1ff_ffff_ffff)).len(),
            41
        );
        assert!(bounding_set(Process::myself()).is_some());
    }
}
