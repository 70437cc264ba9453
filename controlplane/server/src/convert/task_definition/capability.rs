//! Fields that ECS derives from a definition: required instance attributes and compatible launch types.
//!
//! The lists reproduce observed ECS responses. Roadstead's placement uses the core's `requirements` instead.

use std::collections::BTreeSet;

use roadstead_core::state::registry::is_at_ecr;
use roadstead_core::state::task_definition::{
    LogConfiguration, LogDriver, NetworkMode, NewTaskDefinition,
};

/// Returns `requiresAttributes`.
pub(super) fn requires_attributes(content: &NewTaskDefinition) -> BTreeSet<String> {
    let mut attributes = BTreeSet::new();
    let mut add = |name: &str| attributes.insert(name.to_owned());
    if content.network_mode == NetworkMode::Awsvpc {
        add("ecs.capability.task-eni");
        add(&docker_api(18));
    }
    if content.task_role_arn.is_some() {
        add("com.amazonaws.ecs.capability.task-iam-role");
    }
    let execution_role = content.execution_role_arn.is_some();
    for container in &content.containers {
        if is_at_ecr(&container.image) {
            add("com.amazonaws.ecs.capability.ecr-auth");
            if execution_role {
                add("ecs.capability.execution-role-ecr-pull");
            }
        }
        if container.memory_reservation_mib.is_some() {
            add(&docker_api(21));
        }
        if container.health_check.is_some() {
            add("ecs.capability.container-health-check");
            add(&docker_api(29));
        }
        if !container.docker_labels.is_empty() {
            add(&docker_api(18));
        }
        if let Some(log) = &container.log_configuration {
            add(log.driver.capability());
            for minor in log_apis(log) {
                add(&docker_api(minor));
            }
            if execution_role && log.driver == LogDriver::Awslogs {
                add("ecs.capability.execution-role-awslogs");
            }
        }
    }
    attributes
}

/// Returns `compatibilities`.
pub(super) fn compatibilities(content: &NewTaskDefinition) -> Vec<String> {
    let all: &[&str] = match content.network_mode {
        NetworkMode::Bridge | NetworkMode::Host | NetworkMode::None => &["EXTERNAL", "EC2"],
        NetworkMode::Awsvpc if content.fits_fargate() => &["EC2", "FARGATE"],
        NetworkMode::Awsvpc => &["EC2"],
    };
    all.iter().map(ToString::to_string).collect()
}

fn docker_api(minor: u8) -> String {
    format!("com.amazonaws.ecs.capability.docker-remote-api.1.{minor}")
}

/// Returns the Docker API minor versions that introduced the log driver and its options.
fn log_apis(log: &LogConfiguration) -> Vec<u8> {
    let with = |option, minor| log.options.contains_key(option).then_some(minor);
    match log.driver {
        LogDriver::JsonFile => vec![18],
        LogDriver::Firelens => vec![19],
        LogDriver::Awslogs => [Some(19), with("mode", 28), with("awslogs-create-group", 29)]
            .into_iter()
            .flatten()
            .collect(),
    }
}
