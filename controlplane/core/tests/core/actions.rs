//! Tests for the action log.

use roadstead_core::ClusterState;
use roadstead_core::action::why::Name;
use roadstead_core::action::{self, Action, Kind};
use roadstead_core::id::ServiceName;
use roadstead_core::id::subject::Subject;

use crate::world::{Step, World, cluster};

/// A host disconnects, and its task is replaced.
fn history() -> (ClusterState, Vec<Action>) {
    let mut world = World::new(50, 200);
    world.settle();
    world.take(&Step::Connect(world.instance_of_a_task_of_api(), false));
    world.take(&Step::Wait(10));
    world.take(&Step::Pass);
    let (mut state, mut actions) = (ClusterState::default(), Vec::new());
    for command in world.into_parts().1 {
        let before = state.clone();
        if let Ok(events) = state.apply(command) {
            actions.extend(action::of(&Action::default(), &before, &state, &events));
        }
    }
    (state, actions)
}

#[test]
fn a_placement_records_its_reason_and_the_excluded_instances() {
    let (_, actions) = history();
    let placed = actions
        .iter()
        .rfind(|action| action.kind == Kind::Placement)
        .unwrap();
    for part in [
        "on an instance without its agent",
        "1 of 4 instances had room",
        "is missing an attribute",
        "is already using a port",
        "has no connected agent",
    ] {
        assert!(placed.message.contains(part), "{}", placed.message);
    }
}

#[test]
fn every_placement_and_service_event_is_logged_once_and_in_order() {
    let (state, actions) = history();
    let placed = actions
        .iter()
        .filter(|action| action.kind == Kind::Placement);
    assert_eq!(placed.count(), state.tasks.len());
    for service in state.services.values() {
        let own = actions
            .iter()
            .filter(|action| action.service.as_ref() == Some(&service.id.service));
        let logged_messages: Vec<_> = own
            .map(|action| action.message.clone())
            .filter(|text| text.starts_with('('))
            .collect();
        let events: Vec<_> = service
            .events
            .iter()
            .rev()
            .map(|event| roadstead_core::wording::event(&event.message))
            .collect();
        assert_eq!(logged_messages, events);
    }
}

#[test]
fn a_service_without_room_names_the_host_and_its_event_keeps_the_words_of_ecs() {
    let mut world = World::new(50, 200);
    world.settle();
    for instance in 0..3 {
        world.take(&Step::Connect(instance, false));
    }
    world.take(&Step::Wait(10));
    world.take(&Step::Pass);
    let state = world.into_parts().0;
    let summary = Subject::Service(ServiceName::new("api")).summary(&state, &cluster());
    assert!(
        summary.contains("closest matching instance ") && !summary.contains("Troubleshooting"),
        "{summary}"
    );
    let mut events = state.services.values().flat_map(|service| &service.events);
    assert!(events.any(|event| event.message.ends_with("Amazon ECS Developer Guide.")));
}

#[test]
fn a_name_may_be_short_or_qualified() {
    let (state, _) = history();
    let meant = |typed| Vec::from_iter(Name::new(typed).in_state(&state, &cluster()));
    for typed in [
        "web",
        "service/web",
        "arn:aws:ecs:local:0:service/default/web",
    ] {
        assert_eq!(meant(typed), [Subject::Service(ServiceName::new("web"))]);
    }
    for typed in ["", "we", "task/web", "000"] {
        assert_eq!(meant(typed), []);
    }
    assert_eq!(meant("task/0000").len(), state.tasks.len());
}
