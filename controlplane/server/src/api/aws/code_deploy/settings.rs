//! The settings of a deployment group, and the service settings that they translate to.

use roadstead_core::id::ServiceId;
use roadstead_core::state::document::compute::Settings;
use roadstead_core::state::service::Service;
use roadstead_proto::ecs;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{invalid, require};
use crate::convert::name;
use crate::convert::tag::Tags;
use crate::error::{ApiError, not_found};

pub(super) const ALL_AT_ONCE: &str = "CodeDeployDefault.ECSAllAtOnce";

/// The fields that are serialised are stored as the group's settings.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeploymentGroupRequest {
    #[serde(skip_serializing)]
    pub(super) application_name: String,
    #[serde(skip_serializing)]
    deployment_group_name: String,
    #[serde(skip_serializing)]
    current_deployment_group_name: Option<String>,
    #[serde(skip_serializing)]
    pub(super) tags: Tags,
    pub(super) deployment_config_name: Option<String>,
    pub(super) auto_rollback_configuration: Option<AutoRollback>,
    service_role_arn: Option<String>,
    ecs_services: Option<Vec<EcsService>>,
    load_balancer_info: Option<LoadBalancerInfo>,
    deployment_style: Option<DeploymentStyle>,
    blue_green_deployment_configuration: Option<BlueGreen>,
    alarm_configuration: Option<Alarms>,
    trigger_configurations: Option<Vec<Trigger>>,
    /// These two apply only to EC2 deployments, also in AWS.
    outdated_instances_strategy: Option<String>,
    termination_hook_enabled: Option<bool>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct EcsService {
    cluster_name: String,
    service_name: String,
}

