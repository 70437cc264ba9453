//! Tests for the deployment circuit breaker.

use roadstead_core::state::service::{CircuitBreaker, RolloutState, Service};

use crate::world::{Step, World, digest};

/// `web` runs two tasks of its first revision, and is rolled to a second one that never starts.
fn world(rollback: bool) -> World {
    let mut world = World::new(100, 200);
    world.settle();
    let breaker = CircuitBreaker {
        enable: true,
        rollback,
        ..CircuitBreaker::default()
    };
    world.roll_to_broken_revisions(100, 200, Some(breaker));
    world
}

fn messages(service: &Service) -> Vec<&str> {
    let events = service.events.iter().rev();
    events.map(|event| event.message.as_str()).collect()
}

#[test]
fn a_deployment_with_failing_tasks_fails_with_a_reason() {
    let mut world = world(false);
    world.live_on();
    let web = world.service(0);
    let failed = web.primary();
    assert_eq!(failed.rollout_state, RolloutState::Failed);
    let reason = failed.newest_failure.as_deref();
    let expected = "Essential container in task exited (app: exit code 1)";
    assert_eq!(reason, Some(expected));
    let message = format!(
        "(service web) (deployment {}) deployment failed: tasks failed to start.",
        failed.id
    );
    assert!(messages(web).contains(&message.as_str()), "{message}");
}

#[test]
fn a_failed_deployment_starts_nothing_more_and_the_old_revision_grows_with_the_service() {
    let mut world = world(false);
    world.live_on();
    let failed = world.service(0).primary().failed_tasks;
    world.take(&Step::Scale(0, 4));
    world.lose_tasks(0);
    world.live_on();
    assert_eq!(world.service(0).primary().failed_tasks, failed);
    assert_eq!(world.revisions(0), [(1, 4)].into());
}

#[test]
fn a_rollback_brings_the_last_completed_revision_back() {
    let mut world = world(true);
    let failed = world.service(0).primary().id;
    world.live_on();
    let web = world.service(0);
    assert_eq!(web.primary().rollout_state, RolloutState::Completed);
    assert_eq!(web.spec.task_definition.revision.get(), 1);
    assert_eq!(world.revisions(0), [(1, 2)].into());
    let event_messages = messages(web);
    let at = |text: String| event_messages.iter().position(|message| **message == text);
    let given_up = at(format!(
        "(service web) (deployment {failed}) deployment failed: tasks failed to start."
    ));
    let goes_back = at(format!(
        "(service web) rolling back to deployment {}.",
        web.primary().id
    ));
    assert!(
        given_up.is_some() && given_up < goes_back,
        "{event_messages:#?}"
    );
}

#[test]
fn a_rollback_that_fails_is_not_rolled_back() {
    let mut world = world(true);
    world.break_revisions(&[1, 2]);
    world.live_on();
    let web = world.service(0);
    assert_eq!(web.primary().rollout_state, RolloutState::Failed);
    assert!(web.primary().rolls_back);
    assert_eq!(world.revisions(0), [(1, 2)].into(), "the old tasks stay");
}

#[test]
fn the_first_deployment_has_nothing_to_go_back_to() {
    let mut world = World::new(100, 200);
    world.break_revisions(&[1]);
    let breaker = CircuitBreaker {
        enable: true,
        rollback: true,
        ..CircuitBreaker::default()
    };
    world.set_circuit_breaker(0, breaker);
    world.live_on();
    let web = world.service(0);
    assert_eq!(web.primary().rollout_state, RolloutState::Failed);
    assert_eq!(web.deployments.len(), 1);
}

#[test]
fn tasks_that_are_stopped_for_failed_checks_count_as_failed() {
    let mut world = world(false);
    world.break_revisions(&[]);
    for _ in 0..20 {
        world.take(&Step::Pass);
        world.start_tasks();
        world.fail_targets_of(2);
        world.take(&Step::Wait(5));
    }
    let failed = world.service(0).primary();
    assert_eq!(failed.rollout_state, RolloutState::Failed);
    let reason = failed.newest_failure.as_deref().unwrap_or_default();
    assert!(
        reason.starts_with("Task failed ELB health checks in"),
        "{reason}"
    );
}

