//! Settings that ECS's task definitions cannot express. Most of them come from Compose files.
//!
//! The stored field names equal those of the API's JSON.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use super::validate::{CHECK_COMMANDS, is_check_command, refuse};
use super::volume::is_path;
use super::{ContainerDefinition, NetworkMode, NewTaskDefinition};
use crate::Rejection;
use crate::resources::Protocol;

/// The prefix of the secrets that are only used in `secret_templates`. A template refers to one as `{{NAME}}`.
pub const TEMPLATE_SECRET: &str = "ROADSTEAD_SECRET_";
/// In `extraHosts`, stands for the task's host.
pub const HOST_GATEWAY: &str = "host-gateway";
/// A container's label with the only TCP ports of its task that the other tasks of its networks can connect to.
pub const NETWORK_PORTS_LABEL: &str = "roadstead.network-ports";
pub const MAX_HOST_PORTS: usize = 1024;
const MAX_ENTRIES: usize = 100;
const MAX_EXPANDED_BYTES: usize = 128 << 10;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct TaskExtensions {
    pub max_runtime_seconds: Option<u32>,
    /// A service stops its tasks after this long without a request.
    pub idle_timeout_seconds: Option<u32>,
    /// Without one, a service replaces every task that exits.
    pub exit_policy: Option<ExitPolicy>,
    pub networks: Vec<NetworkMembership>,
    /// Container ports whose load balancer health checks do not decide the task's health.
    pub optional_ports: Vec<u16>,
    /// TCP ports that other tasks connect to. Without a health check, the task is ready once it listens on them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exposed_ports: Vec<u16>,
}

/// A service does not replace a task that exits with code 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ExitPolicy {
    /// How many failed tasks are replaced. `None` is unlimited.
    pub max_restarts: Option<u32>,
    /// A task that ran longer than this is replaced even after exit code 0.
    pub completion_window_seconds: Option<u32>,
}

/// Tasks of one cluster that name the same network can resolve and reach each other.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NetworkMembership {
    pub name: String,
    pub access: NetworkAccess,
    pub aliases: Vec<String>,
    /// The address that the aliases resolve to. If `None`, they resolve to the tasks' own addresses.
    pub virtual_address: Option<Ipv4Addr>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NetworkAccess {
    /// The task is in the default security group, whose rules decide all traffic beyond the network.
    Open,
    /// Only the network's tasks can connect to the task. Hosts and load balancers reach only its mapped and published ports.
    #[default]
    Isolated,
    /// In addition, the task can connect only to the network's tasks.
    Internal,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ContainerExtensions {
    /// In CPU units. Unlike `cpu`, it reserves nothing.
    pub cpu_limit: Option<u32>,
    pub process_limit: Option<u32>,
    pub stop_signal: Option<String>,
    /// Supplementary groups, by name or ID.
    pub groups: Vec<String>,
    pub seccomp_unconfined: Option<bool>,
    pub image_health_check: Option<ImageHealthCheck>,
    /// Seconds between health checks during the start period.
    pub health_start_interval: Option<u32>,
    pub host_ports: Vec<HostPort>,
    pub archives: Vec<FileArchive>,
    /// Variables whose values contain secrets.
    pub secret_templates: BTreeMap<String, String>,
    /// Names that resolve to the container's own address.
    pub own_names: Vec<String>,
    /// A health check command. The service's names lead only to the task in which it passes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub primary_check: Vec<String>,
    /// A health check command whose failure is reported, but does not stop the task.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warning_check: Vec<String>,
    /// Commands that run in the container before it gets its stop signal.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pre_stop: Vec<PreStopCommand>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PreStopCommand {
    /// The executable and its arguments.
    pub command: Vec<String>,
}

/// Uses the image's `HEALTHCHECK` with these overrides. Without a check, a container is healthy while it runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ImageHealthCheck {
    pub disabled: Option<bool>,
    pub interval: Option<u32>,
    pub timeout: Option<u32>,
    pub retries: Option<u32>,
    pub start_period: Option<u32>,
}

