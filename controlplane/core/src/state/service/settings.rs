//! Service settings other than the revision and rollout: task placement, and fields stored only for describe calls.

use serde::{Deserialize, Serialize};

use super::{ManagedDaemon, Scheduling, ServiceConnect, ServiceRegistry};
use crate::Rejection;
use crate::id::ServiceId;
use crate::state::placement::Constraint;
use crate::state::priority::{LowPriority, is_spot};
use crate::state::tag;
use crate::state::task::TaskSettings;
use crate::state::task_definition::TaskDefinition;

const MAX_CAPACITY_PROVIDERS: usize = 20;
const MAX_WEIGHT: u32 = 1_000;
const MAX_BASE: u32 = 100_000;

/// The launch type shown to the user. Tasks always run on the cluster's own hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LaunchType {
    Ec2,
    Fargate,
}

/// One item of a capacity provider strategy; `scheduler/capacity.rs` says which hosts it stands for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CapacityProvider {
    pub name: String,
    pub weight: Option<u32>,
    pub base: Option<u32>,
}

/// The network of tasks in network mode awsvpc.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkConfiguration {
    pub subnets: Vec<String>,
    pub security_groups: Vec<String>,
    pub assign_public_ip: Option<bool>,
}

/// The configuration of the volume that is `configuredAtLaunch`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaunchVolume {
    pub size_gib: u32,
    /// The request's entry as JSON, for describe calls.
    pub request: String,
}

/// Whose tags a new task gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PropagateTags {
    None,
    Service,
    TaskDefinition,
}

/// Service settings. `None`, `false` and empty lists mean unspecified.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent, and stored"
)]
pub struct ServiceSettings {
    pub launch_type: Option<LaunchType>,
    pub capacity_providers: Vec<CapacityProvider>,
    pub platform_version: Option<String>,
    pub network_configuration: Option<NetworkConfiguration>,
    /// Whether a deployment controller was specified explicitly.
    pub names_controller: bool,
    /// Whether the controller is `CODE_DEPLOY`, which lets a deployment group deploy the service.
    pub uses_code_deploy: bool,
    /// Whether the placement strategy was specified explicitly.
    pub names_placement_strategy: bool,
    /// Whether a health check grace period of 0 was specified explicitly.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub names_zero_grace: bool,
    pub managed_tags: Option<bool>,
    pub propagate_tags: Option<PropagateTags>,
    pub execute_command: Option<bool>,
    pub availability_zone_rebalancing: Option<bool>,
    pub tags: Vec<(String, String)>,
    pub placement_constraints: Vec<Constraint>,
    pub scheduling: Scheduling,
    pub registries: Vec<ServiceRegistry>,
    pub service_connect: Option<ServiceConnect>,
    /// The role with which ECS would register targets. Roadstead needs none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// At most one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<LaunchVolume>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub low_priority: Option<LowPriority>,
}

/// A settings update that applies to tasks started afterwards. `None` leaves a field unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SettingsUpdate {
    /// Also clears the launch type.
    pub capacity_providers: Option<Vec<CapacityProvider>>,
    pub managed_tags: Option<bool>,
    pub propagate_tags: Option<PropagateTags>,
    pub execute_command: Option<bool>,
    pub availability_zone_rebalancing: Option<bool>,
    pub placement_constraints: Option<Vec<Constraint>>,
    /// Has an effect only on a managed daemon.
    pub managed_daemon: Option<ManagedDaemon>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volumes: Option<Vec<LaunchVolume>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub names_zero_grace: bool,
    /// Applies if the update changes the capacity provider strategy to Spot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub low_priority: Option<LowPriority>,
    pub registries: Option<Vec<ServiceRegistry>>,
    pub service_connect: Option<ServiceConnect>,
}

impl ServiceSettings {
    /// Returns whether the service runs one task per instance instead of a user-set count.
    #[must_use]
    pub fn is_daemon(&self) -> bool {
        self.scheduling != Scheduling::Replica
    }

    /// Returns the managed daemon settings, if this is a managed daemon.
    #[must_use]
    pub fn managed_daemon(&self) -> Option<&ManagedDaemon> {
        match &self.scheduling {
            Scheduling::Managed(daemon) => Some(daemon),
            Scheduling::Replica | Scheduling::Daemon => None,
        }
    }

    /// Returns the security groups that the user has named.
    #[must_use]
    pub fn security_groups(&self) -> &[String] {
        let network = self.network_configuration.as_ref();
        network.map_or(&[], |network| &network.security_groups)
    }

    #[must_use]
    pub fn subnets(&self) -> &[String] {
        let network = self.network_configuration.as_ref();
        network.map_or(&[], |network| &network.subnets)
    }

