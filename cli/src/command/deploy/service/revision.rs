//! Copies a task definition revision, as the start of the next one.

use roadstead_client::proto::ecs::{
    DescribeTaskDefinitionResponse, RegisterTaskDefinitionRequest, TaskDefinition,
};

/// Returns the request that registers a copy of a revision.
pub(crate) fn copy(current: DescribeTaskDefinitionResponse) -> RegisterTaskDefinitionRequest {
    let DescribeTaskDefinitionResponse {
        task_definition,
        tags,
    } = current;
    // Destructure exhaustively, so that a new field causes a compile error instead of being dropped from the copy.
    let TaskDefinition {
        container_definitions,
        family,
        network_mode,
        volumes,
        placement_constraints,
        requires_compatibilities,
        cpu,
        memory,
        task_role_arn,
        execution_role_arn,
        runtime_platform,
        pid_mode,
        ipc_mode,
        ephemeral_storage,
        roadstead,
        task_definition_arn: _,
        revision: _,
        status: _,
        requires_attributes: _,
        compatibilities: _,
        registered_at: _,
        deregistered_at: _,
        delete_requested_at: _,
    } = task_definition.unwrap_or_default();
    RegisterTaskDefinitionRequest {
        family,
        network_mode,
        container_definitions,
        volumes,
        placement_constraints,
        requires_compatibilities,
        cpu,
        memory,
        task_role_arn,
        execution_role_arn,
        runtime_platform,
        tags,
        pid_mode,
        ipc_mode,
        ephemeral_storage,
        roadstead,
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::{ContainerDefinition, RuntimePlatform, Tag};

    use super::*;
    use crate::command::deploy::task_definition::image;

    #[test]
    fn a_copy_has_another_image_and_keeps_everything_else() {
        let text = |text: &str| Some(text.to_owned());
        let container = |image| ContainerDefinition {
            name: text("app"),
            image: text(image),
            ..ContainerDefinition::default()
        };
        let platform = RuntimePlatform {
            cpu_architecture: text("ARM64"),
            operating_system_family: None,
        };
        let tag = Tag {
            key: text("team"),
            value: text("shop"),
        };
        let current = DescribeTaskDefinitionResponse {
            task_definition: Some(TaskDefinition {
                family: text("web"),
                memory: text("256"),
                revision: Some(3),
                container_definitions: vec![container("old:v1")],
                task_role_arn: text("arn:aws:iam::123456789012:role/web"),
                runtime_platform: Some(platform.clone()),
                ..TaskDefinition::default()
            }),
            tags: vec![tag.clone()],
        };
        let expected = RegisterTaskDefinitionRequest {
            family: text("web"),
            memory: text("256"),
            container_definitions: vec![container("shop/web:v2")],
            task_role_arn: text("arn:aws:iam::123456789012:role/web"),
            runtime_platform: Some(platform),
            tags: vec![tag],
            ..RegisterTaskDefinitionRequest::default()
        };
        let mut request = copy(current);
        image::set(&mut request.container_definitions, &["shop/web:v2".into()]).unwrap();
        assert_eq!(request, expected);
    }
}
