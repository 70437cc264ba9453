//! A tag is resolved once for each deployment.

use std::sync::Arc;

use roadstead_core::state::task::{
    Container, HealthStatus, LastStatus, Task, TaskStateChange, TaskTimes,
};
use roadstead_core::{ClusterState, Command};

use crate::world::{Step, World};

/// Reports the digest that a task's image tag resolved to.
fn found(state: &mut ClusterState, task: &Task, digest: &str) {
    let container = Container {
        name: "app".into(),
        last_status: LastStatus::Running,
        exit_code: None,
        reason: None,
        runtime_id: None,
        image_digest: Some(digest.into()),
        health: HealthStatus::Unknown,
        primary_since: None,
        port_bindings: Vec::new(),
    };
    let change = TaskStateChange {
        task: task.id.clone(),
        container_instance: task.container_instance.clone(),
        last_status: LastStatus::Running,
        containers: vec![container],
        health: HealthStatus::Unknown,
        times: TaskTimes::default(),
        stop_code: None,
        stopped_reason: None,
        address: None,
        ports: None,
        unclean_stop: None,
    };
    let (changes, at) = (vec![change], task.created_at);
    let command = Command::SubmitTaskStateChanges { changes, at };
    state.apply(command).expect("the task is there");
}

#[test]
fn tasks_get_the_image_that_the_first_one_of_their_deployment_has_found() {
    let mut world = World::new(100, 200);
    world.take(&Step::Pass);
    let (mut state, _log) = world.into_parts();
    let of = |state: &ClusterState, service: &str| -> Vec<Arc<Task>> {
        let tasks = state.tasks.values().cloned();
        let name = |task: &Task| task.service.as_ref().map(|owner| owner.name.to_string());
        tasks
            .filter(|task| name(task).as_deref() == Some(service))
            .collect()
    };
    let image = |state: &ClusterState, task: &Task| {
        let definition = &state.task_definitions[&task.task_definition];
        state.image_for(task, &definition.content.containers[0])
    };
    let (web, api) = (of(&state, "web"), of(&state, "api"));
    assert_eq!(image(&state, &web[1]), "app");
    found(&mut state, &web[0], "sha256:before");
    // A push between two pulls does not affect later tasks.
    found(&mut state, &web[1], "sha256:after");
    assert_eq!(image(&state, &web[2]), "app@sha256:before");
    assert_eq!(image(&state, &api[0]), "app");
}
