//! Linux-specific container settings.

use serde::{Deserialize, Serialize};

const CAPABILITIES: [&str; 38] = [
    "ALL",
    "AUDIT_CONTROL",
    "AUDIT_WRITE",
    "BLOCK_SUSPEND",
    "CHOWN",
    "DAC_OVERRIDE",
    "DAC_READ_SEARCH",
    "FOWNER",
    "FSETID",
    "IPC_LOCK",
    "IPC_OWNER",
    "KILL",
    "LEASE",
    "LINUX_IMMUTABLE",
    "MAC_ADMIN",
    "MAC_OVERRIDE",
    "MKNOD",
    "NET_ADMIN",
    "NET_BIND_SERVICE",
    "NET_BROADCAST",
    "NET_RAW",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_ADMIN",
    "SYS_BOOT",
    "SYS_CHROOT",
    "SYS_MODULE",
    "SYS_NICE",
    "SYS_PACCT",
    "SYS_PTRACE",
    "SYS_RAWIO",
    "SYS_RESOURCE",
    "SYS_TIME",
    "SYS_TTY_CONFIG",
    "SYSLOG",
    "WAKE_ALARM",
];
const MOUNT_OPTIONS: [&str; 38] = [
    "defaults",
    "ro",
    "rw",
    "suid",
    "nosuid",
    "dev",
    "nodev",
    "exec",
    "noexec",
    "sync",
    "async",
    "dirsync",
    "remount",
    "mand",
    "nomand",
    "atime",
    "noatime",
    "diratime",
    "nodiratime",
    "bind",
    "rbind",
    "unbindable",
    "runbindable",
    "private",
    "rprivate",
    "shared",
    "rshared",
    "slave",
    "rslave",
    "relatime",
    "norelatime",
    "strictatime",
    "nostrictatime",
    "mode",
    "uid",
    "gid",
    "nr_inodes",
    "nr_blocks",
];
const PERMISSIONS: [&str; 3] = ["read", "write", "mknod"];
const MAX_DEVICES: usize = 100;

#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LinuxParameters {
    /// Capabilities beyond Docker's set, by the kernel's names without `CAP_`.
    pub add: Vec<String>,
    /// Capabilities to remove from Docker's default set.
    pub drop: Vec<String>,
    pub devices: Vec<Device>,
    /// Whether to run an init process that reaps zombies and forwards signals.
    pub init_process_enabled: Option<bool>,
    /// The size of /dev/shm.
    pub shared_memory_mib: Option<u32>,
    pub tmpfs: Vec<Tmpfs>,
    pub max_swap_mib: Option<u32>,
    pub swappiness: Option<u32>,
}

/// A device of the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Device {
    pub host_path: String,
    pub container_path: Option<String>,
    /// `read`, `write` and `mknod`; all of them when empty.
    pub permissions: Vec<String>,
}

/// A tmpfs mount.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tmpfs {
    pub container_path: String,
    pub size_mib: u32,
    pub mount_options: Vec<String>,
}

impl LinuxParameters {
    pub(super) fn check(&self) -> Result<(), String> {
        let unknown = |name: &&String| !CAPABILITIES.contains(&name.as_str());
        if let Some(name) = self.add.iter().chain(&self.drop).find(unknown) {
            return Err(format!(
                "'linuxParameters.capabilities' has '{name}', which is not a capability; use names like NET_ADMIN, without CAP_."
            ));
        }
        if self.devices.len() > MAX_DEVICES || self.tmpfs.len() > MAX_DEVICES {
            return Err("'linuxParameters' may have at most 100 'devices' and 'tmpfs'.".to_owned());
        }
        for device in &self.devices {
            let paths = [Some(&device.host_path), device.container_path.as_ref()];
            if paths
                .into_iter()
                .flatten()
                .any(|path| !path.starts_with('/'))
            {
                return Err("'linuxParameters.devices' needs absolute paths.".to_owned());
            }
            let unknown = |name: &&String| !PERMISSIONS.contains(&name.as_str());
            if let Some(name) = device.permissions.iter().find(unknown) {
                return Err(format!(
                    "'linuxParameters.devices' has the permission '{name}'; valid permissions are read, write and mknod."
                ));
            }
        }
        for tmpfs in &self.tmpfs {
            if !tmpfs.container_path.starts_with('/') {
                return Err(
                    "'linuxParameters.tmpfs' needs an absolute 'containerPath' and a 'size' in MiB."
                        .to_owned(),
                );
            }
            let name = |option: &str| option.split('=').next().unwrap_or_default().to_owned();
            let mut names = tmpfs.mount_options.iter().map(|option| name(option));
            if let Some(name) = names.find(|name| !MOUNT_OPTIONS.contains(&name.as_str())) {
                return Err(format!(
                    "'linuxParameters.tmpfs' has the mount option '{name}', which ECS does not support."
                ));
            }
        }
        if self.swappiness.is_some_and(|value| value > 100) {
            return Err("'linuxParameters.swappiness' must be 0 to 100.".to_owned());
        }
        Ok(())
    }
}
