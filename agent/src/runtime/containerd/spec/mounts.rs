//! The mounts in a container's OCI spec.

use std::path::Path;

use oci_spec::runtime::{Mount, MountBuilder};

use super::process::INIT;
use super::{Shared, SpecError, SpecInputs};
use crate::volumes::{Source, VolumeMount};

/// Destination, type, source, options.
const SYSTEM: [(&str, &str, &str, &[&str]); 7] = [
    ("/proc", "proc", "proc", &["nosuid", "noexec", "nodev"]),
    (
        "/dev",
        "tmpfs",
        "tmpfs",
        &["nosuid", "strictatime", "mode=755", "size=65536k"],
    ),
    (
        "/dev/pts",
        "devpts",
        "devpts",
        &[
            "nosuid",
            "noexec",
            "newinstance",
            "ptmxmode=0666",
            "mode=0620",
            "gid=5",
        ],
    ),
    (
        "/dev/shm",
        "tmpfs",
        "shm",
        &["nosuid", "noexec", "nodev", "mode=1777", "size=65536k"],
    ),
    (
        "/dev/mqueue",
        "mqueue",
        "mqueue",
        &["nosuid", "noexec", "nodev"],
    ),
    (
        "/sys",
        "sysfs",
        "sysfs",
        &["nosuid", "noexec", "nodev", "ro"],
    ),
    (
        "/sys/fs/cgroup",
        "cgroup",
        "cgroup",
        &["ro", "nosuid", "noexec", "nodev"],
    ),
];

/// The generated files that are mounted under `/etc`.
pub(in super::super) const FILES: [&str; 3] = ["hosts", "hostname", "resolv.conf"];

pub(super) fn mounts(of: &SpecInputs) -> Result<Vec<Mount>, SpecError> {
    let mut mounts = Vec::with_capacity(SYSTEM.len() + FILES.len() + of.volumes.len());
    for (destination, kind, source, options) in SYSTEM {
        let mut options = owned(options);
        let (mut kind, mut source) = (kind, source);
        // sysfs cannot be mounted for the host's network namespace here, so bind-mount the host's. Do not recurse,
        // because submounts would stay writable.
        if destination == "/sys" && !of.has_own_network() {
            (kind, source, options) = ("none", "/sys", owned(&["bind", "ro"]));
        }
        if ["/dev/shm", "/dev/mqueue"].contains(&destination) && of.memory == Shared::Host {
            (kind, source, options) = ("none", destination, owned(&["bind"]));
        }
        if of.privileged() && destination.starts_with("/sys") {
            options.retain(|option| option != "ro");
        }
        if let Some(size) = shared_memory(of).filter(|_| source == "shm") {
            options.retain(|option| !option.starts_with("size="));
            options.push(format!("size={size}m"));
        }
        mounts.push(mount(destination, kind, Path::new(source), options)?);
    }
    let system = mounts.len();
    let access = if of.has_readonly_root() { "ro" } else { "rw" };
    for file in FILES {
        let options = owned(&["rbind", "rprivate", access]);
        let source = of.files.join(file);
        mounts.push(mount(&format!("/etc/{file}"), "bind", &source, options)?);
    }
    for volume in of.volumes {
        mounts.push(of_volume(volume)?);
    }
    for underlay in of.underlays {
        let (destination, source) = (&underlay.container_path, &underlay.source);
        mounts.push(mount(
            destination,
            "bind",
            source,
            owned(&["bind", "rprivate"]),
        )?);
    }
    let tmpfs = of.definition.linux_parameters.iter();
    for tmpfs in tmpfs.flat_map(|linux| &linux.tmpfs) {
        let destination = tmpfs.container_path.as_deref().unwrap_or_default();
        // With crun, a later `exec` does not always override `noexec`.
        let mut options = owned(&["nosuid", "nodev", "noexec"]);
        options.retain(|default| {
            !tmpfs
                .mount_options
                .iter()
                .any(|own| *own == default["no".len()..])
        });
        options.extend(tmpfs.mount_options.iter().cloned());
        // Without a size, the kernel allows half of the host's memory.
        options.extend(
            tmpfs
                .size
                .filter(|mib| *mib > 0)
                .map(|mib| format!("size={mib}m")),
        );
        mounts.push(mount(destination, "tmpfs", Path::new("tmpfs"), options)?);
    }
    // A mount comes after those that contain it. The sort is stable, so the last mount at a path still wins.
    mounts[system..].sort_by_key(|mount| mount.destination().components().count());
    if of.has_init() {
        let options = owned(&["bind", "ro"]);
        mounts.push(mount(INIT, "bind", of.init, options)?);
    }
    Ok(mounts)
}

fn shared_memory(of: &SpecInputs) -> Option<i32> {
    of.definition.linux_parameters.as_ref()?.shared_memory_size
}

fn of_volume(volume: &VolumeMount) -> Result<Mount, SpecError> {
    let (kind, source, mut options) = match &volume.source {
        // runc remounts a read-only volume, which clears the flags that the NFS mount has on the host.
        Source::Efs {
            point, local: None, ..
        } => (
            "bind",
            point.as_path(),
            owned(&["rbind", "rprivate", "nodev", "nosuid"]),
        ),
        Source::Own(path) | Source::Host(path) | Source::Efs { point: path, .. } => {
            ("bind", path.as_path(), owned(&["rbind", "rprivate"]))
        }
        Source::FileSystem {
            kind,
            device,
            options,
        } => (kind.as_str(), Path::new(device), options.clone()),
    };
    if volume.read_only {
        options.push("ro".to_owned());
    }
    mount(&volume.container_path, kind, source, options)
}

fn mount(
    destination: &str,
    kind: &str,
    source: &Path,
    options: Vec<String>,
) -> Result<Mount, SpecError> {
    let mount = MountBuilder::default()
        .destination(destination)
        .typ(kind)
        .source(source)
        .options(options);
    Ok(mount.build()?)
}

fn owned(options: &[&str]) -> Vec<String> {
    options.iter().map(|option| (*option).to_owned()).collect()
}
