//! Small tasks for tests.

use std::time::Instant;

use roadstead_client::proto::agent::DesiredTask;
use roadstead_client::proto::ecs::{
    ContainerDefinition, HealthCheck, KeyValuePair, LogConfiguration, PortMapping,
};

use super::{Attachment, Binding, Now, Protocol, Task};

pub(crate) fn now() -> Now {
    Now {
        wall: 1_000,
        monotonic: Instant::now(),
    }
}

/// A desired task with one container per name. Each image is named after its container.
pub(crate) fn desired(id: &str, containers: &[&str]) -> DesiredTask {
    let containers = containers.iter().map(|name| ContainerDefinition {
        name: Some((*name).to_owned()),
        image: Some((*name).to_owned()),
        ..ContainerDefinition::default()
    });
    DesiredTask {
        task_id: id.to_owned(),
        desired_status: "RUNNING".to_owned(),
        known_status: "PENDING".to_owned(),
        network_mode: "host".to_owned(),
        containers: containers.collect(),
        ..DesiredTask::default()
    }
}

/// A task that is ready to launch, with a fully populated container definition.
pub(crate) fn full(id: &str) -> Task {
    let some = |text: &str| Some(text.to_owned());
    let mut desired = desired(id, &["web"]);
    desired.network_mode = "bridge".to_owned();
    desired.containers[0] = ContainerDefinition {
        cpu: Some(10),
        memory: Some(32),
        memory_reservation: Some(16),
        essential: Some(true),
        port_mappings: vec![PortMapping {
            container_port: Some(80),
            protocol: some("tcp"),
            name: some("http"),
            ..PortMapping::default()
        }],
        environment: vec![KeyValuePair {
            name: some("A"),
            value: some("b"),
        }],
        command: vec!["serve".to_owned()],
        entry_point: vec!["/web".to_owned()],
        user: some("web"),
        health_check: Some(HealthCheck {
            command: vec!["CMD".to_owned(), "true".to_owned()],
            interval: Some(5),
            ..HealthCheck::default()
        }),
        stop_timeout: Some(3),
        log_configuration: Some(LogConfiguration {
            log_driver: some("awslogs"),
            options: [("awslogs-group".to_owned(), "/web".to_owned())].into(),
            ..LogConfiguration::default()
        }),
        docker_labels: [("team".to_owned(), "one".to_owned())].into(),
        readonly_root_filesystem: Some(true),
        working_directory: some("/srv"),
        ..desired.containers[0].clone()
    };
    let mut task = Task::admit(&desired, now()).unwrap();
    task.launch_begins(
        0,
        Attachment {
            address: Some([10, 0, 0, 2].into()),
            bindings: vec![Binding {
                protocol: Protocol::Tcp,
                container_port: 80,
                host_port: 50_000,
            }],
        },
    );
    task
}

pub(crate) fn task(id: &str, containers: &[&str]) -> Task {
    Task::admit(&desired(id, containers), now()).unwrap()
}