impl EcsService {
    pub(in crate::api) fn id(&self) -> Result<ServiceId, ApiError> {
        Ok(ServiceId {
            cluster: name::cluster(Some(&self.cluster_name)),
            service: name::service(Some(&self.service_name))?,
        })
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LoadBalancerInfo {
    target_group_pair_info_list: Vec<TargetGroupPair>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct TargetGroupPair {
    target_groups: Vec<Named>,
    prod_traffic_route: Route,
    #[serde(skip_serializing_if = "Option::is_none")]
    test_traffic_route: Option<Route>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Named {
    name: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Route {
    listener_arns: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DeploymentStyle {
    deployment_type: String,
    deployment_option: String,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct BlueGreen {
    deployment_ready_option: ReadyOption,
    terminate_blue_instances_on_deployment_success: Termination,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ReadyOption {
    action_on_timeout: String,
    wait_time_in_minutes: i32,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Termination {
    action: String,
    termination_wait_time_in_minutes: i32,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct AutoRollback {
    enabled: bool,
    events: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Alarms {
    enabled: bool,
    /// Alarms are in the control plane's own state, so reading them cannot fail.
    ignore_poll_alarm_failure: bool,
    alarms: Vec<Named>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Trigger {
    trigger_name: String,
    trigger_target_arn: String,
    trigger_events: Vec<String>,
}

impl DeploymentGroupRequest {
    pub(super) fn from_settings(settings: &Settings) -> Result<Self, ApiError> {
        serde_json::from_value(settings.clone().into())
            .map_err(|error| invalid(format!("The deployment group cannot be read: {error}")))
    }

    /// Returns the settings that the request has set.
    pub(super) fn into_settings(mut self) -> Settings {
        if let Some(triggers) = &mut self.trigger_configurations {
            triggers.retain(|trigger| !trigger.trigger_target_arn.is_empty());
        }
        let Value::Object(mut fields) = json!(self) else {
            unreachable!("a struct serialises as an object")
        };
        fields.retain(|_, value| !value.is_null());
        fields
    }

    pub(super) fn name(&self) -> &str {
        self.current_deployment_group_name
            .as_ref()
            .unwrap_or(&self.deployment_group_name)
    }

    pub(super) fn key(&self) -> String {
        format!("{}/{}", self.application_name, self.name())
    }

    pub(super) fn service(&self) -> Result<ServiceId, ApiError> {
        match self.ecs_services.as_deref() {
            Some([service]) => service.id(),
            _ => Err(invalid("ecsServices must name exactly one service.")),
        }
    }

    /// Returns the service's load balancer with the group's second target group, and without its container.
    pub(super) fn load_balancer(
        &self,
        state: &roadstead_core::ClusterState,
        service: &Service,
    ) -> Result<ecs::LoadBalancer, ApiError> {
        require(
            service.spec.settings.uses_code_deploy,
            "The service must have the deployment controller CODE_DEPLOY.",
        )?;
        let pairs = self
            .load_balancer_info
            .as_ref()
            .map(|info| info.target_group_pair_info_list.as_slice());
        let (Some([pair]), [balancer]) = (pairs, service.spec.load_balancers.as_slice()) else {
            return Err(invalid(
                "The deployment group needs one pair of target groups, and its service needs one load balancer.",
            ));
        };
        let own = balancer.target_group.as_str();
        let alternate = match pair.target_groups.as_slice() {
            [first, second] | [second, first] if first.name == own && second.name != own => {
                &second.name
            }
            _ => {
                return Err(invalid(format!(
                    "targetGroups must name the service's target group {own} and one other."
                )));
            }
        };
        // CodeDeploy names a listener, and means its rule for the service.
        let rule = |route: &Route| {
            require(
                route.listener_arns.len() == 1,
                "A traffic route must name exactly one listener.",
            )?;
            let listener = state.listener(&name::listener(Some(&route.listener_arns[0]))?)?;
            let found = listener.rules.iter().find(|(_, rule)| {
                rule.action
                    .forwards()
                    .iter()
                    .any(|forward| [own, alternate].contains(&forward.target_group.as_str()))
            });
            Ok::<_, ApiError>(found.map_or_else(
                || state.arns().listener(&listener.id),
                |(id, _)| state.arns().rule(&listener.id, id),
            ))
        };
        Ok(ecs::LoadBalancer {
            target_group_arn: Some(own.to_owned()),
            advanced_configuration: Some(ecs::AdvancedConfiguration {
                alternate_target_group_arn: Some(alternate.clone()),
                production_listener_rule: Some(rule(&pair.prod_traffic_route)?),
                test_listener_rule: pair.test_traffic_route.as_ref().map(rule).transpose()?,
                role_arn: None,
            }),
            ..ecs::LoadBalancer::default()
        })
    }

    pub(super) fn deployment_configuration(
        &self,
    ) -> Result<ecs::DeploymentConfiguration, ApiError> {
        let is_blue_green = |style: &DeploymentStyle| {
            style.deployment_type == "BLUE_GREEN"
                && style.deployment_option == "WITH_TRAFFIC_CONTROL"
        };
        require(
            self.deployment_style.as_ref().is_none_or(is_blue_green),
            "deploymentStyle must be BLUE_GREEN and WITH_TRAFFIC_CONTROL.",
        )?;
        let blue_green = self
            .blue_green_deployment_configuration
            .as_ref()
            .ok_or_else(|| invalid("blueGreenDeploymentConfiguration is required."))?;
        let termination = &blue_green.terminate_blue_instances_on_deployment_success;
        require(
            termination.action == "TERMINATE"
                && (0..=1440).contains(&termination.termination_wait_time_in_minutes),
            "terminateBlueInstancesOnDeploymentSuccess needs the action TERMINATE, and a wait of at most 1440 minutes.",
        )?;
        let rolls_back_on = |event: &str| {
            self.auto_rollback_configuration
                .as_ref()
                .is_some_and(|rollback| {
                    rollback.enabled && rollback.events.iter().any(|name| name == event)
                })
        };
        let alarms = self
            .alarm_configuration
            .iter()
            .filter(|alarms| alarms.enabled)
            .flat_map(|alarms| &alarms.alarms);
        let alarm_names = Vec::from_iter(alarms.map(|alarm| alarm.name.clone()));
        Ok(ecs::DeploymentConfiguration {
            bake_time_in_minutes: Some(termination.termination_wait_time_in_minutes),
            lifecycle_hooks: vec![blue_green.deployment_ready_option.hook()?],
            deployment_circuit_breaker: Some(ecs::DeploymentCircuitBreaker {
                enable: Some(true),
                rollback: Some(rolls_back_on("DEPLOYMENT_FAILURE")),
                ..Default::default()
            }),
            alarms: Some(ecs::DeploymentAlarms {
                enable: Some(!alarm_names.is_empty()),
                rollback: Some(rolls_back_on("DEPLOYMENT_STOP_ON_ALARM")),
                alarm_names,
            }),
            ..strategy(
                self.deployment_config_name
                    .as_deref()
                    .unwrap_or(ALL_AT_ONCE),
            )?
        })
    }
}

impl ReadyOption {
    /// An empty hook removes the service's hooks.
    fn hook(&self) -> Result<ecs::DeploymentLifecycleHook, ApiError> {
        match self.action_on_timeout.as_str() {
            "CONTINUE_DEPLOYMENT" => Ok(ecs::DeploymentLifecycleHook::default()),
            "STOP_DEPLOYMENT" => Ok(ecs::DeploymentLifecycleHook {
                target_type: Some("PAUSE".to_owned()),
                lifecycle_stages: vec!["POST_TEST_TRAFFIC_SHIFT".to_owned()],
                timeout_configuration: Some(ecs::DeploymentLifecycleHookTimeoutConfiguration {
                    timeout_in_minutes: Some(self.wait_time_in_minutes),
                    action: Some("ROLLBACK".to_owned()),
                }),
                ..Default::default()
            }),
            _ => Err(invalid(
                "actionOnTimeout must be CONTINUE_DEPLOYMENT or STOP_DEPLOYMENT.",
            )),
        }
    }
}

fn strategy(config_name: &str) -> Result<ecs::DeploymentConfiguration, ApiError> {
    let (strategy, minutes) = match config_name.strip_prefix("CodeDeployDefault.ECS") {
        Some("AllAtOnce") => ("BLUE_GREEN", 0),
        Some("Canary10Percent5Minutes") => ("CANARY", 5),
        Some("Canary10Percent15Minutes") => ("CANARY", 15),
        Some("Linear10PercentEvery1Minutes") => ("LINEAR", 1),
        Some("Linear10PercentEvery3Minutes") => ("LINEAR", 3),
        _ => {
            return Err(not_found(
                "DeploymentConfigDoesNotExistException",
                format!(
                    "{config_name} is not one of the predefined ECS configurations, such as {ALL_AT_ONCE}."
                ),
            ));
        }
    };
    Ok(ecs::DeploymentConfiguration {
        strategy: Some(strategy.to_owned()),
        canary_configuration: (strategy == "CANARY").then(|| ecs::CanaryConfiguration {
            canary_percent: Some(10.0),
            canary_bake_time_in_minutes: Some(minutes),
            ..Default::default()
        }),
        linear_configuration: (strategy == "LINEAR").then(|| ecs::LinearConfiguration {
            step_percent: Some(10.0),
            step_bake_time_in_minutes: Some(minutes),
            ..Default::default()
        }),
        ..Default::default()
    })
}
