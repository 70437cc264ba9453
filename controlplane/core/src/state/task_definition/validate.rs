//! Task definition validation, following "Task definition parameters" in the ECS guide.

use std::collections::BTreeSet;

use super::{ContainerDefinition, ContainerHealthCheck, NetworkMode, NewTaskDefinition};
use crate::state::placement::{Constraint, check_constraints};
use crate::state::tag;
use crate::{Cause, Rejection};

const MAX_STORAGE_GIB: u32 = 65_536;
const MAX_CONTAINERS: usize = 10;
const MAX_NAME_LENGTH: usize = 255;
/// The smallest hard limit, in MiB, that a container runtime accepts.
const MIN_MEMORY_MIB: u32 = 4;
const MAX_CPU_UNITS: u32 = 262_144;
/// Applies only to Fargate definitions.
const MAX_STOP_TIMEOUT: u32 = 120;

impl NewTaskDefinition {
    /// Checks everything that can be known before a task is placed.
    ///
    /// # Errors
    /// `ClientException` that names the field.
    pub fn check(&self) -> Result<(), Rejection> {
        if self.family.as_str().is_empty() {
            return refuse("Family should not be null or empty.");
        }
        if !is_name(self.family.as_str()) {
            return refuse("family must have 1 to 255 letters, digits, hyphens or underscores.");
        }
        if self.containers.is_empty() {
            return refuse("Container definitions should not be null or empty.");
        }
        if self.containers.len() > MAX_CONTAINERS {
            return refuse("containerDefinitions may have at most 10 containers.");
        }
        if !self.containers.iter().any(|container| container.essential) {
            return refuse(
                "Invalid 'containerDefinitions': at least one essential container must be specified.",
            );
        }
        for container in &self.containers {
            self.check_container(container)?;
        }
        self.check_uniqueness()?;
        self.check_firelens()?;
        self.check_extensions()?;
        if self
            .ephemeral_storage_gib
            .is_some_and(|gib| !(1..=MAX_STORAGE_GIB).contains(&gib))
        {
            return refuse("ephemeralStorage.sizeInGiB must be 1 to 65536.");
        }
        self.check_sums()?;
        self.check_volumes()?;
        self.check_order()?;
        self.check_fargate()?;
        let mut constraints = self.placement_constraints.iter();
        if !constraints.all(|constraint| matches!(constraint, Constraint::MemberOf(_))) {
            return refuse(
                "placementConstraints of a task definition must be memberOf; give distinctInstance to the service or to RunTask.",
            );
        }
        check_constraints(&[], &self.placement_constraints)?;
        tag::check(&self.tags)
    }

    fn check_container(&self, container: &ContainerDefinition) -> Result<(), Rejection> {
        let name = &container.name;
        if name.is_empty() {
            return refuse("Container.name should not be null or empty.");
        }
        if !is_name(name) {
            return refuse(
                "Container.name must have 1 to 255 letters, digits, hyphens or underscores.",
            );
        }
        let invalid =
            |what: &str| refuse(format!("Invalid setting for container '{name}'. {what}"));
        if container.image.is_empty() {
            return refuse("Container.image should not be null or empty.");
        }
        if container.image.len() > MAX_NAME_LENGTH {
            return invalid("'image' may have at most 255 characters.");
        }
        if container.cpu_units > MAX_CPU_UNITS {
            return invalid("'cpu' may be at most 262144 units.");
        }
        match (container.memory_mib, container.memory_reservation_mib) {
            (None, None) if self.memory_mib.is_none() => {
                return invalid(
                    "At least one of 'memory' or 'memoryReservation' must be specified.",
                )
                .map_err(|rejection| rejection.because(Cause::MissingMemory));
            }
            (Some(memory), Some(reservation)) if memory < reservation => {
                return invalid("The 'memory' must be greater than 'memoryReservation'.");
            }
            (Some(memory), _) if memory < MIN_MEMORY_MIB => {
                return invalid("'memory' must be at least 4 MiB.");
            }
            (Some(_) | None, Some(_) | None) => {}
        }

        if container
            .stop_timeout
            .is_some_and(|seconds| seconds > MAX_STOP_TIMEOUT)
            && self.requires_fargate()
        {
            return invalid("'stopTimeout' may be at most 120 seconds on Fargate.");
        }
        if container
            .environment
            .iter()
            .any(|(name, _)| name.is_empty() || name.contains('='))
        {
            return invalid("'environment' has a name that is empty or contains '='.");
        }
        if let Some(check) = &container.health_check {
            check_health_check(container, check)?;
        }
        if let Some(log) = &container.log_configuration {
            log.check(name)?;
        }
        let variables = container.environment.iter();
        let variables = variables.map(|(name, _)| name.as_str()).collect();
        container.advanced.check(self, name, &variables)?;
        let differs = |mapping: &super::PortMapping| {
            mapping.host_port != 0 && mapping.host_port != mapping.container_port
        };
        let mode = match self.network_mode {
            NetworkMode::Bridge => None,
            NetworkMode::Host => Some("host"),
            NetworkMode::Awsvpc => Some("awsvpc"),
            NetworkMode::None if container.port_mappings.is_empty() => None,
            NetworkMode::None => {
                return refuse("Networking mode 'none' cannot be used with port mappings.");
            }
        };
        if let Some(mode) = mode
            && container.port_mappings.iter().any(differs)
        {
            return refuse(format!(
                "When networkMode={mode}, the host ports and container ports in port mappings must match."
            ));
        }
        if container
            .port_mappings
            .iter()
            .any(|mapping| mapping.container_port == 0)
        {
            return invalid("'portMappings.containerPort' must be 1 to 65535.");
        }
        Ok(())
    }