    /// Returns the settings after an update.
    pub(crate) fn updated(mut self, update: SettingsUpdate) -> Self {
        if let Some(providers) = update.capacity_providers {
            if !is_spot(&providers) {
                self.low_priority.take_if(|low| *low == LowPriority::Spot);
            } else if !is_spot(&self.capacity_providers) {
                self.low_priority = self.low_priority.or(update.low_priority);
            }
            self.capacity_providers = providers;
            self.launch_type = None;
        }
        if let Some(constraints) = update.placement_constraints {
            self.placement_constraints = constraints;
        }
        if let (Scheduling::Managed(daemon), Some(wanted)) =
            (&mut self.scheduling, update.managed_daemon)
        {
            *daemon = wanted;
        }
        self.names_zero_grace |= update.names_zero_grace;
        self.managed_tags = update.managed_tags.or(self.managed_tags);
        self.volumes = update.volumes.unwrap_or(self.volumes);
        self.registries = update.registries.unwrap_or(self.registries);
        self.service_connect = update.service_connect.or(self.service_connect);
        self.propagate_tags = update.propagate_tags.or(self.propagate_tags);
        self.execute_command = update.execute_command.or(self.execute_command);
        let rebalancing = update.availability_zone_rebalancing;
        self.availability_zone_rebalancing = rebalancing.or(self.availability_zone_rebalancing);
        self
    }

    pub(crate) fn check(&self) -> Result<(), Rejection> {
        check_capacity(self.launch_type, &self.capacity_providers)?;
        tag::check(&self.tags)
    }

    /// Returns the settings that a new task inherits from the service.
    pub(crate) fn of_task(&self, service: &ServiceId, definition: &TaskDefinition) -> TaskSettings {
        let fargate = |provider: &CapacityProvider| provider.name.starts_with("FARGATE");
        let provided = self.capacity_providers.iter().any(fargate);
        let network = self.network_configuration.as_ref();
        TaskSettings {
            launch_type: self.launch_type.or(provided.then_some(LaunchType::Fargate)),
            tags: self.tags_of_task(service, definition),
            distinct_instance: self.is_daemon()
                || self
                    .placement_constraints
                    .contains(&Constraint::DistinctInstance),
            security_groups: self.security_groups().to_vec(),
            subnets: self.subnets().to_vec(),
            public_ip: network.is_some_and(|network| network.assign_public_ip == Some(true)),
            volume_gib: self.volumes.first().map(|volume| volume.size_gib),
            ..TaskSettings::default()
        }
    }

    fn tags_of_task(
        &self,
        service: &ServiceId,
        definition: &TaskDefinition,
    ) -> Vec<(String, String)> {
        let propagated = match self.propagate_tags {
            None | Some(PropagateTags::None) => &[],
            Some(PropagateTags::Service) => self.tags.as_slice(),
            Some(PropagateTags::TaskDefinition) => definition.content.tags.as_slice(),
        };
        let managed = [
            ("aws:ecs:clusterName", service.cluster.as_str()),
            ("aws:ecs:serviceName", service.service.as_str()),
        ];
        let managed = managed.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let wanted = self.managed_tags.unwrap_or(false);
        let managed = managed.into_iter().filter(|_| wanted);
        propagated.iter().cloned().chain(managed).collect()
    }
}

/// Validates a launch type and capacity provider strategy.
///
/// # Errors
/// Fails if both are given, or if a number is outside ECS's limits.
pub fn check_capacity(
    launch_type: Option<LaunchType>,
    providers: &[CapacityProvider],
) -> Result<(), Rejection> {
    if launch_type.is_some() && !providers.is_empty() {
        return Err(Rejection::invalid(
            "Specifying both a launch type and capacity provider strategy is not supported. Remove one and try again.",
        ));
    }
    if providers.len() > MAX_CAPACITY_PROVIDERS {
        return Err(Rejection::invalid(
            "capacityProviderStrategy may have at most 20 entries.",
        ));
    }
    for provider in providers {
        let (name, weight, base) = (&provider.name, provider.weight, provider.base);
        if name.is_empty() {
            return Err(Rejection::invalid(
                "capacityProviderStrategy has an entry without capacityProvider.",
            ));
        }
        if weight.unwrap_or(0) > MAX_WEIGHT || base.unwrap_or(0) > MAX_BASE {
            return Err(Rejection::invalid(format!(
                "The weight of capacity provider {name} may be at most 1000, and its base at most 100000."
            )));
        }
    }
    let with_base = providers
        .iter()
        .filter(|provider| provider.base.unwrap_or(0) > 0);
    if with_base.count() > 1 {
        return Err(Rejection::invalid(
            "Only one capacity provider of a strategy may have a base.",
        ));
    }
    Ok(())
}
