//! Identifies a process's network namespace, so that the control plane can tell which processes share ports.

use std::fs;

/// Returns an identifier that is shared by all processes in this network namespace and differs between hosts.
///
/// It includes the hostname, because most hosts have the same namespace inode number and cloned hosts share a machine
/// ID. Returns an empty string if the namespace cannot be read.
#[must_use]
pub fn network_namespace() -> String {
    let Ok(namespace) = fs::read_link("/proc/self/ns/net") else {
        return String::new();
    };
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let machine = read("/etc/machine-id");
    let host = read("/etc/hostname");
    format!("{}/{}/{}", host.trim(), machine.trim(), namespace.display())
}
