//! Tests for the effects of minor service and task settings.

use roadstead_core::id::{DeploymentId, TaskId};
use roadstead_core::state::service::{PropagateTags, ServiceSettings, ServiceUpdate};
use roadstead_core::state::task::{ClientToken, NewTask, TaskSettings};
use roadstead_core::{Command, Exception};

use crate::world::World;

#[test]
fn tasks_have_the_tags_of_their_service_and_those_of_the_control_plane() {
    let mut world = World::new(100, 200);
    let settings = ServiceSettings {
        tags: vec![("team".into(), "shop".into())],
        propagate_tags: Some(PropagateTags::Service),
        managed_tags: Some(true),
        ..ServiceSettings::default()
    };
    let tags = world.tags_of_a_new_service(settings);
    let tags: Vec<_> = tags.iter().map(|(key, value)| (&**key, &**value)).collect();
    let expected = [
        ("team", "shop"),
        ("aws:ecs:clusterName", "default"),
        ("aws:ecs:serviceName", "tagged"),
    ];
    assert_eq!(tags, expected);
}

#[test]
fn another_platform_version_begins_a_rollout_and_the_same_one_none() {
    let mut world = World::new(100, 200);
    let update = ServiceUpdate {
        platform_version: Some("LATEST".into()),
        ..ServiceUpdate::default()
    };
    let before = world.service(0).primary().id;
    world.update(0, update.clone());
    let after = world.service(0).primary().id;
    assert_ne!(before, after);
    world.update(0, update);
    assert_eq!(world.service(0).primary().id, after);
}

#[test]
fn a_request_that_comes_twice_starts_its_tasks_once() {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let instance = state.container_instances.values().next().unwrap().clone();
    let definition = state.task_definitions.keys().next().unwrap().clone();
    let at = instance.connection_changed_at;
    let token = ClientToken {
        token: "once".into(),
        request: "run api".into(),
    };
    let mut start = |id: &str| {
        let task = NewTask {
            id: TaskId::new(id),
            cluster: instance.cluster.clone(),
            task_definition: definition.clone(),
            container_instance: instance.id.clone(),
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings: TaskSettings {
                client_token: Some(token.clone()),
                ..TaskSettings::default()
            },
        };
        let tasks = vec![task];
        state.apply(Command::StartTasks { tasks, at })
    };
    start("first").unwrap();
    assert_eq!(start("second").unwrap_err().exception, Exception::Stale);
    let (started, same) = state.started_by_token(&instance.cluster, &token, at);
    assert!(same && started.len() == 1);
    let other = ClientToken {
        request: "run web".into(),
        ..token
    };
    assert!(!state.started_by_token(&instance.cluster, &other, at).1);
}

#[test]
fn an_update_that_is_based_on_an_older_revision_is_refused() {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let service = state.services.values().next().unwrap().clone();
    let from = service.spec.task_definition.clone();
    let newer = state
        .task_definitions
        .keys()
        .find(|id| id.family == from.family && id.revision > from.revision);
    let update = ServiceUpdate {
        task_definition: newer.cloned(),
        from: Some(from),
        ..ServiceUpdate::default()
    };
    let mut apply = |deployment| {
        state.apply(Command::UpdateService {
            id: service.id.clone(),
            update: update.clone(),
            deployment: DeploymentId(deployment),
            at: service.primary().created_at,
        })
    };
    apply(1).unwrap();
    assert_eq!(
        apply(2).unwrap_err().exception,
        Exception::ConflictException
    );
}
