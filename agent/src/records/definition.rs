//! The on-disk format of a container definition.

use std::collections::BTreeMap;

use roadstead_client::proto::ecs;
use serde::{Deserialize, Serialize};

use super::advanced::{AdvancedParameters, Written};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ContainerDefinition {
    name: Option<String>,
    image: Option<String>,
    cpu: Option<i32>,
    memory: Option<i32>,
    memory_reservation: Option<i32>,
    essential: Option<bool>,
    #[serde(default)]
    port_mappings: Vec<PortMapping>,
    #[serde(default)]
    environment: Vec<Variable>,
    #[serde(default)]
    command: Vec<String>,
    #[serde(default)]
    entry_point: Vec<String>,
    user: Option<String>,
    health_check: Option<HealthCheck>,
    stop_timeout: Option<i32>,
    // The legacy format omits the following fields, because its readers reject unknown fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    log_configuration: Option<LogConfiguration>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    docker_labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    readonly_root_filesystem: Option<bool>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    working_directory: Option<String>,
    #[serde(default, skip_serializing_if = "AdvancedParameters::is_empty")]
    advanced: AdvancedParameters,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PortMapping {
    container_port: Option<i32>,
    host_port: Option<i32>,
    protocol: Option<String>,
    name: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Variable {
    name: Option<String>,
    value: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct HealthCheck {
    #[serde(default)]
    command: Vec<String>,
    interval: Option<i32>,
    timeout: Option<i32>,
    retries: Option<i32>,
    start_period: Option<i32>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct LogConfiguration {
    log_driver: Option<String>,
    #[serde(default)]
    options: BTreeMap<String, String>,
}

impl ContainerDefinition {
    /// Clears the fields that the legacy format lacks.
    pub(super) fn forget_news(&mut self) {
        self.log_configuration = None;
        self.docker_labels.clear();
        self.readonly_root_filesystem = None;
        self.working_directory = None;
        self.advanced = AdvancedParameters::default();
    }
}

impl From<ecs::ContainerDefinition> for ContainerDefinition {
    fn from(definition: ecs::ContainerDefinition) -> Self {
        let ecs::ContainerDefinition {
            name,
            image,
            cpu,
            memory,
            memory_reservation,
            essential,
            port_mappings,
            environment,
            command,
            entry_point,
            user,
            health_check,
            stop_timeout,
            log_configuration,
            docker_labels,
            readonly_root_filesystem,
            working_directory,
            mount_points,
            volumes_from,
            system_controls,
            secrets,
            environment_files,
            repository_credentials,
            depends_on,
            links,
            start_timeout,
            restart_policy,
            version_consistency,
            hostname,
            extra_hosts,
            dns_servers,
            dns_search_domains,
            linux_parameters,
            ulimits,
            privileged,
            interactive,
            pseudo_terminal,
            docker_security_options,
            disable_networking,
            resource_requirements,
            firelens_configuration,
            roadstead,
        } = definition;
        Self {
            name,
            image,
            cpu,
            memory,
            memory_reservation,
            essential,
            port_mappings: port_mappings.into_iter().map(Into::into).collect(),
            environment: environment.into_iter().map(Into::into).collect(),
            command,
            entry_point,
            user,
            health_check: health_check.map(Into::into),
            stop_timeout,
            log_configuration: log_configuration.map(Into::into),
            docker_labels,
            readonly_root_filesystem,
            working_directory,
            advanced: AdvancedParameters {
                mount_points: mount_points.written(),
                volumes_from: volumes_from.written(),
                system_controls: system_controls.written(),
                secrets: secrets.written(),
                environment_files: environment_files.written(),
                repository_credentials: repository_credentials.written(),
                depends_on: depends_on.written(),
                links: links.written(),
                start_timeout: start_timeout.written(),
                restart_policy: restart_policy.written(),
                version_consistency: version_consistency.written(),
                hostname: hostname.written(),
                extra_hosts: extra_hosts.written(),
                dns_servers: dns_servers.written(),
                dns_search_domains: dns_search_domains.written(),
                linux_parameters: linux_parameters.written(),
                ulimits: ulimits.written(),
                privileged: privileged.written(),
                interactive: interactive.written(),
                pseudo_terminal: pseudo_terminal.written(),
                docker_security_options: docker_security_options.written(),
                disable_networking: disable_networking.written(),
                resource_requirements: resource_requirements.written(),
                firelens_configuration: firelens_configuration.written(),
                roadstead: roadstead.written(),
            },
        }
    }
}

impl From<ContainerDefinition> for ecs::ContainerDefinition {
    fn from(definition: ContainerDefinition) -> Self {
        let ContainerDefinition {
            name,
            image,
            cpu,
            memory,
            memory_reservation,
            essential,
            port_mappings,
            environment,
            command,
            entry_point,
            user,
            health_check,
            stop_timeout,
            log_configuration,
            docker_labels,
            readonly_root_filesystem,
            working_directory,
            advanced,
        } = definition;
        let AdvancedParameters {
            mount_points,
            volumes_from,
            system_controls,
            secrets,
            environment_files,
            repository_credentials,
            depends_on,
            links,
            start_timeout,
            restart_policy,
            version_consistency,
            hostname,
            extra_hosts,
            dns_servers,
            dns_search_domains,
            linux_parameters,
            ulimits,
            privileged,
            interactive,
            pseudo_terminal,
            docker_security_options,
            disable_networking,
            resource_requirements,
            firelens_configuration,
            roadstead,
        } = advanced;
        Self {
            name,
            image,
            cpu,
            memory,
            memory_reservation,
            essential,
            port_mappings: port_mappings.into_iter().map(Into::into).collect(),
            environment: environment.into_iter().map(Into::into).collect(),
            command,
            entry_point,
            user,
            health_check: health_check.map(Into::into),
            stop_timeout,
            log_configuration: log_configuration.map(Into::into),
            docker_labels,
            readonly_root_filesystem,
            working_directory,
            mount_points: mount_points.written(),
            volumes_from: volumes_from.written(),
            system_controls: system_controls.written(),
            secrets: secrets.written(),
            environment_files: environment_files.written(),
            repository_credentials: repository_credentials.written(),
            depends_on: depends_on.written(),
            links: links.written(),
            start_timeout: start_timeout.written(),
            restart_policy: restart_policy.written(),
            version_consistency: version_consistency.written(),
            hostname: hostname.written(),
            extra_hosts: extra_hosts.written(),
            dns_servers: dns_servers.written(),
            dns_search_domains: dns_search_domains.written(),
            linux_parameters: linux_parameters.written(),
            ulimits: ulimits.written(),
            privileged: privileged.written(),
            interactive: interactive.written(),
            pseudo_terminal: pseudo_terminal.written(),
            docker_security_options: docker_security_options.written(),
            disable_networking: disable_networking.written(),
            resource_requirements: resource_requirements.written(),
            firelens_configuration: firelens_configuration.written(),
            roadstead: roadstead.written(),
        }
    }
}

impl From<ecs::PortMapping> for PortMapping {
    fn from(mapping: ecs::PortMapping) -> Self {
        let ecs::PortMapping {
            container_port,
            host_port,
            protocol,
            name,
            // Only load balancers use this.
            app_protocol: _,
        } = mapping;
        Self {
            container_port,
            host_port,
            protocol,
            name,
        }
    }
}

impl From<PortMapping> for ecs::PortMapping {
    fn from(mapping: PortMapping) -> Self {
        let PortMapping {
            container_port,
            host_port,
            protocol,
            name,
        } = mapping;
        Self {
            container_port,
            host_port,
            protocol,
            name,
            app_protocol: None,
        }
    }
}

impl From<ecs::KeyValuePair> for Variable {
    fn from(ecs::KeyValuePair { name, value }: ecs::KeyValuePair) -> Self {
        Self { name, value }
    }
}

impl From<Variable> for ecs::KeyValuePair {
    fn from(Variable { name, value }: Variable) -> Self {
        Self { name, value }
    }
}

impl From<ecs::HealthCheck> for HealthCheck {
    fn from(check: ecs::HealthCheck) -> Self {
        let ecs::HealthCheck {
            command,
            interval,
            timeout,
            retries,
            start_period,
        } = check;
        Self {
            command,
            interval,
            timeout,
            retries,
            start_period,
        }
    }
}

impl From<HealthCheck> for ecs::HealthCheck {
    fn from(check: HealthCheck) -> Self {
        let HealthCheck {
            command,
            interval,
            timeout,
            retries,
            start_period,
        } = check;
        Self {
            command,
            interval,
            timeout,
            retries,
            start_period,
        }
    }
}

impl From<ecs::LogConfiguration> for LogConfiguration {
    fn from(configuration: ecs::LogConfiguration) -> Self {
        let ecs::LogConfiguration {
            log_driver,
            options,
            // The control plane sends them as the router's secrets.
            secret_options: _,
        } = configuration;
        Self {
            log_driver,
            options,
        }
    }
}

impl From<LogConfiguration> for ecs::LogConfiguration {
    fn from(configuration: LogConfiguration) -> Self {
        let LogConfiguration {
            log_driver,
            options,
        } = configuration;
        Self {
            log_driver,
            options,
            secret_options: Vec::new(),
        }
    }
}
