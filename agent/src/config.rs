//! What an agent is told at its start, and the names that follow from it.
//!
//! Everything that an agent leaves on a machine carries its `name`, so that several agents can
//! share one machine and `remove` can find what belongs to which.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use crate::end_notice::EndNotice;
use crate::runtime::containerd::is_registry;
use crate::subnet::Subnet;

/// The kernel takes 15 bytes for an interface's name, and the bridge adds one digit.
const LONGEST_NAME: usize = 14;

/// The highest process limit that the kernel accepts (`PID_MAX_LIMIT`).
pub(crate) const MAX_PROCESS_LIMIT: u32 = 4_194_304;

/// Which containerd runs the containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Containerd {
    /// One that somebody else looks after, by its socket.
    Socket(PathBuf),
    /// One with a root, state and socket of its own, which the agent starts and starts again when it
    /// dies. It outlives the agent and is found again by the next one.
    Own,
}

/// What an agent is told at its start.
#[derive(Debug, Clone)]
pub struct Config {
    /// Tells apart the agents of one machine: names its bridge, nftables table, cgroup parent,
    /// containerd namespace and the directory of its network namespaces.
    pub name: String,
    /// The cluster that the container instance joins.
    pub cluster: String,
    /// Keeps the identity, the tasks' records and logs, and the root of a containerd of its own.
    pub data_dir: PathBuf,
    /// Where others reach the ports of this instance's tasks.
    pub address: IpAddr,
    /// The addresses of this host on which host ports are open; all of them when empty.
    pub publish_addresses: Vec<Ipv4Addr>,
    pub containerd: Containerd,
    /// Where containers get their addresses; chosen by the routes of this host when absent.
    pub subnet: Option<Subnet>,
    /// Where dynamic host ports come from.
    pub dynamic_ports: RangeInclusive<u16>,
    /// A `config.json` as `docker login` writes it; pulls use its credentials, and ask the helpers that it names.
    pub registry_auth: Option<PathBuf>,
    /// The credentials for ECR, and the metadata service if this host is an EC2 instance.
    pub aws: roadstead_aws::Settings,
    pub metadata_access: crate::MetadataAccess,
    /// Registries, as `HOST` or `HOST:PORT`, that may have any certificate or speak plain HTTP. Those on loopback always may.
    pub insecure_registries: Vec<String>,
    /// 1024 for each core; what the machine has when absent.
    pub cpu_units: Option<u32>,
    /// What the machine has when absent.
    pub memory_mib: Option<u32>,
    /// The maximum number of processes and threads in each container, unless its `nproc` ulimit is higher.
    pub process_limit: u32,
    /// Host ports that no task may have.
    pub reserved_ports: Vec<u16>,
    /// The directories with CDI specifications of GPUs. A later directory overrides an earlier one.
    pub cdi_spec_dirs: Vec<PathBuf>,
    pub attributes: BTreeMap<String, String>,
    /// Between the stop signal and SIGKILL, for containers that do not say.
    pub stop_timeout: Duration,
    /// How long the log of a stopped task can still be read, and its record is kept; at most the
    /// newest 200 are. Default 1 h, as long as the control plane describes a stopped task.
    pub stopped_task_retention: Duration,
    /// How long an image stays that no container has. Imported ones stay until they are removed.
    pub image_retention: Duration,
    /// Beyond so many percent of the disk, unused images go before their time.
    pub image_share: u8,
    /// Stopped tasks go before their time where their logs could take more percent of the disk.
    pub stopped_task_share: u8,
    /// Where the host announces its end, so that it is drained in time; nowhere by default.
    pub end_notices: Vec<EndNotice>,
    /// Another OCI runtime in place of `runc`.
    pub oci_runtime: Option<PathBuf>,
    /// Run as `LOGGER container-logger DIRECTORY` beside each container; see
    /// [`container_logger`](crate::container_logger). Also run as `LOGGER agent resolver DIRECTORY`; see
    /// [`resolver`](crate::resolver()).
    pub logger: PathBuf,
}

/// Why an agent cannot work with its configuration.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum ConfigError {
    #[error(
        "name `{0}` must begin with a letter and have at most {LONGEST_NAME} of a-z, 0-9 and `-`"
    )]
    Name(String),
    #[error("{key} `{path}` is not an absolute path")]
    Relative { key: &'static str, path: String },
    #[error("dynamic_ports is an empty range")]
    NoPorts,
    #[error("process_limit: `{0}` must be between 1 and {MAX_PROCESS_LIMIT}")]
    ProcessLimit(u32),
    #[error("insecure_registries: `{0}` must be HOST or HOST:PORT, as in the names of its images")]
    Registry(String),
}

impl Config {
    /// Returns a configuration with the defaults of Roadstead for everything else.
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
            oci_runtime: None,
            logger,
        }
    }

    /// Tells whether an agent can work with it. [`run`](crate::run) checks too; who calls this first
    /// can refuse a bad value before anything is made.
    ///
    /// # Errors
    /// Fails with the key of the value that is wrong.
    pub fn check(&self) -> Result<(), ConfigError> {
        let letters = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let name = &self.name;
        if name.len() > LONGEST_NAME
            || !name.starts_with(|c: char| c.is_ascii_lowercase())
            || !name.chars().all(letters)
        {
            return Err(ConfigError::Name(name.clone()));
        }
        for (key, path) in [("data_dir", &self.data_dir), ("logger", &self.logger)] {
            if !path.is_absolute() {
                let path = path.display().to_string();
                return Err(ConfigError::Relative { key, path });
            }
        }
        if self.dynamic_ports.is_empty() {
            return Err(ConfigError::NoPorts);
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

    /// Holds sockets and network namespaces: short paths, and gone after a reboot as they are.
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

    #[test]
    fn a_relative_path_is_refused_by_its_key() {
        let mut config = config();
        config.logger = "ctl".into();
        let error = config.check().unwrap_err();
        assert_eq!(error.to_string(), "logger `ctl` is not an absolute path");
    }
}