/// A port that an `awsvpc` task publishes on its own host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct HostPort {
    pub container_port: u16,
    /// 0 lets the agent choose.
    pub host_port: u16,
    pub udp: bool,
    pub address: Option<Ipv4Addr>,
}

/// Files that the agent unpacks before the container starts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FileArchive {
    pub container_path: String,
    pub read_only: bool,
    /// Unpack into this host path, which a mount point must mount. Without it, each container gets its own copy.
    pub host_path: Option<String>,
}

impl HostPort {
    #[must_use]
    pub fn protocol(&self) -> Protocol {
        if self.udp {
            Protocol::Udp
        } else {
            Protocol::Tcp
        }
    }
}

impl ContainerDefinition {
    /// Returns whether its agent reports a health status for it.
    #[must_use]
    pub fn reports_health(&self) -> bool {
        self.health_check.is_some()
            || self
                .advanced
                .extensions
                .as_ref()
                .is_some_and(|extensions| extensions.image_health_check.is_some())
    }
}

impl NewTaskDefinition {
    /// Returns the values of [`NETWORK_PORTS_LABEL`].
    pub fn network_ports(&self) -> impl Iterator<Item = &str> {
        let labels = self
            .containers
            .iter()
            .map(|container| &container.docker_labels);
        labels.filter_map(|labels| labels.get(NETWORK_PORTS_LABEL).map(String::as_str))
    }

    /// Checks Roadstead's labels. It is separate from `check`, because stored revisions can have any label.
    ///
    /// # Errors
    /// Fails if a label has a value that would not take effect.
    pub fn check_labels(&self) -> Result<(), Rejection> {
        let is_port = |port: &str| port.trim().parse::<NonZeroU16>().is_ok();
        let first = self.network_ports().next();
        if self
            .network_ports()
            .any(|ports| Some(ports) != first || !ports.split(',').all(is_port))
        {
            return Err(Rejection::client(format!(
                "The label {NETWORK_PORTS_LABEL} must list TCP ports, such as 8333,9000, and be equal on all containers that have it."
            )));
        }
        self.check_priority()
    }

    #[must_use]
    pub fn has_extensions(&self) -> bool {
        self.extensions.is_some() || self.container_extensions().next().is_some()
    }

    /// Returns the project in its labels, if it was converted from a Compose file.
    #[must_use]
    pub fn compose_project(&self) -> Option<&str> {
        let mut labels = self
            .containers
            .iter()
            .map(|container| &container.docker_labels);
        labels.find_map(|labels| Some(labels.get("com.docker.compose.project")?.as_str()))
    }

    #[must_use]
    pub fn networks(&self) -> &[NetworkMembership] {
        self.extensions
            .as_ref()
            .map_or(&[], |extensions| &extensions.networks)
    }

    #[must_use]
    pub fn exposed_ports(&self) -> &[u16] {
        self.extensions
            .as_ref()
            .map_or(&[], |extensions| &extensions.exposed_ports)
    }

    #[must_use]
    pub fn has_primary_check(&self) -> bool {
        self.container_extensions()
            .any(|extensions| !extensions.primary_check.is_empty())
    }

    #[must_use]
    pub fn has_pre_stop(&self) -> bool {
        self.container_extensions()
            .any(|extensions| !extensions.pre_stop.is_empty())
    }

    pub(crate) fn has_status_checks(&self) -> bool {
        self.has_primary_check()
            || self
                .container_extensions()
                .any(|extensions| !extensions.warning_check.is_empty())
    }

    pub fn host_ports(&self) -> impl Iterator<Item = &HostPort> {
        self.container_extensions()
            .flat_map(|extensions| &extensions.host_ports)
    }

    pub(super) fn container_extensions(&self) -> impl Iterator<Item = &ContainerExtensions> {
        self.containers
            .iter()
            .filter_map(|container| container.advanced.extensions.as_deref())
    }

    /// Copies the extensions of an earlier revision, for a client that cannot see them.
    pub fn inherit_extensions(&mut self, earlier: &Self) {
        if self.has_extensions() || self.network_mode != earlier.network_mode {
            return;
        }
        self.extensions.clone_from(&earlier.extensions);
        for container in &mut self.containers {
            let namesake = earlier
                .containers
                .iter()
                .find(|other| other.name == container.name);
            container.advanced.extensions =
                namesake.and_then(|other| other.advanced.extensions.clone());
        }
    }

