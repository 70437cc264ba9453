//! Builds a container's OCI runtime spec.
//!
//! A pure function of the task definition, the image configuration and the network attachment. Defaults match Docker's,
//! because images are built for Docker.

mod mounts;
mod process;
mod resources;
mod seccomp;

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use oci_spec::OciSpecError;
use oci_spec::image::ImageConfiguration;
use oci_spec::runtime::{
    Capability, Linux, LinuxBuilder, LinuxNamespace, LinuxNamespaceBuilder, LinuxNamespaceType,
    RootBuilder, Spec, SpecBuilder,
};
use roadstead_client::proto::ecs::ContainerDefinition;

use super::device::Granted;
use super::tmpfs::Underlay;
use super::user::User;
use crate::volumes::VolumeMount;

const MASKED_PATHS: [&str; 12] = [
    "/proc/acpi",
    "/proc/asound",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/sys/devices/virtual/powercap",
    "/sys/firmware",
];
const READONLY_PATHS: [&str; 5] = [
    "/proc/bus",
    "/proc/fs",
    "/proc/irq",
    "/proc/sys",
    "/proc/sysrq-trigger",
];

pub(super) use process::{capability, has_no_new_privileges};

/// An error building the OCI spec.
#[derive(Debug, thiserror::Error)]
pub(super) enum SpecError {
    #[error("no command specified: neither the container definition nor the image has one")]
    NoCommand,
    #[error("cannot build the runtime specification")]
    Build(#[from] OciSpecError),
}

/// A container's network namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Network<'a> {
    /// The host's namespace.
    Host,
    /// The namespace mounted at this path.
    Namespace(&'a Path),
    /// A new namespace with only loopback.
    None,
}

/// The PID or IPC namespace that a container uses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Shared {
    #[default]
    Own,
    Host,
    /// The namespace of the process with this PID.
    With(u32),
}

/// The inputs for a container's OCI spec.
#[derive(Debug, Clone)]
pub(super) struct SpecInputs<'a> {
    pub(super) definition: &'a ContainerDefinition,
    pub(super) image: &'a ImageConfiguration,
    pub(super) user: &'a User,
    pub(super) hostname: &'a str,
    pub(super) network: Network<'a>,
    pub(super) processes: Shared,
    pub(super) memory: Shared,
    pub(super) volumes: &'a [VolumeMount],
    pub(super) underlays: &'a [Underlay],
    pub(super) devices: &'a [Granted],
    /// All capabilities available on the host.
    pub(super) machine_capabilities: &'a [Capability],
    pub(super) apparmor_profile: Option<&'a str>,
    /// The init binary, run as `PROGRAM container-init -- COMMAND`.
    pub(super) init: &'a Path,
    pub(super) cgroup: &'a str,
    /// The task's limits, or 0. They are repeated in each container's cgroup, where language runtimes look for them.
    pub(super) task_cpu_units: u32,
    pub(super) task_memory_mib: u32,
    /// Whether the host uses cgroup v2.
    pub(super) unified: bool,
    /// Whether the host supports swap limits.
    pub(super) counts_swap: bool,
    /// The limit of open files.
    pub(super) open_files: u64,
    /// The agent's limit of processes and threads, if the machine can enforce one.
    pub(super) process_limit: Option<u32>,
    /// The directory that contains `hosts`, `hostname` and `resolv.conf`.
    pub(super) files: &'a Path,
}

impl SpecInputs<'_> {
    fn privileged(&self) -> bool {
        self.definition.privileged == Some(true)
    }

    fn has_readonly_root(&self) -> bool {
        self.definition.readonly_root_filesystem == Some(true)
    }

    fn has_init(&self) -> bool {
        let linux = self.definition.linux_parameters.as_ref();
        linux.is_some_and(|linux| linux.init_process_enabled == Some(true))
    }

    fn has_own_network(&self) -> bool {
        self.network != Network::Host
    }
}

