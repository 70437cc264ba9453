use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::{Command, Timestamp};

use super::*;
use crate::convert::task_definition;

/// Creates a service from a request, or returns the error.
fn created(request: &ecs::CreateServiceRequest) -> Result<(ClusterState, ServiceId), String> {
    let mut state = ClusterState::default();
    let (at, cluster) = (Timestamp(1_000), ClusterName::new("default"));
    let container = ecs::ContainerDefinition {
        name: Some("app".to_owned()),
        image: Some("app".to_owned()),
        memory: Some(64),
        ..ecs::ContainerDefinition::default()
    };
    let definition = ecs::RegisterTaskDefinitionRequest {
        family: Some("web".to_owned()),
        container_definitions: vec![container],
        ..ecs::RegisterTaskDefinitionRequest::default()
    };
    let definition = task_definition::from_request(definition).unwrap();
    let create = Command::CreateCluster {
        cluster: cluster.clone(),
    };
    state.apply(create).unwrap();
    let register = Command::RegisterTaskDefinition { definition, at };
    state.apply(register).unwrap();
    let definition = state.task_definitions.values().next().unwrap().clone();
    let spec = spec_from_request(request, &definition).map_err(|refusal| refusal.message)?;
    let id = ServiceId {
        cluster,
        service: ServiceName::new("web"),
    };
    let create = Command::CreateService {
        request_id: None,
        id: id.clone(),
        spec,
        deployment: DeploymentId(7),
        at,
    };
    state.apply(create).map_err(|refusal| refusal.message)?;
    Ok((state, id))
}

fn described(request: &ecs::CreateServiceRequest) -> ecs::Service {
    let (state, id) = created(request).unwrap();
    to_proto(&state, &state.services[&id])
}

fn request() -> ecs::CreateServiceRequest {
    ecs::CreateServiceRequest {
        desired_count: Some(1),
        ..ecs::CreateServiceRequest::default()
    }
}

#[test]
fn a_circuit_breaker_is_described_as_it_was_sent() {
    let breaker = |breaker| {
        let request = ecs::CreateServiceRequest {
            deployment_configuration: Some(ecs::DeploymentConfiguration {
                deployment_circuit_breaker: breaker,
                ..ecs::DeploymentConfiguration::default()
            }),
            ..request()
        };
        let configuration = described(&request).deployment_configuration;
        configuration.unwrap().deployment_circuit_breaker
    };
    for rollback in [true, false] {
        let sent = Some(ecs::DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(rollback),
            ..Default::default()
        });
        assert_eq!(breaker(sent.clone()), sent);
    }
    assert_eq!(breaker(None), None);
}

#[test]
fn a_rollout_says_why_its_newest_task_failed_until_it_has_completed() {
    let (state, id) = created(&request()).unwrap();
    let mut deployment = state.services[&id].primary().clone();
    let going = "ECS deployment ecs-svc/7 in progress.";
    assert_eq!(rollout_state_reason(&deployment), going);
    deployment.newest_failure = Some("CannotPullContainerError: no such image".to_owned());
    let failure = "Newest failure: CannotPullContainerError: no such image";
    assert_eq!(
        rollout_state_reason(&deployment),
        format!("{going} {failure}")
    );
    deployment.rollout_state = RolloutState::Failed;
    assert_eq!(
        rollout_state_reason(&deployment),
        format!("ECS deployment circuit breaker: tasks failed to start. {failure}")
    );
    deployment.rollout_state = RolloutState::Completed;
    assert_eq!(
        rollout_state_reason(&deployment),
        "ECS deployment ecs-svc/7 completed."
    );
}

#[test]
fn a_service_is_described_as_it_was_sent() {
    let text = |text: &str| Some(text.to_owned());
    let network = Some(ecs::NetworkConfiguration {
        awsvpc_configuration: Some(ecs::AwsVpcConfiguration {
            subnets: vec!["subnet-1".to_owned()],
            security_groups: vec!["sg-1".to_owned()],
            assign_public_ip: text("ENABLED"),
        }),
    });
    let controller = Some(ecs::DeploymentController {
        r#type: text("ECS"),
    });
    let tags = vec![ecs::Tag {
        key: text("team"),
        value: text("shop"),
    }];
    let service = described(&ecs::CreateServiceRequest {
        launch_type: text("FARGATE"),
        platform_version: text("LATEST"),
        network_configuration: network.clone(),
        deployment_controller: controller.clone(),
        enable_ecs_managed_tags: Some(true),
        propagate_tags: text("SERVICE"),
        enable_execute_command: Some(false),
        availability_zone_rebalancing: text("ENABLED"),
        tags: tags.clone(),
        client_token: text("once"),
        ..request()
    });
    assert_eq!(service.launch_type, text("FARGATE"));
    assert_eq!(service.platform_version, text("LATEST"));
    assert_eq!(service.network_configuration, network);
    assert_eq!(service.deployments[0].network_configuration, network);
    assert_eq!(service.deployment_controller, controller);
    assert_eq!(service.enable_ecs_managed_tags, Some(true));
    assert_eq!(service.propagate_tags, text("SERVICE"));
    assert_eq!(service.enable_execute_command, Some(false));
    assert_eq!(service.availability_zone_rebalancing, text("ENABLED"));
    assert_eq!(service.tags, tags);
}

#[test]
fn nothing_is_described_that_terraform_takes_for_a_change() {
    let service = described(&ecs::CreateServiceRequest {
        network_configuration: Some(ecs::NetworkConfiguration::default()),
        ..request()
    });
    assert_eq!(service.network_configuration, None);
    assert_eq!(service.placement_strategy, []);
    assert_eq!(service.capacity_provider_strategy, []);
    assert_eq!(service.enable_ecs_managed_tags, Some(false));
    let rebalancing = service.availability_zone_rebalancing;
    assert_eq!(rebalancing.as_deref(), Some("DISABLED"));
    assert_eq!(service.scheduling_strategy.as_deref(), Some("REPLICA"));
}

#[test]
fn capacity_providers_stand_in_the_place_of_a_launch_type() {
    let strategy = vec![ecs::CapacityProviderStrategyItem {
        capacity_provider: Some("FARGATE_SPOT".to_owned()),
        weight: Some(1),
        base: Some(0),
    }];
    let mut request = ecs::CreateServiceRequest {
        capacity_provider_strategy: strategy.clone(),
        ..request()
    };
    let service = described(&request);
    assert_eq!(service.capacity_provider_strategy, strategy);
    assert_eq!(service.launch_type, None);
    request.launch_type = Some("FARGATE".to_owned());
    let refusal = created(&request).unwrap_err();
    assert!(refusal.starts_with("Specifying both"), "{refusal}");
}

#[test]
fn other_deployment_controllers_are_refused_by_name() {
    for controller in ["OTHER", "EXTERNAL"] {
        let request = ecs::CreateServiceRequest {
            deployment_controller: Some(ecs::DeploymentController {
                r#type: Some(controller.to_owned()),
            }),
            ..request()
        };
        let refusal = created(&request).unwrap_err();
        assert!(refusal.contains(controller), "{refusal}");
    }
}
