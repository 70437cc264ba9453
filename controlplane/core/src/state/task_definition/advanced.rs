//! Advanced container parameters, as the ECS guide calls them. They are stored and validated here, and applied by
//! agents.

use std::collections::BTreeSet;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::validate::refuse;
use super::{IpcMode, LinuxParameters, MountPoint, NetworkMode, NewTaskDefinition, VolumeFrom};
use crate::Rejection;

const MAX_ENVIRONMENT_FILES: usize = 10;
const MAX_IGNORED_EXIT_CODES: usize = 50;
/// Limit for each of the other lists.
const MAX_ENTRIES: usize = 100;
const MAX_HOSTNAME_LENGTH: usize = 253;
const ULIMITS: [&str; 15] = [
    "core",
    "cpu",
    "data",
    "fsize",
    "locks",
    "memlock",
    "msgqueue",
    "nice",
    "nofile",
    "nproc",
    "rss",
    "rtprio",
    "rttime",
    "sigpending",
    "stack",
];

/// An environment variable whose value comes from a secret or parameter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    pub name: String,
    /// The ARN of a secret or parameter, or its name.
    pub value_from: String,
}

/// Controls automatic restarts of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartPolicy {
    pub enabled: bool,
    pub ignored_exit_codes: Vec<i32>,
    /// Seconds that a container must have run for another restart; 300 when absent.
    pub restart_attempt_period: Option<u32>,
}

/// A process resource limit (getrlimit(2)). -1 means unlimited.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ulimit {
    pub name: String,
    pub soft: i32,
    pub hard: i32,
}

/// A line of `/etc/hosts`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostEntry {
    pub hostname: String,
    pub ip_address: String,
}

/// The state that a dependency must reach before the dependent container starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "UPPERCASE")]
pub enum ContainerCondition {
    Start,
    Complete,
    Success,
    Healthy,
}

impl ContainerCondition {
    /// Returns ECS's name for the condition.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerDependency {
    pub container: String,
    pub condition: ContainerCondition,
}

/// Optional container parameters. Unspecified fields are `None` or empty.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct AdvancedParameters {
    pub mount_points: Vec<MountPoint>,
    pub volumes_from: Vec<VolumeFrom>,
    pub secrets: Vec<Secret>,
    /// The ARNs of objects in S3.
    pub environment_files: Vec<String>,
    /// The secret with the name and password for the image's registry.
    pub repository_credentials: Option<String>,
    pub depends_on: Vec<ContainerDependency>,
    /// `NAME` or `NAME:ALIAS`.
    pub links: Vec<String>,
    pub start_timeout: Option<u32>,
    pub restart_policy: Option<RestartPolicy>,
    /// Whether all tasks of a deployment run the image that the first one found.
    pub version_consistency: Option<bool>,
    pub hostname: Option<String>,
    pub extra_hosts: Vec<HostEntry>,
    pub dns_servers: Vec<String>,
    pub dns_search_domains: Vec<String>,
    pub linux_parameters: Option<LinuxParameters>,
    pub ulimits: Vec<Ulimit>,
    /// Kernel parameter names and values, as for sysctl(8).
    pub system_controls: Vec<(String, String)>,
    pub privileged: Option<bool>,
    pub interactive: Option<bool>,
    pub pseudo_terminal: Option<bool>,
    pub docker_security_options: Vec<String>,
    pub disable_networking: Option<bool>,
    /// From `resourceRequirements`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gpus: Option<u32>,
    /// Makes the container its task's log router.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub firelens: Option<super::Firelens>,
    /// A container that has them is also exempt from ECS's limits on health checks, tmpfs sizes and host names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub extensions: Option<Box<super::extensions::ContainerExtensions>>,
}

