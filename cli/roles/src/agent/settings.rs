//! The agent's raw settings, and their conversion to its configuration.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::path::PathBuf;

use roadstead_agent::{Config, Containerd, MetadataAccess, TerminationNotice};
use roadstead_base::config::{self, ConfigError};
use roadstead_base::context::ContextFile;
use serde::{Deserialize, Serialize};

use crate::{absolute, invalid, socket_address};

pub(crate) const DEFAULT_DATA_DIR: &str = "/var/lib/roadstead/agent";
/// The default name set by `Config::new`.
pub(super) const DEFAULT_NAME: &str = "roadstead";
const MEBIBYTE: u64 = 1 << 20;

/// The settings, as written.
#[derive(Debug, Default, Clone, PartialEq, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Servers of the control plane; on the command line --endpoint.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) endpoints: Vec<String>,
    /// Cluster that the container instance joins; on the command line --cluster.
    #[arg(skip)]
    pub(crate) cluster: Option<String>,
    /// Name that distinguishes agents on the same host [default: roadstead].
    #[arg(long, env = "ROADSTEAD_NAME")]
    pub(crate) name: Option<String>,
    /// Data directory [default: /var/lib/roadstead/agent].
    ///
    /// Holds the agent's identity, task records, logs and volumes, and the state of its own containerd.
    #[arg(long, env = "ROADSTEAD_DATA_DIR")]
    pub(crate) data_dir: Option<PathBuf>,
    /// IP address at which other hosts reach this host's tasks [default: 127.0.0.1].
    #[arg(long, env = "ROADSTEAD_ADDRESS")]
    pub(crate) address: Option<String>,
    /// Open host ports only on this address [default: all addresses].
    ///
    /// Can be repeated. Include the value of --address, because load balancers connect to it.
    #[arg(
        long = "publish-address",
        env = "ROADSTEAD_PUBLISH_ADDRESSES",
        value_delimiter = ',',
        value_name = "ADDRESS"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) publish_addresses: Vec<String>,
    /// Socket of an existing containerd to use.
    ///
    /// By default, the agent starts its own containerd.
    #[arg(long, env = "ROADSTEAD_CONTAINERD", value_name = "SOCKET")]
    pub(crate) containerd: Option<PathBuf>,
    /// Subnet for containers in bridge network mode, such as 10.213.0.0/16.
    ///
    /// Defaults to a subnet to which this host has no route.
    #[arg(long, env = "ROADSTEAD_SUBNET")]
    pub(crate) subnet: Option<String>,
    /// Range for dynamic host ports [default: 49153-65535].
    #[arg(long, env = "ROADSTEAD_DYNAMIC_PORTS", value_name = "FIRST-LAST")]
    pub(crate) dynamic_ports: Option<String>,
    /// Docker config.json with registry credentials or credential helpers.
    #[arg(long, env = "ROADSTEAD_REGISTRY_AUTH", value_name = "FILE")]
    pub(crate) registry_auth: Option<PathBuf>,
    /// Allow plain HTTP or an unverified certificate for this registry.
    ///
    /// Can be repeated. Registries on loopback are always allowed.
    #[arg(
        long = "insecure-registry",
        env = "ROADSTEAD_INSECURE_REGISTRIES",
        value_delimiter = ',',
        value_name = "HOST[:PORT]"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) insecure_registries: Vec<String>,
    /// CPU units to offer to tasks, at 1024 per core [default: all cores].
    #[arg(long, env = "ROADSTEAD_CPU_UNITS")]
    pub(crate) cpu_units: Option<u32>,
    /// Memory to offer to tasks, such as 4GiB [default: all but a reserve for the system].
    #[arg(long, env = "ROADSTEAD_MEMORY", value_name = "SIZE")]
    pub(crate) memory: Option<String>,
    /// Maximum number of processes and threads in each container [default: 16384].
    ///
    /// A container with a higher `nproc` ulimit gets that limit instead.
    #[arg(long, env = "ROADSTEAD_PROCESS_LIMIT", value_name = "COUNT")]
    pub(crate) process_limit: Option<u32>,
    /// Host port that tasks cannot use [default: 22, 2375, 2376, 51678, 51679].
    ///
    /// Can be repeated. Your list replaces the default.
    #[arg(
        long = "reserved-port",
        env = "ROADSTEAD_RESERVED_PORTS",
        value_delimiter = ','
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) reserved_ports: Vec<u16>,
    /// Directory with CDI specifications of GPUs [default: /etc/cdi, /var/run/cdi].
    ///
    /// Can be repeated. Your list replaces the default, and a later directory overrides an earlier one.
    #[arg(
        long = "cdi-spec-dir",
        env = "ROADSTEAD_CDI_SPEC_DIRS",
        value_name = "DIR",
        value_delimiter = ','
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) cdi_spec_dirs: Vec<PathBuf>,
    /// Attribute of the container instance, for placement constraints.
    ///
    /// Can be repeated.
    #[arg(
        long = "attribute",
        env = "ROADSTEAD_ATTRIBUTES",
        value_delimiter = ',',
        value_name = "NAME=VALUE"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) attributes: Vec<String>,
    /// Time between a container's stop signal and SIGKILL [default: 30s].
    ///
    /// A container's own `stopTimeout` overrides this setting.
    #[arg(long, env = "ROADSTEAD_STOP_TIMEOUT", value_name = "DURATION")]
    pub(crate) stop_timeout: Option<String>,
    /// How long to keep the logs of stopped tasks [default: 1h].
    ///
    /// The agent keeps at most the newest 200 stopped tasks.
    #[arg(
        long,
        env = "ROADSTEAD_STOPPED_TASK_RETENTION",
        value_name = "DURATION"
    )]
    pub(crate) stopped_task_retention: Option<String>,
    /// How long to keep unused images [default: 1d].
    ///
    /// Imported images stay until you run `ctl image delete`.
    #[arg(long, env = "ROADSTEAD_IMAGE_RETENTION", value_name = "DURATION")]
    pub(crate) image_retention: Option<String>,
    /// Maximum share of the disk for images [default: 25%].
    ///
    /// Above this limit, unused images are deleted early. The limit counts the sizes that `ctl image list` shows.
    #[arg(long, env = "ROADSTEAD_IMAGE_SHARE", value_name = "PERCENT")]
    pub(crate) image_share: Option<String>,
    /// Maximum share of the disk for the logs of stopped tasks [default: 20%].
    #[arg(long, env = "ROADSTEAD_STOPPED_TASK_SHARE", value_name = "PERCENT")]
    pub(crate) stopped_task_share: Option<String>,
    /// Drain this host when this file exists.
    ///
    /// The file's first line is recorded as the reason.
    #[arg(long, env = "ROADSTEAD_END_NOTICE_FILE", value_name = "FILE")]
    pub(crate) end_notice_file: Option<PathBuf>,
    /// Drain this host when this program prints a line and exits with code 0.
    ///
    /// The agent runs the program every 2 seconds, without arguments or a shell.
    #[arg(long, env = "ROADSTEAD_END_NOTICE_COMMAND", value_name = "PROGRAM")]
    pub(crate) end_notice_command: Option<PathBuf>,
    /// Drain this host on a spot or Auto Scaling termination notice from this EC2 metadata service.
    ///
    /// On EC2, use 169.254.169.254:80. Off by default.
    #[arg(long, env = "ROADSTEAD_END_NOTICE_EC2", value_name = "ADDRESS:PORT")]
    pub(crate) end_notice_ec2: Option<String>,
    /// EC2 metadata service of this host [default: none].
    ///
    /// On EC2, use 169.254.169.254:80. The agent then pulls from ECR with the instance role, reports its zone and instance type, and
    /// drains the host before EC2 terminates it.
    #[arg(long, env = "ROADSTEAD_EC2_METADATA", value_name = "ADDRESS:PORT")]
    pub(crate) ec2_metadata: Option<String>,
    /// Tasks that may reach the host's metadata service: none, host or all.
    ///
    /// They can use the host's IAM role. `host` allows tasks in the host network mode. The default is `none` with --ec2-metadata,
    /// and otherwise `host`.
    #[arg(long, env = "ROADSTEAD_METADATA_ACCESS", value_name = "TASKS")]
    pub(crate) metadata_access: Option<String>,
    /// OCI runtime for new containers. The default is crun where it works, and otherwise runc.
    #[arg(long, env = "ROADSTEAD_OCI_RUNTIME", value_name = "BINARY")]
    pub(crate) oci_runtime: Option<PathBuf>,
    /// Shell command with which `ctl host patch` updates this host, as root [default: none].
    #[arg(long, env = "ROADSTEAD_UPDATE_COMMAND", value_name = "COMMAND")]
    pub(crate) update_command: Option<String>,
    /// Shell command with which `ctl host patch` reboots this host [default: none].
    ///
    /// Setting both commands allows global admins to run them.
    #[arg(long, env = "ROADSTEAD_REBOOT_COMMAND", value_name = "COMMAND")]
    pub(crate) reboot_command: Option<String>,
}

