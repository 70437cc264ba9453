//! Tests for backoff after failed task starts.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::state::service::ServiceUpdate;

use crate::world::{Step, World};

#[test]
fn a_service_whose_tasks_fail_waits_longer_each_time() {
    let mut world = World::new(100, 200);
    let mut pauses = Vec::new();
    for _ in 0..4 {
        world.take(&Step::Pass);
        world.fail_a_task_of_web();
        pauses.push(world.pause_of_web());
        world.take(&Step::Wait(60));
    }
    assert_eq!(pauses, [1, 2, 4, 8].map(Duration::from_secs));
}

#[test]
fn failures_of_an_old_revision_do_not_delay_a_new_one() {
    let mut world = World::new(100, 200);
    world.take(&Step::Pass);
    world.take(&Step::Update(0));
    for _ in 0..3 {
        world.fail_a_task_of_web();
        world.take(&Step::Wait(5));
    }
    assert_eq!(world.pause_of_web(), Duration::ZERO);
}

#[test]
fn a_change_by_the_user_is_tried_at_once() {
    let mut world = World::new(100, 200);
    world.take(&Step::Pass);
    world.fail_a_task_of_web();
    assert!(world.pause_of_web() > Duration::ZERO);
    world.take(&Step::Scale(0, 4));
    assert_eq!(world.pause_of_web(), Duration::ZERO);
}

#[test]
fn pushing_the_missing_image_ends_the_pause() {
    let mut world = World::new(100, 200);
    world.state.apply(Command::Atomic(Vec::new())).unwrap();
    world.create_repository();
    world.name_in_a_definition("new");
    let task_definition = world
        .state
        .task_definitions
        .keys()
        .find(|id| id.family.as_str() == "user")
        .cloned();
    world.update(
        0,
        ServiceUpdate {
            task_definition,
            ..ServiceUpdate::default()
        },
    );
    world.take(&Step::Pass);
    world.fail_a_task_of_web();
    world.push(1, Some("other")).unwrap();
    assert!(world.pause_of_web() > Duration::ZERO);
    world.push(2, Some("new")).unwrap();
    assert_eq!(world.pause_of_web(), Duration::ZERO);
}
