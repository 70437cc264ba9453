use std::collections::BTreeMap;
use std::num::NonZeroU32;

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::ecs::{
    ContainerDefinition, LogConfiguration, PortMapping, RegisterTaskDefinitionRequest,
};

use super::*;

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

/// Round-trips a request through `register` and `describe`.
fn described(request: RegisterTaskDefinitionRequest) -> ecs::TaskDefinition {
    let content = from_request(request).unwrap();
    content.check().unwrap();
    let definition = TaskDefinition {
        id: TaskDefinitionId {
            family: content.family.clone(),
            revision: NonZeroU32::MIN,
        },
        content,
        registered_at: Timestamp(0),
        deregistered_at: None,
        deleted_at: None,
        registered_for: Vec::new(),
        is_retirable: false,
    };
    to_proto(&ClusterState::default().arns(), &definition)
}

fn log(driver: &str) -> Option<LogConfiguration> {
    Some(LogConfiguration {
        log_driver: text(driver),
        options: BTreeMap::from([("awslogs-group".to_owned(), "/ecs/shop".to_owned())]),
        secret_options: Vec::new(),
    })
}

/// One container that listens on port 80, for Fargate.
fn shop() -> RegisterTaskDefinitionRequest {
    RegisterTaskDefinitionRequest {
        family: text("shop"),
        network_mode: text("awsvpc"),
        requires_compatibilities: vec!["FARGATE".to_owned()],
        cpu: text(".25 vCPU"),
        memory: text("0.5 GB"),
        task_role_arn: text("arn:aws:iam::123456789012:role/shop"),
        // Go clients send an empty string for an absent value.
        execution_role_arn: text(""),
        runtime_platform: Some(ecs::RuntimePlatform {
            cpu_architecture: text("ARM64"),
            operating_system_family: None,
        }),
        container_definitions: vec![ContainerDefinition {
            name: text("web"),
            image: text("nginx"),
            port_mappings: vec![PortMapping {
                container_port: Some(80),
                app_protocol: text("http2"),
                ..PortMapping::default()
            }],
            docker_labels: BTreeMap::from([("team".to_owned(), "shop".to_owned())]),
            readonly_root_filesystem: Some(true),
            working_directory: text("/srv"),
            log_configuration: log("awslogs"),
            ..ContainerDefinition::default()
        }],
        ..RegisterTaskDefinitionRequest::default()
    }
}

#[test]
fn a_definition_is_described_as_it_was_registered_with_the_defaults_that_clients_expect() {
    let (request, described) = (shop(), described(shop()));
    let attributes = described.requires_attributes.iter();
    let attributes: Vec<_> = attributes
        .filter_map(|attribute| attribute.name.as_deref())
        .collect();
    assert_eq!(
        attributes,
        [
            "com.amazonaws.ecs.capability.docker-remote-api.1.18",
            "com.amazonaws.ecs.capability.docker-remote-api.1.19",
            "com.amazonaws.ecs.capability.logging-driver.awslogs",
            "com.amazonaws.ecs.capability.task-iam-role",
            "ecs.capability.task-eni",
        ]
    );
    let mut container = request.container_definitions[0].clone();
    container.cpu = Some(0);
    container.essential = Some(true);
    container.port_mappings[0].host_port = Some(80);
    container.port_mappings[0].protocol = text("tcp");
    let expected = ecs::TaskDefinition {
        task_definition_arn: described.task_definition_arn.clone(),
        requires_attributes: described.requires_attributes.clone(),
        container_definitions: vec![container],
        family: text("shop"),
        network_mode: text("awsvpc"),
        revision: Some(1),
        status: text("ACTIVE"),
        compatibilities: vec!["EC2".to_owned(), "FARGATE".to_owned()],
        requires_compatibilities: vec!["FARGATE".to_owned()],
        cpu: text("256"),
        memory: text("512"),
        registered_at: Some(0.0),
        task_role_arn: request.task_role_arn,
        runtime_platform: request.runtime_platform,
        ..ecs::TaskDefinition::default()
    };
    assert_eq!(described, expected);
}

#[test]
fn compatibilities_say_where_ecs_could_run_a_definition() {
    let compatibilities = |network_mode, cpu| {
        described(RegisterTaskDefinitionRequest {
            network_mode: text(network_mode),
            requires_compatibilities: Vec::new(),
            cpu: text(cpu),
            ..shop()
        })
        .compatibilities
    };
    assert_eq!(compatibilities("bridge", "256"), ["EXTERNAL", "EC2"]);
    assert_eq!(compatibilities("awsvpc", "300"), ["EC2"]);
    assert_eq!(compatibilities("awsvpc", "256"), ["EC2", "FARGATE"]);
}

#[test]
fn a_value_that_would_have_no_effect_is_refused_by_name() {
    let refusal = |change: fn(&mut RegisterTaskDefinitionRequest)| {
        let mut request = shop();
        change(&mut request);
        from_request(request).unwrap_err().message
    };
    let platform = |cpu_architecture: &str, system: &str| {
        Some(ecs::RuntimePlatform {
            cpu_architecture: text(cpu_architecture),
            operating_system_family: text(system),
        })
    };
    let mut windows = shop();
    windows.runtime_platform = platform("X86_64", "WINDOWS_SERVER_2022_CORE");
    let mut template = shop();
    template.runtime_platform = platform("${ARCHITECTURE}", "LINUX");
    for (message, named) in [
        (
            refusal(|request| request.network_mode = text("macvlan")),
            "'macvlan'",
        ),
        (
            refusal(|request| request.requires_compatibilities = vec!["EXTERNAL".to_owned()]),
            "'EXTERNAL'",
        ),
        (
            refusal(|request| request.container_definitions[0].log_configuration = log("gelf")),
            "Log driver 'gelf'",
        ),
        (
            refusal(|request| request.pid_mode = text("none")),
            "pidMode 'none'",
        ),
        (
            from_request(windows).unwrap_err().message,
            "'WINDOWS_SERVER_2022_CORE'",
        ),
        (
            from_request(template).unwrap_err().message,
            "'${ARCHITECTURE}'",
        ),
    ] {
        assert!(message.contains(named), "{message}");
    }
}
