//! Tests for an old revision's tasks while the new revision fails to start.

use std::collections::BTreeMap;

use roadstead_core::state::service::{CircuitBreaker, RolloutState, ServiceUpdate};
use roadstead_core::{ClusterState, Command, Exception};

use crate::world::{Step, World};

/// Both services run two tasks of their first revision, and are rolled to a second one that never starts.
fn world() -> World {
    let mut world = World::new(100, 200);
    world.settle();
    world.roll_to_broken_revisions(100, 200, None);
    world.live_on();
    world
}

#[test]
fn old_tasks_that_die_are_replaced_by_their_own_revision() {
    let mut world = world();
    world.lose_tasks(0);
    assert_eq!(world.revisions(0).get(&1), None);
    world.take(&Step::Pass);
    assert_eq!(world.revisions(0).get(&1), Some(&2));
    world.live_on();
    world.check_floors();
}

#[test]
fn old_tasks_are_replaced_even_if_another_update_precedes_the_next_pass() {
    let mut world = world();
    world.lose_tasks(0);
    world.force_new_deployment(0);
    world.take(&Step::Pass);
    assert_eq!(world.revisions(0).get(&1), Some(&2));
}

#[test]
fn the_completed_deployment_replaces_old_tasks_and_not_a_later_one_of_its_revision() {
    let mut world = World::new(100, 200);
    world.settle();
    let completed = world.service(0).primary().id;
    world.force_new_deployment(0);
    world.take(&Step::Pass);
    world.break_revisions(&[2]);
    world.take(&Step::Update(0));
    world.lose_tasks(0);
    world.take(&Step::Pass);
    assert_eq!(world.stand_ins(0), [completed].into());
}

#[test]
fn a_failed_deployment_replaces_none_of_its_tasks_in_a_later_rollout() {
    let mut world = World::new(100, 200);
    let breaker = CircuitBreaker {
        enable: true,
        rollback: false,
        ..CircuitBreaker::default()
    };
    world.set_circuit_breaker(0, breaker);
    while world.service(0).primary().rollout_state != RolloutState::Failed {
        world.take(&Step::Pass);
        world.start_tasks();
        world.fail_targets_of(1);
        world.take(&Step::Wait(5));
    }
    assert!(!world.running(0, 1).is_empty());
    world.take(&Step::Update(0));
    world.take(&Step::Pass);
    assert_eq!(world.stand_ins(0), [].into());
}

#[test]
fn a_start_for_an_older_deployment_is_refused_where_the_log_does_not_say_that_it_stands_in() {
    let mut world = world();
    world.lose_tasks(0);
    world.take(&Step::Pass);
    let (_, log) = world.into_parts();
    let mut state = ClusterState::default();
    let mut refused = 0;
    for command in log {
        if let Command::StartTasks { mut tasks, at } = command.clone() {
            let mut stand_in = false;
            for of in tasks.iter_mut().filter_map(|task| task.service.as_mut()) {
                stand_in |= std::mem::take(&mut of.stands_in);
            }
            if stand_in {
                let rejection = state.apply(Command::StartTasks { tasks, at }).unwrap_err();
                assert_eq!(rejection.exception, Exception::Stale);
                refused += 1;
            }
        }
        // The log also contains rejected commands.
        drop(state.apply(command));
    }
    assert!(refused > 0, "old tasks were replaced");
}

#[test]
fn old_tasks_that_all_fail_their_checks_are_not_stopped_all_at_once() {
    let mut world = world();
    let before = world.running(0, 1);
    assert_eq!(before.len(), 2);
    world.fail_targets_of(1);
    for _ in 0..5 {
        world.take(&Step::Pass);
    }
    assert_eq!(world.running(0, 1), before, "they may be all that answers");
    // Their replacements are healthy.
    world.live_on();
    world.check_floors();
}

#[test]
fn old_tasks_that_fail_their_checks_make_room_for_one_new_task_and_wait_for_it() {
    let mut world = World::new(50, 100);
    world.settle();
    let limits = ServiceUpdate {
        maximum_percent: Some(100),
        ..ServiceUpdate::default()
    };
    world.update(0, limits);
    world.fail_targets_of(1);
    world.take(&Step::Update(0));
    for _ in 0..5 {
        world.take(&Step::Pass);
    }
    assert_eq!(world.revisions(0), [(1, 1), (2, 1)].into());
}

#[test]
fn an_instance_is_emptied_though_every_task_of_a_service_fails_its_checks() {
    let mut world = World::new(100, 200);
    world.settle();
    let instance = world.instance_of_a_task_of_api();
    world.take(&Step::Drain(instance, true));
    for _ in 0..60 {
        world.take(&Step::Pass);
        world.start_tasks();
        world.fail_targets_of(1);
        world.end_drains();
        world.take(&Step::Wait(5));
    }
    assert_eq!(world.tasks_on(instance), 0);
}

#[test]
fn a_draining_instance_is_emptied_during_a_stuck_rollout() {
    let mut world = world();
    let instance = world.instance_of_a_task_of_api();
    world.take(&Step::Drain(instance, true));
    world.live_on();
    assert_eq!(world.tasks_on(instance), 0);
    world.check_floors();
}

#[test]
fn scaling_down_during_a_stuck_rollout_takes_old_tasks_and_scaling_up_brings_some() {
    let mut world = world();
    for count in [1, 3] {
        world.take(&Step::Scale(0, count));
        world.live_on();
        assert_eq!(world.revisions(0).get(&1), Some(&(count as usize)));
    }
}

#[test]
fn a_service_that_is_deleted_during_a_stuck_rollout_starts_nothing() {
    let mut world = world();
    world.take(&Step::Delete(0));
    world.take(&Step::Pass);
    world.lose_tasks(0);
    world.take(&Step::Pass);
    assert_eq!(world.revisions(0), BTreeMap::new());
}

#[test]
fn a_rollout_that_also_scales_starts_no_further_task_of_the_old_revision() {
    let mut world = World::new(100, 200);
    world.settle();
    world.roll_and_scale(0, 4);
    world.take(&Step::Pass);
    assert_eq!(world.revisions(0), BTreeMap::from([(1, 2), (2, 4)]));
}
