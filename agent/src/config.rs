//! Agent configuration, and the names and paths derived from it.
//!
//! Every resource that an agent creates on a host includes its `name`, so that several agents can share a host and
//! `remove` can tell their resources apart.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use crate::image_name::is_registry;
use crate::subnet::Subnet;

/// The desired set of a large instance can exceed tonic's 4 MiB default, because each task definition can be 64 KiB.
pub(crate) const MAX_MESSAGE_SIZE: usize = 256 << 20;

/// The kernel limits interface names to 15 bytes, and the bridge name appends one digit.
const MAX_NAME_LENGTH: usize = 14;

/// The highest process limit that the kernel accepts (`PID_MAX_LIMIT`).
pub(crate) const MAX_PROCESS_LIMIT: u32 = 4_194_304;

/// Which containerd runs the containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Containerd {
    /// An externally managed containerd at this socket.
    Socket(PathBuf),
    /// A containerd that the agent starts and restarts, with its own root, state and socket. It outlives the agent, and
    /// the next agent adopts it.
    Own,
}

/// The agent's startup configuration.
#[derive(Debug, Clone)]
pub struct Config {
    /// Distinguishes agents on the same host. Names the bridge, nftables table, cgroup parent, containerd namespace and
    /// network namespace directory.
    pub name: String,
    /// The cluster that the container instance joins.
    pub cluster: String,
    /// Stores the identity, task records, logs and the managed containerd's root.
    pub data_dir: PathBuf,
    /// The address at which clients reach the ports of this instance's tasks.
    pub address: IpAddr,
    /// The local addresses on which host ports are published. Empty means all.
    pub publish_addresses: Vec<Ipv4Addr>,
    pub containerd: Containerd,
    /// The subnet for container addresses. If `None`, it is chosen based on the host's routes.
    pub subnet: Option<Subnet>,
    /// The range of dynamically allocated host ports.
    pub dynamic_ports: RangeInclusive<u16>,
    /// A `config.json` written by `docker login`. Pulls use its credentials and credential helpers.
    pub registry_auth: Option<PathBuf>,
    /// The credentials for ECR, and the metadata service if this host is an EC2 instance.
    pub aws: roadstead_aws::Settings,
    pub metadata_access: crate::MetadataAccess,
    /// Registries (`HOST` or `HOST:PORT`) that may use an unverified certificate or plain HTTP. Loopback registries
    /// always may.
    pub insecure_registries: Vec<String>,
    /// CPU capacity, at 1024 units per core. Detected if `None`.
    pub cpu_units: Option<u32>,
    /// Memory capacity. Detected if `None`.
    pub memory_mib: Option<u32>,
    /// The maximum number of processes and threads in each container, unless its `nproc` ulimit is higher.
    pub process_limit: u32,
    /// Host ports that tasks cannot use.
    pub reserved_ports: Vec<u16>,
    /// The directories with CDI specifications of GPUs. A later directory overrides an earlier one.
    pub cdi_spec_dirs: Vec<PathBuf>,
    pub attributes: BTreeMap<String, String>,
    /// The default time between the stop signal and SIGKILL.
    pub stop_timeout: Duration,
    /// How long a stopped task's record and logs are retained, for at most the newest 200 tasks. The default of 1 h
    /// matches the control plane's retention.
    pub stopped_task_retention: Duration,
    /// How long unused images are retained. Imported images never expire.
    pub image_retention: Duration,
    /// The percentage of the disk above which unused images are deleted early.
    pub image_share: u8,
    /// Stopped tasks are deleted early if their logs could exceed this percentage of the disk.
    pub stopped_task_share: u8,
    /// Sources of termination notices, used to drain the host in time. Empty by default.
    pub end_notices: Vec<TerminationNotice>,
    /// The shell commands of `ctl host patch`. A host has both or neither.
    pub update_command: Option<String>,
    pub reboot_command: Option<String>,
    /// The OCI runtime. The default is crun where it works, and otherwise runc.
    pub oci_runtime: Option<PathBuf>,
    /// Run as `LOGGER container-logger DIRECTORY` beside each container; see
    /// [`container_logger`](crate::container_logger). Also run as `LOGGER agent resolver DIRECTORY`; see
    /// [`resolver`](crate::resolver()).
    pub logger: PathBuf,
}

/// An invalid agent configuration.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ConfigError {
    #[error(
        "name `{0}` must begin with a letter and have at most {MAX_NAME_LENGTH} of a-z, 0-9 and `-`"
    )]
    Name(String),
    #[error("process_limit: `{0}` must be between 1 and {MAX_PROCESS_LIMIT}")]
    ProcessLimit(u32),
    #[error("insecure_registries: `{0}` must be HOST or HOST:PORT, as in the names of its images")]
    Registry(String),
}