    pub(super) fn check_extensions(&self) -> Result<(), Rejection> {
        let needs_address = !self.networks().is_empty() || self.host_ports().next().is_some();
        require(
            !needs_address || self.network_mode == NetworkMode::Awsvpc,
            "networks and hostPorts need networkMode awsvpc",
        )?;
        require(
            self.host_ports().count() <= MAX_HOST_PORTS,
            "hostPorts can have at most 1024 entries",
        )?;
        require(
            !self.has_primary_check() || self.network_mode == NetworkMode::Awsvpc,
            "primaryCheck needs networkMode awsvpc",
        )?;
        let mut taken = std::collections::BTreeSet::new();
        for port in self.host_ports() {
            require(
                port.container_port != 0,
                "hostPorts needs a containerPort from 1 to 65535",
            )?;
            require(
                port.host_port == 0 || taken.insert((port.udp, port.host_port)),
                &format!("hostPorts uses port {} twice", port.host_port),
            )?;
        }
        self.extensions
            .iter()
            .try_for_each(|extensions| extensions.check())?;
        self.containers
            .iter()
            .try_for_each(|container| self.check_container_extensions(container))
    }

    fn check_container_extensions(&self, container: &ContainerDefinition) -> Result<(), Rejection> {
        let Some(extensions) = &container.advanced.extensions else {
            return Ok(());
        };
        let lengths = [
            extensions.groups.len(),
            extensions.archives.len(),
            extensions.secret_templates.len(),
            extensions.own_names.len(),
        ];
        require(
            lengths.iter().all(|length| *length <= MAX_ENTRIES),
            "groups, archives, secretTemplates and ownNames can have at most 100 entries",
        )?;
        require(
            extensions
                .cpu_limit
                .is_none_or(|units| (10..=262_144).contains(&units)),
            "cpuLimit must be 10 to 262144 units",
        )?;
        require(
            extensions.process_limit != Some(0),
            "processLimit must be at least 1",
        )?;
        require(
            extensions.stop_signal.as_deref().is_none_or(is_signal),
            "stopSignal must be a signal, such as SIGINT",
        )?;
        for (field, command) in [
            ("primaryCheck", &extensions.primary_check),
            ("warningCheck", &extensions.warning_check),
        ] {
            require(
                command.is_empty() || (is_check_command(command) && command[0] != "NONE"),
                &format!("{field} must be {CHECK_COMMANDS}"),
            )?;
        }
        require(
            extensions.pre_stop.len() <= MAX_ENTRIES
                && extensions
                    .pre_stop
                    .iter()
                    .all(|hook| !hook.command.is_empty()),
            "preStop can have at most 100 entries, and each needs a command",
        )?;
        check_names(&extensions.own_names, "ownNames")?;
        for archive in &extensions.archives {
            require(
                is_path(&archive.container_path),
                "archives needs an absolute containerPath",
            )?;
            let is_mounted =
                |path: &String| self.writable_host_paths().any(|mounted| mounted == path);
            require(
                archive.host_path.as_ref().is_none_or(is_mounted),
                "archives has a hostPath that no container mounts for writing",
            )?;
        }
        let mut variables = BTreeMap::from_iter(
            container
                .advanced
                .secrets
                .iter()
                .map(|secret| (secret.name.clone(), String::new())),
        );
        expand_templates(&extensions.secret_templates, &mut variables)
            .or_else(|problem| require(false, &problem))
    }
}