    fn check_uniqueness(&self) -> Result<(), Rejection> {
        let mut names = BTreeSet::new();
        let mut host_ports = BTreeSet::new();
        for container in &self.containers {
            if !names.insert(&container.name) {
                return refuse(format!(
                    "Container.name '{}' is used twice.",
                    container.name
                ));
            }
            let mut container_ports = BTreeSet::new();
            for mapping in &container.port_mappings {
                if !container_ports.insert((mapping.protocol, mapping.container_port)) {
                    return refuse(format!(
                        "Invalid setting for container '{}'. 'portMappings' names container port {} twice.",
                        container.name, mapping.container_port
                    ));
                }
                if mapping.host_port != 0
                    && !host_ports.insert((mapping.protocol, mapping.host_port))
                {
                    return refuse(format!(
                        "Invalid setting for container '{}'. Host port {} is used twice.",
                        container.name, mapping.host_port
                    ));
                }
            }
        }
        Ok(())
    }

    fn check_sums(&self) -> Result<(), Rejection> {
        let sum = |amount: fn(&ContainerDefinition) -> u32| -> u64 {
            self.containers
                .iter()
                .map(|container| u64::from(amount(container)))
                .sum()
        };
        if let Some(cpu) = self.cpu_units {
            if !(128..=196_608).contains(&cpu) {
                return refuse("Invalid 'cpu' setting for task. It must be 128 to 196608 units.");
            }
            if sum(|container| container.cpu_units) > u64::from(cpu) {
                return refuse(
                    "Invalid 'cpu' setting for task. The sum of container cpu must not exceed it.",
                );
            }
        }
        if let Some(memory) = self.memory_mib {
            if memory < MIN_MEMORY_MIB {
                return refuse("Invalid 'memory' setting for task. It must be at least 4 MiB.");
            }
            // On Fargate, hard limits may add up to more than the task's limit, which still applies to all containers together.
            let fits_fargate = self.requires_compatibilities == ["FARGATE"]
                && self
                    .containers
                    .iter()
                    .all(|container| reserved_memory(container) <= memory)
                && sum(|container| container.memory_reservation_mib.unwrap_or(0))
                    <= u64::from(memory);
            if self.overcommits_memory() && !fits_fargate {
                return refuse(
                    "When you are using EC2 launch type, sum of container memory must not exceed task memory.",
                );
            }
        }
        Ok(())
    }

    /// Returns whether the containers' memory adds up to more than the task's.
    pub(crate) fn overcommits_memory(&self) -> bool {
        let total: u64 = self
            .containers
            .iter()
            .map(reserved_memory)
            .map(u64::from)
            .sum();
        self.memory_mib
            .is_some_and(|memory| total > u64::from(memory))
    }
}

pub(super) fn reserved_memory(container: &ContainerDefinition) -> u32 {
    container
        .memory_reservation_mib
        .or(container.memory_mib)
        .unwrap_or(0)
}

pub(super) const CHECK_COMMANDS: &str = r#"["CMD", WORD, ...], ["CMD-SHELL", LINE], ["HTTP", ":PORT/PATH"], ["TCP", ":PORT"] or ["GRPC", ":PORT"]"#;

pub(super) fn is_check_command(command: &[String]) -> bool {
    match command.first().map(String::as_str) {
        Some("CMD") => command.len() > 1,
        Some("CMD-SHELL") => command.len() == 2,
        Some("HTTP" | "TCP" | "GRPC") => is_port_probe_target(&command[1..]),
        // ECS also accepts a command without `CMD`. Any other word that starts with `CMD` is a typo.
        Some(word) => !word.is_empty() && !word.to_ascii_uppercase().starts_with("CMD"),
        None => false,
    }
}

fn check_health_check(
    container: &ContainerDefinition,
    check: &ContainerHealthCheck,
) -> Result<(), Rejection> {
    let name = &container.name;
    let invalid = |what: &str| {
        refuse(format!(
            "Invalid setting for container '{name}'. healthCheck.{what}"
        ))
    };
    if !is_check_command(&check.command) {
        return invalid(&format!("command must be {CHECK_COMMANDS}."));
    }
    if container.advanced.extensions.is_some()
        && check.interval.min(check.timeout).min(check.retries) > 0
    {
        return Ok(());
    }
    if !(5..=300).contains(&check.interval) {
        return invalid("interval must be 5 to 300 seconds.");
    }
    if !(2..=60).contains(&check.timeout) {
        return invalid("timeout must be 2 to 60 seconds.");
    }
    if !(1..=10).contains(&check.retries) {
        return invalid("retries must be 1 to 10.");
    }
    if check.start_period.is_some_and(|seconds| seconds > 300) {
        return invalid("startPeriod must be 0 to 300 seconds.");
    }
    Ok(())
}

/// `:PORT` or `:PORT/PATH`
fn is_port_probe_target(words: &[String]) -> bool {
    let [target] = words else { return false };
    let port = target
        .strip_prefix(':')
        .and_then(|rest| rest.split('/').next());
    let port = port.and_then(|port| port.parse::<u16>().ok());
    port.is_some_and(|port| port != 0) && !target.contains(char::is_whitespace)
}

/// Returns whether `text` is a name as ECS allows it: 1 to 255 letters, digits, `-` and `_`.
pub(crate) fn is_name(text: &str) -> bool {
    let allowed = |character: char| character.is_ascii_alphanumeric() || "-_".contains(character);
    (1..=MAX_NAME_LENGTH).contains(&text.len()) && text.chars().all(allowed)
}

pub(super) fn refuse<T>(message: impl Into<String>) -> Result<T, Rejection> {
    Err(Rejection::client(message))
}
