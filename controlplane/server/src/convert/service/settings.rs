//! Service and task settings outside the task definition: constraints, networks, capacity and tags.

use roadstead_core::Rejection;
use roadstead_core::state::priority::{LowPriority, is_spot};
use roadstead_core::state::service::{
    CapacityProvider, LaunchType, NetworkConfiguration, PropagateTags, ServiceSettings,
    SettingsUpdate,
};
use roadstead_proto::ecs;

use super::request::all;
use crate::convert::number::unsigned;
use crate::convert::tag::Tags;
use crate::convert::task::volume;
use crate::convert::{count, enum_value, placement};

/// ECS's length limit for a service's `clientToken`.
const MAX_TOKEN_LENGTH: usize = 36;
/// AWS's limit per network interface.
const MAX_SECURITY_GROUPS: usize = 16;
const MAX_ID_LENGTH: usize = 255;
const MAX_SUBNETS: usize = 256;

pub(super) fn from_request(
    request: &ecs::CreateServiceRequest,
) -> Result<ServiceSettings, Rejection> {
    // The token is only validated: the service name already identifies a repeated request.
    let token = request.client_token.as_ref();
    if token.is_some_and(|token| token.len() > MAX_TOKEN_LENGTH) {
        return Err(Rejection::invalid(
            "clientToken may have at most 36 characters.",
        ));
    }
    let controller = request.deployment_controller.as_ref();
    let controller = controller.and_then(|controller| controller.r#type.as_deref());
    if let Some(other) =
        controller.filter(|controller| !["ECS", "CODE_DEPLOY"].contains(controller))
    {
        return Err(Rejection::invalid(format!(
            "deploymentController {other} is not supported; use ECS or CODE_DEPLOY."
        ))
        .unsupported());
    }
    let rebalancing = request.availability_zone_rebalancing.as_deref();
    Ok(ServiceSettings {
        launch_type: launch_type(request.launch_type.as_deref())?,
        capacity_providers: capacity_providers(&request.capacity_provider_strategy)?,
        platform_version: request.platform_version.clone(),
        network_configuration: network(request.network_configuration.as_ref())?,
        names_controller: controller.is_some(),
        uses_code_deploy: controller == Some("CODE_DEPLOY"),
        names_placement_strategy: !request.placement_strategy.is_empty(),
        names_zero_grace: request.health_check_grace_period_seconds == Some(0),
        managed_tags: request.enable_ecs_managed_tags,
        propagate_tags: propagate_tags(request.propagate_tags.as_deref())?,
        execute_command: request.enable_execute_command,
        availability_zone_rebalancing: switch(rebalancing, "availabilityZoneRebalancing")?,
        tags: Tags::new(&request.tags).into_pairs(),
        volumes: volume::from_proto(&request.volume_configurations)?,
        placement_constraints: placement::constraints(&request.placement_constraints)?,
        scheduling: placement::scheduling(request.scheduling_strategy.as_deref())?
            .unwrap_or_default(),
        // `discovery` reads these.
        registries: Vec::new(),
        service_connect: None,
        // The handler resolves these.
        low_priority: None,
        role: None,
    })
}

pub(super) fn update_from_request(
    request: &ecs::UpdateServiceRequest,
) -> Result<SettingsUpdate, Rejection> {
    let rebalancing = request.availability_zone_rebalancing.as_deref();
    let strategy = &request.capacity_provider_strategy;
    let providers = capacity_providers(all(strategy))?;
    Ok(SettingsUpdate {
        placement_constraints: match request.placement_constraints.as_slice() {
            [] => None,
            given => Some(placement::constraints(all(given))?),
        },
        volumes: match request.volume_configurations.as_slice() {
            [] => None,
            given => Some(volume::from_proto(given)?),
        },
        managed_daemon: None,
        low_priority: is_spot(&providers).then_some(LowPriority::Spot),
        names_zero_grace: request.health_check_grace_period_seconds == Some(0),
        // `discovery` reads these.
        registries: None,
        service_connect: None,
        capacity_providers: (!strategy.is_empty()).then_some(providers),
        managed_tags: request.enable_ecs_managed_tags,
        propagate_tags: propagate_tags(request.propagate_tags.as_deref())?,
        execute_command: request.enable_execute_command,
        availability_zone_rebalancing: switch(rebalancing, "availabilityZoneRebalancing")?,
    })
}

/// Adds a service's settings to its description.
pub(super) fn describe(settings: &ServiceSettings, service: ecs::Service) -> ecs::Service {
    let rebalancing = settings.availability_zone_rebalancing.unwrap_or(false);
    let scheduling = if settings.is_daemon() {
        "DAEMON"
    } else {
        "REPLICA"
    };
    let propagate_tags = match settings.propagate_tags {
        None | Some(PropagateTags::None) => "NONE",
        Some(PropagateTags::Service) => "SERVICE",
        Some(PropagateTags::TaskDefinition) => "TASK_DEFINITION",
    };
    ecs::Service {
        launch_type: launch_type_to_proto(settings),
        capacity_provider_strategy: strategy_to_proto(&settings.capacity_providers),
        platform_version: settings.platform_version.clone(),
        network_configuration: network_to_proto(settings),
        deployment_controller: Some(ecs::DeploymentController {
            r#type: Some(
                if settings.uses_code_deploy {
                    "CODE_DEPLOY"
                } else {
                    "ECS"
                }
                .to_owned(),
            ),
        }),
        role_arn: settings.role.clone(),
        enable_ecs_managed_tags: Some(settings.managed_tags.unwrap_or(false)),
        propagate_tags: Some(propagate_tags.to_owned()),
        // Terraform reports drift if this is missing.
        availability_zone_rebalancing: Some(switch_to_proto(rebalancing).to_owned()),
        tags: Tags::print(&settings.tags),
        placement_constraints: placement::constraints_to_proto(&settings.placement_constraints),
        scheduling_strategy: Some(scheduling.to_owned()),
        ..service
    }
}