impl TaskExtensions {
    fn check(&self) -> Result<(), Rejection> {
        require(
            self.max_runtime_seconds != Some(0),
            "maxRuntimeSeconds must be at least 1",
        )?;
        require(
            self.idle_timeout_seconds.is_none_or(|seconds| seconds >= 5),
            "idleTimeoutSeconds must be at least 5",
        )?;
        require(
            self.networks.len().max(self.exposed_ports.len()) <= MAX_ENTRIES,
            "exposedPorts and networks can have at most 100 entries",
        )?;
        for network in &self.networks {
            check_names(std::slice::from_ref(&network.name), "networks")?;
            require(
                network.aliases.len() <= MAX_ENTRIES,
                "networks can have at most 100 aliases each",
            )?;
            check_names(&network.aliases, "networks")?;
            let is_usable = |address: Ipv4Addr| {
                !(address.is_loopback()
                    || address.is_link_local()
                    || address.is_unspecified()
                    || address.is_multicast())
            };
            require(
                network.virtual_address.is_none_or(is_usable),
                "networks has a virtualAddress in a reserved range",
            )?;
        }
        Ok(())
    }
}

/// Replaces the `ROADSTEAD_SECRET_` variables with the variables that the templates make of them.
///
/// # Errors
/// Names the template that is invalid, but never a value.
pub fn expand_templates(
    templates: &BTreeMap<String, String>,
    variables: &mut BTreeMap<String, String>,
) -> Result<(), String> {
    if templates.is_empty() {
        return Ok(());
    }
    let secrets =
        BTreeMap::from_iter(variables.extract_if(.., |name, _| name.starts_with(TEMPLATE_SECRET)));
    let opening = format!("{{{{{TEMPLATE_SECRET}");
    for (name, template) in templates {
        if name.is_empty()
            || name.contains(['=', '\0'])
            || template.contains('\0')
            || !template.contains(&opening)
        {
            return Err(format!(
                "secretTemplates.{name} must be a variable whose value contains {opening}NAME}}}}"
            ));
        }
        let mut parts = template.split(&opening);
        let mut value = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let found = part.split_once("}}").and_then(|(secret, rest)| {
                Some((secrets.get(&format!("{TEMPLATE_SECRET}{secret}"))?, rest))
            });
            let (secret, rest) = found.ok_or_else(|| {
                format!(
                    "secretTemplates.{name} refers to a name that is not in the container's secrets"
                )
            })?;
            value.extend([secret, rest]);
            if value.len() > MAX_EXPANDED_BYTES {
                return Err(format!(
                    "secretTemplates.{name} expands to more than 128 KiB"
                ));
            }
        }
        variables.insert(name.clone(), value);
    }
    Ok(())
}

fn is_signal(text: &str) -> bool {
    const NAMES: &str = "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ \
        VTALRM PROF WINCH IO PWR SYS RTMIN RTMAX";
    let text = text.to_ascii_uppercase();
    let name = text.strip_prefix("SIG").unwrap_or(&text);
    let is_number = |digits: &str, max: u8| {
        digits
            .parse()
            .is_ok_and(|number| (1..=max).contains(&number))
    };
    match name.strip_prefix("RTMIN+").or(name.strip_prefix("RTMAX-")) {
        Some(offset) => is_number(offset, 30),
        None => is_number(name, 64) || NAMES.split(' ').any(|known| known == name),
    }
}

fn check_names(names: &[String], field: &str) -> Result<(), Rejection> {
    names.iter().try_for_each(|name| {
        require(
            super::advanced::is_hostname(name),
            &format!("{field} has '{name:.300}', which is not a valid host name"),
        )
    })
}

fn require(holds: bool, problem: &str) -> Result<(), Rejection> {
    if holds {
        Ok(())
    } else {
        refuse(format!("roadstead.{problem}."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_looks_like_a_reference_stays_text() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let templates = [pair("URL", "db://{{ROADSTEAD_SECRET_A}}@{{host}}")].into();
        let mut variables = [
            pair("ROADSTEAD_SECRET_A", "{{ROADSTEAD_SECRET_B}}"),
            pair("ROADSTEAD_SECRET_B", "b"),
        ]
        .into();
        expand_templates(&templates, &mut variables).unwrap();
        assert_eq!(
            variables,
            [pair("URL", "db://{{ROADSTEAD_SECRET_B}}@{{host}}")].into()
        );
        assert!(
            expand_templates(&templates, &mut variables)
                .unwrap_err()
                .contains("URL")
        );
    }
}