impl Settings {
    /// Applies the endpoints and cluster from flags and environment variables.
    pub(super) fn address_control_plane(&mut self, given: ContextFile) {
        if !given.endpoints.is_empty() {
            self.endpoints = given.endpoints;
        }
        self.cluster = given.cluster.or(self.cluster.take());
    }

    /// Validates the settings and builds the configuration.
    ///
    /// # Errors
    /// Returns an error that names the invalid key.
    pub(crate) fn resolve(&self) -> Result<Config, ConfigError> {
        let data_dir = self
            .data_dir
            .clone()
            .unwrap_or_else(|| DEFAULT_DATA_DIR.into());
        let data_dir = absolute("data_dir", &data_dir)?;
        let address = match &self.address {
            Some(text) => config::parse("address", text)?,
            None => IpAddr::V4(Ipv4Addr::LOCALHOST),
        };
        let cluster = self.cluster.clone().unwrap_or_else(|| "default".to_owned());
        // The shim starts this very binary as the logger of each container.
        let logger =
            std::env::current_exe().map_err(|cause| invalid("logger", "this binary", cause))?;
        let mut config = Config::new(cluster, data_dir, address, logger);
        if let Some(name) = &self.name {
            config.name.clone_from(name);
        }
        if let Some(socket) = &self.containerd {
            config.containerd = Containerd::Socket(absolute("containerd", socket)?);
        }
        if let Some(text) = &self.subnet {
            config.subnet = Some(config::parse("subnet", text)?);
        }
        if let Some(text) = &self.dynamic_ports {
            config.dynamic_ports = port_range(text)?;
        }
        if let Some(text) = &self.memory {
            config.memory_mib = Some(mebibytes(text)?);
        }
        if let Some(limit) = self.process_limit {
            config.process_limit = limit;
        }
        if let Some(text) = &self.stop_timeout {
            config.stop_timeout = config::duration("stop_timeout", text)?;
        }
        if let Some(text) = &self.image_retention {
            config.image_retention = config::duration("image_retention", text)?;
        }
        if let Some(text) = &self.stopped_task_retention {
            config.stopped_task_retention = config::duration("stopped_task_retention", text)?;
        }
        if let Some(text) = &self.image_share {
            config.image_share = config::percent("image_share", text)?;
        }
        if let Some(text) = &self.stopped_task_share {
            config.stopped_task_share = config::percent("stopped_task_share", text)?;
        }
        if !self.cdi_spec_dirs.is_empty() {
            config.cdi_spec_dirs = self
                .cdi_spec_dirs
                .iter()
                .map(|path| absolute("cdi_spec_dirs", path))
                .collect::<Result<_, _>>()?;
        }
        if !self.reserved_ports.is_empty() {
            config.reserved_ports.clone_from(&self.reserved_ports);
        }
        if let Some(file) = &self.registry_auth {
            config.registry_auth = Some(absolute("registry_auth", file)?);
        }
        config
            .insecure_registries
            .clone_from(&self.insecure_registries);
        config.oci_runtime.clone_from(&self.oci_runtime);
        [config.update_command, config.reboot_command] =
            [&self.update_command, &self.reboot_command]
                .map(|command| command.clone().filter(|text| !text.trim().is_empty()));
        if config.update_command.is_some() != config.reboot_command.is_some() {
            return Err(ConfigError::Role(
                "set both update_command and reboot_command, or neither".into(),
            ));
        }
        config.cpu_units = self.cpu_units;
        let published = self
            .publish_addresses
            .iter()
            .map(|text| config::parse("publish_addresses", text));
        config.publish_addresses = published.collect::<Result<_, _>>()?;
        config.aws = roadstead_aws::Settings::from_environment(config::ec2_metadata(
            self.ec2_metadata.as_deref(),
        )?);
        config.metadata_access = match &self.metadata_access {
            Some(text) => config::parse("metadata_access", text)?,
            None if self.ec2_metadata.is_some() => MetadataAccess::None,
            None => MetadataAccess::HostNetwork,
        };
        config.end_notices = self.end_notices()?;
        config.attributes = attributes(&self.attributes)?;
        config
            .check()
            .map_err(|cause| ConfigError::Role(cause.into()))?;
        Ok(config)
    }