impl AdvancedParameters {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Validates the parameters of `container`. `environment` holds its variable names.
    pub(super) fn check(
        &self,
        task: &NewTaskDefinition,
        container: &str,
        environment: &BTreeSet<&str>,
    ) -> Result<(), Rejection> {
        let invalid = |what: &str| {
            refuse(format!(
                "Invalid setting for container '{container}'. {what}"
            ))
        };
        let lists = [
            ("secrets", self.secrets.len()),
            ("links", self.links.len()),
            ("extraHosts", self.extra_hosts.len()),
            ("dnsServers", self.dns_servers.len()),
            ("dnsSearchDomains", self.dns_search_domains.len()),
            ("systemControls", self.system_controls.len()),
            ("ulimits", self.ulimits.len()),
            ("mountPoints", self.mount_points.len()),
        ];
        if let Some((name, _)) = lists.iter().find(|(_, length)| *length > MAX_ENTRIES) {
            return invalid(&format!("'{name}' may have at most {MAX_ENTRIES} entries."));
        }
        if task.network_mode != NetworkMode::Bridge && !self.links.is_empty() {
            return invalid(
                "'links' need networkMode bridge; containers with awsvpc reach each other on localhost.",
            );
        }
        if task.network_mode == NetworkMode::Awsvpc
            && self.extensions.is_none()
            && (self.hostname.is_some() || !self.extra_hosts.is_empty())
        {
            return invalid(
                "'hostname' and 'extraHosts' are not supported with networkMode awsvpc.",
            );
        }
        for secret in &self.secrets {
            let name = &secret.name;
            if name.is_empty() || name.contains('=') || secret.value_from.is_empty() {
                return invalid("Each of 'secrets' needs a 'name' without '=' and a 'valueFrom'.");
            }
            let same = self
                .secrets
                .iter()
                .filter(|secret| secret.name == *name)
                .count();
            if same > 1 || environment.contains(name.as_str()) {
                return invalid(&format!(
                    "The secret name must be unique and not shared with any new or existing environment variables set on the container, such as '{name}'."
                ));
            }
        }
        if self.environment_files.len() > MAX_ENVIRONMENT_FILES {
            return invalid("'environmentFiles' may have at most 10 files.");
        }
        let no_object = |arn: &&String| !arn.starts_with("arn:") || !arn.contains(":s3:");
        if let Some(arn) = self.environment_files.iter().find(no_object) {
            return invalid(&format!(
                "'environmentFiles' has '{arn}', which is not an ARN such as arn:aws:s3:::BUCKET/FILE.env."
            ));
        }
        if self.start_timeout.is_some_and(|seconds| seconds < 2) {
            return invalid("'startTimeout' must be at least 2 seconds.");
        }
        if let Some(policy) = &self.restart_policy {
            if policy.ignored_exit_codes.len() > MAX_IGNORED_EXIT_CODES {
                return invalid("'restartPolicy.ignoredExitCodes' may have at most 50 codes.");
            }
            let period = policy.restart_attempt_period;
            if period.is_some_and(|seconds| !(60..=1800).contains(&seconds)) {
                return invalid("'restartPolicy.restartAttemptPeriod' must be 60 to 1800 seconds.");
            }
        }
        if let Some(name) = &self.hostname
            && !is_hostname(name)
        {
            return invalid(&format!("'hostname' '{name}' is not a valid hostname."));
        }
        for entry in &self.extra_hosts {
            let is_gateway =
                self.extensions.is_some() && entry.ip_address == super::extensions::HOST_GATEWAY;
            if !is_hostname(&entry.hostname)
                || (!is_gateway && entry.ip_address.parse::<IpAddr>().is_err())
            {
                return invalid("Each of 'extraHosts' needs a 'hostname' and an 'ipAddress'.");
            }
        }
        if let Some(other) = self
            .dns_servers
            .iter()
            .find(|server| server.parse::<IpAddr>().is_err())
        {
            return invalid(&format!(
                "'dnsServers' has '{other}', which is not an IP address."
            ));
        }
        if let Some(other) = self
            .dns_search_domains
            .iter()
            .find(|domain| !is_hostname(domain))
        {
            return invalid(&format!(
                "'dnsSearchDomains' has '{other}', which is not a domain name."
            ));
        }
        for limit in &self.ulimits {
            let name = limit.name.as_str();
            if !ULIMITS.contains(&name) {
                return invalid(&format!(
                    "'ulimits' has '{name}'; valid names are {}.",
                    ULIMITS.join(", ")
                ));
            }
            let unlimited = |value: i32| if value < 0 { i32::MAX } else { value };
            if unlimited(limit.soft) > unlimited(limit.hard) {
                return invalid(&format!(
                    "The 'softLimit' of ulimit '{name}' must not exceed its 'hardLimit'."
                ));
            }
        }
        super::security_option::check(&self.docker_security_options)
            .or_else(|what| invalid(&what))?;
        for (name, _) in &self.system_controls {
            check_system_control(name, task).or_else(|what| invalid(&what))?;
        }
        if let Some(linux) = &self.linux_parameters {
            linux.check().or_else(|what| invalid(&what))?;
            if self.extensions.is_none() && linux.tmpfs.iter().any(|tmpfs| tmpfs.size_mib == 0) {
                return invalid(
                    "'linuxParameters.tmpfs' needs an absolute 'containerPath' and a 'size' in MiB.",
                );
            }
        }
        Ok(())
    }
}

/// Accepts only namespaced sysctls, which cannot affect the host or other tasks.
fn check_system_control(name: &str, task: &NewTaskDefinition) -> Result<(), String> {
    let dotted = name.replace('/', ".");
    let of_ipc = ["kernel.msg", "kernel.sem", "kernel.shm", "fs.mqueue."];
    if dotted.starts_with("net.") {
        return match task.network_mode {
            NetworkMode::Host => Err(format!(
                "'systemControls' '{name}' would change the host: it is not supported with networkMode host."
            )),
            NetworkMode::Bridge | NetworkMode::Awsvpc | NetworkMode::None => Ok(()),
        };
    }
    if of_ipc.iter().any(|prefix| dotted.starts_with(prefix)) {
        return match task.ipc_mode {
            Some(IpcMode::Host) => Err(format!(
                "'systemControls' '{name}' would change the host: it is not supported with ipcMode host."
            )),
            Some(IpcMode::Task | IpcMode::None) | None => Ok(()),
        };
    }
    Err(format!(
        "'systemControls' '{name}' belongs to the whole host; those of a container begin with net., kernel.msg, kernel.sem, kernel.shm or fs.mqueue."
    ))
}

pub(super) fn is_hostname(text: &str) -> bool {
    let allowed = |character: char| character.is_ascii_alphanumeric() || "-_.".contains(character);
    (1..=MAX_HOSTNAME_LENGTH).contains(&text.len()) && text.chars().all(allowed)
}