#[test]
fn a_healthy_task_lets_the_count_begin_anew() {
    let mut world = world(false);
    world.take(&Step::Pass);
    world.fail_a_new_task_of(0);
    assert_eq!(world.service(0).primary().failed_tasks, 1);
    world.break_revisions(&[]);
    world.start_tasks();
    world.answer_targets();
    assert_eq!(world.service(0).primary().failed_tasks, 0);
}

#[test]
fn a_rollback_runs_the_images_that_the_tags_led_to_before() {
    let mut world = World::new(100, 200);
    world.settle();
    let breaker = CircuitBreaker {
        enable: true,
        rollback: true,
        ..CircuitBreaker::default()
    };
    world.set_circuit_breaker(0, breaker);
    world.push_an_image();
    world.break_revisions(&[1]);
    world.force_new_deployment(0);
    while !world.service(0).primary().rolls_back {
        world.take(&Step::Pass);
        world.start_tasks();
        world.take(&Step::Wait(45));
    }
    let web = world.service(0);
    assert_eq!(web.primary().images[0].digest, digest(0));
    assert_eq!(web.deployments[1].images[0].digest, digest(1));
}

#[test]
fn a_task_that_ends_before_it_was_healthy_counts_as_failed_however_long_it_ran() {
    let mut world = world(false);
    world.break_revisions(&[]);
    world.take(&Step::Pass);
    world.start_tasks();
    world.take(&Step::Wait(15));
    world.fail_a_new_task_of(0);
    assert_eq!(world.service(0).primary().failed_tasks, 1);
}

#[test]
fn an_instance_is_emptied_after_a_failed_deployment_that_may_start_nothing_first() {
    let mut world = World::new(50, 100);
    world.settle();
    let breaker = CircuitBreaker {
        enable: true,
        rollback: false,
        ..CircuitBreaker::default()
    };
    world.roll_to_broken_revisions(50, 100, Some(breaker));
    world.live_on();
    assert_eq!(
        world.service(0).primary().rollout_state,
        RolloutState::Failed
    );
    let instance = world.instance_of_a_task_of_api();
    world.take(&Step::Drain(instance, true));
    world.live_on();
    assert_eq!(world.tasks_on(instance), 0);
    assert_eq!(world.revisions(1), [(1, 2)].into());
}

#[test]
fn a_task_that_was_healthy_does_not_count_as_failed_when_it_ends_step_by_step() {
    let mut world = world(false);
    world.break_revisions(&[]);
    world.take(&Step::Pass);
    world.start_tasks();
    world.answer_targets();
    world.take(&Step::Wait(60));
    world.end_a_new_task_of_web_slowly();
    assert_eq!(world.service(0).primary().failed_tasks, 0);
}

#[test]
fn tasks_of_a_host_that_is_lost_do_not_count_as_failed() {
    let mut world = World::new(100, 200);
    world.settle();
    world.take(&Step::Update(0));
    world.take(&Step::Pass);
    world.start_tasks();
    for instance in 0..3 {
        world.take(&Step::Connect(instance, false));
    }
    world.fail_targets_of(2);
    for _ in 0..3 {
        world.take(&Step::Pass);
        world.take(&Step::Wait(5));
    }
    assert_eq!(world.service(0).primary().failed_tasks, 0);
}

#[test]
fn tasks_without_checks_that_run_for_long_enough_let_the_count_begin_anew() {
    let mut world = World::new(100, 200);
    world.settle();
    world.take(&Step::Update(1));
    world.take(&Step::Pass);
    world.start_tasks();
    world.take(&Step::Pass);
    world.fail_a_new_task_of(1);
    assert_eq!(world.service(1).primary().failed_tasks, 1);
    assert_eq!(world.running(1, 2).len(), 1);
    world.take(&Step::Wait(60));
    world.take(&Step::Pass);
    world.fail_a_new_task_of(1);
    assert_eq!(world.service(1).primary().failed_tasks, 1);
}