impl Config {
    /// Creates a configuration with default values for all other fields.
    #[must_use]
    pub fn new(cluster: String, data_dir: PathBuf, address: IpAddr, logger: PathBuf) -> Self {
        Self {
            name: "roadstead".to_owned(),
            cluster,
            data_dir,
            address,
            publish_addresses: Vec::new(),
            containerd: Containerd::Own,
            subnet: None,
            dynamic_ports: 49153..=65535,
            registry_auth: None,
            aws: roadstead_aws::Settings::default(),
            metadata_access: crate::MetadataAccess::HostNetwork,
            insecure_registries: Vec::new(),
            cpu_units: None,
            memory_mib: None,
            process_limit: 16_384,
            reserved_ports: vec![22, 2375, 2376, 51678, 51679],
            cdi_spec_dirs: vec!["/etc/cdi".into(), "/var/run/cdi".into()],
            attributes: BTreeMap::new(),
            stop_timeout: Duration::from_secs(30),
            stopped_task_retention: Duration::from_secs(3600),
            image_retention: Duration::from_secs(24 * 3600),
            image_share: 25,
            stopped_task_share: 20,
            end_notices: Vec::new(),
            update_command: None,
            reboot_command: None,
            oci_runtime: None,
            logger,
        }
    }

    /// Validates the configuration. [`run`](crate::run) also does so, but calling this first lets you reject a bad
    /// value before creating anything.
    ///
    /// # Errors
    /// The error names the invalid key.
    pub fn check(&self) -> Result<(), ConfigError> {
        let letters = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let name = &self.name;
        if name.len() > MAX_NAME_LENGTH
            || !name.starts_with(|c: char| c.is_ascii_lowercase())
            || !name.chars().all(letters)
        {
            return Err(ConfigError::Name(name.clone()));
        }

        if !(1..=MAX_PROCESS_LIMIT).contains(&self.process_limit) {
            return Err(ConfigError::ProcessLimit(self.process_limit));
        }
        let mut registries = self.insecure_registries.iter();
        if let Some(wrong) = registries.find(|name| !is_registry(name)) {
            return Err(ConfigError::Registry(wrong.clone()));
        }
        Ok(())
    }

    pub(crate) fn bridge(&self) -> String {
        format!("{}0", self.name)
    }

    /// The directory for sockets and network namespaces. Its path is short and, like them, it does not survive a
    /// reboot.
    pub(crate) fn run_dir(&self) -> PathBuf {
        PathBuf::from(format!("/run/{}-agent", self.name))
    }

    pub(crate) fn volumes_dir(&self) -> PathBuf {
        self.data_dir.join("volumes")
    }

    pub(crate) fn tasks_dir(&self) -> PathBuf {
        self.data_dir.join("tasks")
    }
}

/// The tasks that may reach the metadata service, and so use the host's IAM role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetadataAccess {
    /// The firewall cannot tell a task in the host's network from the agent, so such a task does not start.
    None,
    HostNetwork,
    All,
}

impl FromStr for MetadataAccess {
    type Err = std::io::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.to_ascii_lowercase().as_str() {
            "none" => Ok(Self::None),
            "host" => Ok(Self::HostNetwork),
            "all" => Ok(Self::All),
            _ => Err(std::io::Error::other("expected none, host or all")),
        }
    }
}

/// A source of host termination notices.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TerminationNotice {
    /// The notice is active while this file exists.
    File(PathBuf),
    /// The notice is active while this command succeeds and prints output.
    Command(PathBuf),
    /// The EC2 metadata service at this address announces a spot interruption or an Auto Scaling termination.
    Spot(SocketAddr),
    /// The same service recommends rebalancing. The instance may keep running indefinitely.
    Rebalance(SocketAddr),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> Config {
        let address = IpAddr::from([127, 0, 0, 1]);
        Config::new("c".into(), "/data".into(), address, "/bin/ctl".into())
    }

    #[test]
    fn defaults_are_accepted() {
        assert_eq!(config().check(), Ok(()));
    }

    #[test]
    fn a_name_that_the_kernel_could_not_take_is_refused() {
        for name in ["", "a-name-of-15-ch", "UPPER", "1st", "a/b", "a b"] {
            let mut config = config();
            name.clone_into(&mut config.name);
            assert_eq!(config.check(), Err(ConfigError::Name(name.to_owned())));
        }
    }

    #[test]
    fn a_registry_is_named_as_in_images() {
        let mut config = config();
        for (name, sound) in [
            ("10.0.0.1:5000", true),
            ("http://r:5000", false),
            ("r/x", false),
            ("10.0.0.0/8", false),
        ] {
            config.insecure_registries = vec![name.to_owned()];
            assert_eq!(config.check().is_ok(), sound, "{name}");
        }
    }
}
