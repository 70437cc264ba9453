//! Tests that deleted revisions are removed once unused, and that user-set host attributes override the agent's.

use std::sync::Arc;

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::state::container_instance::{ContainerInstance, InstanceRegistration};
use roadstead_core::state::task_definition::{LogConfiguration, LogDriver};
use roadstead_core::{ClusterState, Command, Timestamp};

use crate::world::World;

#[test]
fn a_deleted_revision_goes_when_nothing_uses_it() {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let service = state.services.values().next().unwrap();
    let (used, at) = (service.spec.task_definition.clone(), service.created_at);
    let definition = state.task_definitions[&used].content.clone();
    let register = Command::RegisterTaskDefinition { definition, at };
    let newest = |state: &ClusterState| {
        let mut revisions = state.revisions(&used.family);
        revisions.next_back().unwrap().id.clone()
    };
    state.apply(register.clone()).unwrap();
    let unused = newest(&state);
    let delete = |id: &TaskDefinitionId| Command::DeleteTaskDefinition { id: id.clone(), at };
    let refused = state.apply(delete(&unused)).unwrap_err();
    assert!(refused.message.contains("ACTIVE"), "{refused}");
    for id in [&used, &unused] {
        let deregister = Command::DeregisterTaskDefinition { id: id.clone(), at };
        state.apply(deregister).unwrap();
        state.apply(delete(id)).unwrap();
    }
    assert_eq!(
        state.unused_task_definitions(),
        std::slice::from_ref(&unused)
    );
    state
        .apply(Command::Forget {
            tasks: Vec::new(),
            services: Vec::new(),
            container_instances: Vec::new(),
            task_definitions: vec![used.clone(), unused.clone()],
        })
        .unwrap();
    assert!(state.task_definitions.contains_key(&used));
    assert!(!state.task_definitions.contains_key(&unused));
    state.apply(register).unwrap();
    assert!(newest(&state).revision > unused.revision);
}

#[test]
fn a_task_creates_a_deleted_log_group_again() {
    let mut world = World::new(100, 200);
    world.settle();
    let (mut state, _log) = world.into_parts();
    let task = state.tasks.values().next().unwrap().clone();
    let (id, at) = (
        task.task_definition.clone(),
        Timestamp(task.created_at.0 + 1_000_000),
    );
    Arc::make_mut(state.task_definitions.get_mut(&id).unwrap())
        .content
        .containers[0]
        .log_configuration = Some(LogConfiguration {
        driver: LogDriver::Awslogs,
        options: [("awslogs-group", "app"), ("awslogs-create-group", "true")]
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
        secret_options: Vec::new(),
    });
    let group = "app".to_owned();
    state.apply(Command::DeleteLogGroup { group, at }).unwrap();
    state
        .apply(Command::DeregisterTaskDefinition { id, at })
        .unwrap();
    assert!(!state.visible_log_groups().contains_key("app"));
    Arc::make_mut(&mut state.tasks[&task.id]).created_at = Timestamp(at.0 + 1);
    assert!(state.visible_log_groups().contains_key("app"));
}

#[test]
fn attributes_that_people_give_outlive_the_agent_and_hide_its_own() {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let instance = ContainerInstance::clone(state.container_instances.values().next().unwrap());
    let change = |added: &[(&str, &str)], removed: &[&str]| Command::ChangeAttributes {
        container_instance: instance.id.clone(),
        added: added
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        removed: removed.iter().map(|name| (*name).to_owned()).collect(),
    };
    let rack = |state: &ClusterState| {
        let found = state.container_instances[&instance.id].attribute("rack");
        found.map(ToOwned::to_owned)
    };
    let mut attributes = instance.attributes.clone();
    attributes.insert("rack".to_owned(), "a".to_owned());
    let register = Command::RegisterContainerInstance {
        instance: InstanceRegistration {
            id: instance.id.clone(),
            cluster: instance.cluster.clone(),
            host_name: instance.host_name.clone(),
            address: instance.address.clone(),
            agent_version: instance.agent_version.clone(),
            registered: instance.registered.clone(),
            attributes,
            network_namespace: instance.network_namespace.clone(),
        },
        at: instance.registered_at,
    };
    state.apply(change(&[("rack", "b")], &[])).unwrap();
    state.apply(register).unwrap();
    assert_eq!(rack(&state).as_deref(), Some("b"));
    state.apply(change(&[], &["rack"])).unwrap();
    assert_eq!(rack(&state).as_deref(), Some("a"));
    for name in ["ecs.os-type", "a b", ""] {
        assert!(state.apply(change(&[(name, "x")], &[])).is_err(), "{name}");
    }
}
