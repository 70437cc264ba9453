//! Service discovery names in Cloud Map and Service Connect.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{NetworkConfiguration, Service, ServiceSettings};
use crate::Rejection;
use crate::state::task::Task;
use crate::state::task_definition::{NetworkMode, TaskDefinition};

const MAX_ALIASES: usize = 50;

/// The Cloud Map service in which tasks are registered as instances.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRegistry {
    pub arn: String,
    /// For SRV records: either this, or a port of a container.
    pub port: Option<u16>,
    pub container_name: Option<String>,
    pub container_port: Option<u16>,
}

/// A service's Service Connect configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceConnect {
    /// The namespace whose aliases its tasks can resolve. `None` if disabled.
    pub namespace: Option<String>,
    pub aliases: Vec<ClientAlias>,
    /// The original JSON configuration, returned by describe calls.
    pub sent: String,
}

/// A name and a port by which the tasks of a namespace reach one port of a service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientAlias {
    pub dns_name: String,
    /// Defaults to the container port.
    pub port: Option<u16>,
    /// The name of a port mapping.
    pub port_name: String,
}

/// The settings that determine whether a service's tasks are reachable. A mistake here fails a deployment, so a
/// rollback reverts them too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connectivity {
    /// Volume configurations roll out and back in the same way.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    volumes: Vec<super::LaunchVolume>,
    network_configuration: Option<NetworkConfiguration>,
    registries: Vec<ServiceRegistry>,
    service_connect: Option<ServiceConnect>,
}

impl Connectivity {
    pub(crate) fn from_settings(settings: &ServiceSettings) -> Self {
        Self {
            volumes: settings.volumes.clone(),
            network_configuration: settings.network_configuration.clone(),
            registries: settings.registries.clone(),
            service_connect: settings.service_connect.clone(),
        }
    }

    /// Returns `settings` with the connectivity fields replaced by these.
    pub(crate) fn within(&self, settings: &ServiceSettings) -> ServiceSettings {
        let Self {
            volumes,
            network_configuration,
            registries,
            service_connect,
        } = self.clone();
        ServiceSettings {
            volumes,
            network_configuration,
            registries,
            service_connect,
            ..settings.clone()
        }
    }
}

impl Service {
    /// Returns whether the service or a deployment that it can roll back to names the subnet.
    #[must_use]
    pub fn uses_subnet(&self, id: &str) -> bool {
        self.deployments
            .iter()
            .filter_map(|deployment| {
                deployment
                    .connectivity
                    .as_ref()?
                    .network_configuration
                    .as_ref()
            })
            .flat_map(|network| &network.subnets)
            .chain(self.spec.settings.subnets())
            .any(|subnet| subnet == id)
    }

    /// Returns the Service Connect configuration of a task's deployment, so that changes roll out with the tasks.
    #[must_use]
    pub fn service_connect_of(&self, task: &Task) -> Option<&ServiceConnect> {
        let deployment = self.deployment(task.deployment()?);
        let former = deployment.and_then(|deployment| deployment.connectivity.as_ref());
        former
            .map_or(&self.spec.settings.service_connect, |connectivity| {
                &connectivity.service_connect
            })
            .as_ref()
    }
}

impl ClientAlias {
    /// Returns the port that clients connect to, and the container's port that it leads to.
    #[must_use]
    pub fn ports(&self, definition: &TaskDefinition) -> Option<(u16, u16)> {
        let mut mappings = definition.content.port_mappings();
        let own = mappings
            .find(|mapping| mapping.name.as_ref() == Some(&self.port_name))?
            .container_port;
        Some((self.port.unwrap_or(own), own))
    }
}

/// Returns whether `text` is a valid DNS name.
#[must_use]
pub fn is_dns_name(text: &str) -> bool {
    let fits = |label: &str| {
        (1..=63).contains(&label.len())
            && label
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    text.len() <= 253 && text.split('.').all(fits)
}

impl ServiceSettings {
    /// Returns the aliases by which the tasks of its namespace reach the service.
    fn aliases(&self) -> &[ClientAlias] {
        self.service_connect
            .as_ref()
            .map_or(&[], |connect| &connect.aliases)
    }

    /// Returns the Service Connect namespace.
    #[must_use]
    pub fn namespace(&self) -> Option<&str> {
        self.service_connect.as_ref()?.namespace.as_deref()
    }

    pub(crate) fn check_discovery(&self, definition: &TaskDefinition) -> Result<(), Rejection> {
        for registry in &self.registries {
            registry.check(definition)?;
        }
        let refuse = |text: String| Err(Rejection::invalid(text));
        if self.namespace().is_some() && definition.content.network_mode != NetworkMode::Awsvpc {
            return refuse(format!(
                "Service Connect needs networkMode awsvpc, which {} does not have. An internal load balancer works in every mode.",
                definition.id
            ));
        }
        if self.aliases().len() > MAX_ALIASES {
            return refuse(format!(
                "serviceConnectConfiguration may have at most {MAX_ALIASES} aliases."
            ));
        }
        let mappings = definition.content.port_mappings();
        let mut leads_to: BTreeMap<u16, u16> = mappings
            .map(|mapping| (mapping.container_port, mapping.container_port))
            .collect();
        for alias @ ClientAlias {
            dns_name,
            port_name,
            ..
        } in self.aliases()
        {
            if !is_dns_name(dns_name) {
                return refuse(format!(
                    "The alias {dns_name:?} is not a valid DNS name: use letters, digits, hyphens, underscores and dots."
                ));
            }
            let Some((port, own)) = alias.ports(definition) else {
                return refuse(format!(
                    "portName({port_name}) does not refer to any named PortMapping in the container definitions."
                ));
            };
            if *leads_to.entry(port).or_insert(own) != own {
                return refuse(format!(
                    "Port {port} of alias {dns_name} already maps to another port of the task. A task has one address, so choose another port."
                ));
            }
        }
        Ok(())
    }
}

impl ServiceRegistry {
    fn check(&self, definition: &TaskDefinition) -> Result<(), Rejection> {
        let Some(port) = self.container_port else {
            return Ok(());
        };
        let name = self.container_name.as_deref().unwrap_or_default();
        let containers = definition
            .content
            .containers
            .iter()
            .filter(|container| container.name == name);
        if containers
            .flat_map(|container| &container.port_mappings)
            .any(|mapping| mapping.container_port == port)
        {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "serviceRegistries names port {port} of container {name:?}, which {} does not map.",
            definition.id
        )))
    }
}