    fn end_notices(&self) -> Result<Vec<TerminationNotice>, ConfigError> {
        let mut sources = Vec::new();
        if let Some(file) = &self.end_notice_file {
            sources.push(TerminationNotice::File(absolute("end_notice_file", file)?));
        }
        if let Some(program) = &self.end_notice_command {
            sources.push(TerminationNotice::Command(absolute(
                "end_notice_command",
                program,
            )?));
        }
        if let Some(text) = self.end_notice_ec2.as_ref().or(self.ec2_metadata.as_ref()) {
            let address = socket_address("end_notice_ec2", text, "169.254.169.254:80")?;
            sources.push(TerminationNotice::Spot(address));
        }
        // `end_notice_ec2` selects only the notices that are certain to end the instance.
        if self.end_notice_ec2.is_none() {
            sources.extend(
                config::ec2_metadata(self.ec2_metadata.as_deref())?
                    .map(|metadata| TerminationNotice::Rebalance(metadata.0)),
            );
        }
        Ok(sources)
    }
}

fn port_range(text: &str) -> Result<RangeInclusive<u16>, ConfigError> {
    let (first, last) = text.split_once('-').ok_or_else(|| {
        invalid(
            "dynamic_ports",
            text,
            "expected a range of the form FIRST-LAST",
        )
    })?;
    let first = config::parse::<u16>("dynamic_ports", first.trim())?;
    let last = config::parse::<u16>("dynamic_ports", last.trim())?;
    if first == 0 || first > last {
        return Err(invalid(
            "dynamic_ports",
            text,
            "the first port must be at least 1, and no higher than the last",
        ));
    }
    Ok(first..=last)
}

fn mebibytes(text: &str) -> Result<u32, ConfigError> {
    let mebibytes = config::bytes("memory", text)? / MEBIBYTE;
    match u32::try_from(mebibytes) {
        Ok(mebibytes @ 1..) => Ok(mebibytes),
        Ok(0) => Err(invalid("memory", text, "it must be at least 1MiB")),
        Err(cause) => Err(invalid("memory", text, cause)),
    }
}

fn attributes(texts: &[String]) -> Result<BTreeMap<String, String>, ConfigError> {
    let pairs = texts.iter().map(|text| {
        let (name, value) = text
            .split_once('=')
            .ok_or_else(|| invalid("attributes", text, "expected NAME=VALUE"))?;
        Ok((name.to_owned(), value.to_owned()))
    });
    pairs.collect()
}

#[cfg(test)]
mod tests;