/// A service with capacity providers has no launch type.
pub(crate) fn launch_type_to_proto(settings: &ServiceSettings) -> Option<String> {
    let launch_type = settings.launch_type.unwrap_or(LaunchType::Ec2);
    let named = launch_type_name(launch_type).to_owned();
    settings.capacity_providers.is_empty().then_some(named)
}

pub(crate) fn launch_type_name(launch_type: LaunchType) -> &'static str {
    match launch_type {
        LaunchType::Ec2 => "EC2",
        LaunchType::Fargate => "FARGATE",
    }
}

/// Reads a launch type; both mean the cluster's own hosts.
pub(crate) fn launch_type(given: Option<&str>) -> Result<Option<LaunchType>, Rejection> {
    match given {
        None => Ok(None),
        Some("EC2") => Ok(Some(LaunchType::Ec2)),
        Some("FARGATE") => Ok(Some(LaunchType::Fargate)),
        Some(other) => Err(Rejection::invalid(format!(
            "launchType '{other}' is not supported; use EC2 or FARGATE."
        ))
        .unsupported()),
    }
}

pub(crate) fn capacity_providers(
    given: &[ecs::CapacityProviderStrategyItem],
) -> Result<Vec<CapacityProvider>, Rejection> {
    let provider = |item: &ecs::CapacityProviderStrategyItem| {
        Ok(CapacityProvider {
            name: item.capacity_provider.clone().unwrap_or_default(),
            weight: unsigned(item.weight, "weight")?,
            base: unsigned(item.base, "base")?,
        })
    };
    given.iter().map(provider).collect()
}

pub(crate) fn strategy_to_proto(
    strategy: &[CapacityProvider],
) -> Vec<ecs::CapacityProviderStrategyItem> {
    let item = |provider: &CapacityProvider| ecs::CapacityProviderStrategyItem {
        capacity_provider: Some(provider.name.clone()),
        weight: provider.weight.map(count),
        base: provider.base.map(count),
    };
    strategy.iter().map(item).collect()
}

pub(crate) fn propagate_tags(given: Option<&str>) -> Result<Option<PropagateTags>, Rejection> {
    let known = [
        ("SERVICE", PropagateTags::Service),
        ("TASK_DEFINITION", PropagateTags::TaskDefinition),
        ("NONE", PropagateTags::None),
    ];
    enum_value("propagateTags", known, given)
}

/// Parses a network configuration. An empty one counts as absent, because Terraform aborts on an empty one in a
/// response.
pub(crate) fn network(
    given: Option<&ecs::NetworkConfiguration>,
) -> Result<Option<NetworkConfiguration>, Rejection> {
    let given = given.and_then(|given| given.awsvpc_configuration.as_ref());
    let Some(given) = given.filter(|given| **given != ecs::AwsVpcConfiguration::default()) else {
        return Ok(None);
    };
    let groups = &given.security_groups;
    if groups.len() > MAX_SECURITY_GROUPS || groups.iter().any(|id| id.len() > MAX_ID_LENGTH) {
        return Err(Rejection::invalid(format!(
            "securityGroups may have at most {MAX_SECURITY_GROUPS} ids of {MAX_ID_LENGTH} characters."
        )));
    }
    if given.subnets.len() > MAX_SUBNETS || given.subnets.iter().any(|id| id.len() > MAX_ID_LENGTH)
    {
        return Err(Rejection::invalid(format!(
            "subnets can have at most {MAX_SUBNETS} IDs of {MAX_ID_LENGTH} characters."
        )));
    }
    Ok(Some(NetworkConfiguration {
        subnets: given.subnets.clone(),
        security_groups: given.security_groups.clone(),
        assign_public_ip: switch(given.assign_public_ip.as_deref(), "assignPublicIp")?,
    }))
}

pub(super) fn network_to_proto(settings: &ServiceSettings) -> Option<ecs::NetworkConfiguration> {
    let network = settings.network_configuration.as_ref()?;
    let assign_public_ip = network.assign_public_ip.map(switch_to_proto);
    Some(ecs::NetworkConfiguration {
        awsvpc_configuration: Some(ecs::AwsVpcConfiguration {
            subnets: network.subnets.clone(),
            security_groups: network.security_groups.clone(),
            assign_public_ip: assign_public_ip.map(str::to_owned),
        }),
    })
}

fn switch(given: Option<&str>, field: &str) -> Result<Option<bool>, Rejection> {
    enum_value(field, [("ENABLED", true), ("DISABLED", false)], given)
}

fn switch_to_proto(on: bool) -> &'static str {
    if on { "ENABLED" } else { "DISABLED" }
}