/// Returns the specification of a container.
pub(super) fn spec(of: &SpecInputs) -> Result<Spec, SpecError> {
    let readonly = of.has_readonly_root();
    let root = RootBuilder::default().path("rootfs").readonly(readonly);
    let spec = SpecBuilder::default()
        .version("1.0.2")
        .root(root.build()?)
        .process(process::process(of)?)
        .mounts(mounts::mounts(of)?)
        .linux(linux(of)?);
    let mut spec = spec.build()?;
    // Always set this, because the builder has its own default hostname.
    spec.set_hostname(of.has_own_network().then(|| of.hostname.to_owned()));
    Ok(spec)
}

fn linux(of: &SpecInputs) -> Result<Linux, SpecError> {
    let mut linux = LinuxBuilder::default()
        .namespaces(namespaces(of)?)
        .cgroups_path(PathBuf::from(of.cgroup))
        .resources(resources::resources(of)?)
        .devices(
            of.devices
                .iter()
                .map(|device| device.device.clone())
                .collect::<Vec<_>>(),
        )
        .sysctl(sysctls(of));
    if of.privileged() {
        // The builder's defaults are not empty.
        linux = linux
            .masked_paths(Vec::<String>::new())
            .readonly_paths(Vec::<String>::new());
    } else {
        linux = linux
            .masked_paths(MASKED_PATHS.map(str::to_owned).to_vec())
            .readonly_paths(READONLY_PATHS.map(str::to_owned).to_vec());
        if of
            .definition
            .roadstead
            .as_ref()
            .is_none_or(|extensions| !extensions.seccomp_unconfined())
        {
            linux = linux.seccomp(seccomp::filter(&process::allowed(of))?);
        }
    }
    Ok(linux.build()?)
}

fn namespaces(of: &SpecInputs) -> Result<Vec<LinuxNamespace>, SpecError> {
    let own = |kind| LinuxNamespaceBuilder::default().typ(kind);
    let mut namespaces = vec![own(LinuxNamespaceType::Mount)];
    for (kind, name, shared) in [
        (LinuxNamespaceType::Pid, "pid", &of.processes),
        (LinuxNamespaceType::Ipc, "ipc", &of.memory),
    ] {
        match shared {
            Shared::Own => namespaces.push(own(kind)),
            Shared::Host => {}
            Shared::With(pid) => {
                namespaces.push(own(kind).path(format!("/proc/{pid}/ns/{name}")));
            }
        }
    }
    if of.has_own_network() {
        // As in Docker, only containers with their own network get their own hostname.
        namespaces.push(own(LinuxNamespaceType::Uts));
    }
    if of.unified {
        namespaces.push(own(LinuxNamespaceType::Cgroup));
    }
    match of.network {
        Network::Host => {}
        Network::Namespace(path) => {
            namespaces.push(own(LinuxNamespaceType::Network).path(path));
        }
        Network::None => namespaces.push(own(LinuxNamespaceType::Network)),
    }
    let built = namespaces.into_iter().map(LinuxNamespaceBuilder::build);
    Ok(built.collect::<Result<_, _>>()?)
}

/// As in Docker since version 20.10, any user in the container's own network may open any port and send pings.
const NETWORK_SYSCTLS: [(&str, &str); 2] = [
    ("net.ipv4.ip_unprivileged_port_start", "0"),
    ("net.ipv4.ping_group_range", "0 2147483647"),
];

fn sysctls(of: &SpecInputs) -> HashMap<String, String> {
    let own = NETWORK_SYSCTLS.iter().filter(|_| of.has_own_network());
    let own = own.map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    let declared = of.definition.system_controls.iter().map(|control| {
        let name = control.namespace.clone().unwrap_or_default();
        (
            name.replace('/', "."),
            control.value.clone().unwrap_or_default(),
        )
    });
    own.chain(declared).collect()
}

#[cfg(test)]
mod tests;
