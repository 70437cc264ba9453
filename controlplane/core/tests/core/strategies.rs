//! Tests for staged deployments: weights, hooks, pauses and rollbacks.

use roadstead_core::state::service::comparison::Verdict;
use roadstead_core::state::service::{
    CircuitBreaker, DeploymentChange, DeploymentStrategy, EarlySuccess, Failure, Hook, HookStatus,
    RolloutConfiguration, RolloutState, Stage, ThresholdType, TrafficStep,
};

use crate::world::{Step, World};

const DAY: u32 = 24 * 60 * 60;

pub(crate) fn by(strategy: DeploymentStrategy) -> RolloutConfiguration {
    RolloutConfiguration {
        strategy: Some(strategy),
        linear: Some(TrafficStep {
            permille: 305,
            bake_seconds: 60,
        }),
        ..RolloutConfiguration::default()
    }
}

fn begun(rollout: RolloutConfiguration) -> World {
    let mut world = World::deploying_by(rollout);
    world.take(&Step::Update(0));
    world
}

/// The second revision has 5 % of the requests, and keeps them for a day.
fn canary() -> World {
    let canary = Some(TrafficStep {
        permille: 50,
        bake_seconds: DAY,
    });
    let mut world = begun(RolloutConfiguration {
        canary,
        ..by(DeploymentStrategy::Canary)
    });
    world.live_on();
    assert_eq!(world.weights(), [95, 5]);
    world
}

fn hooked(strategy: DeploymentStrategy, stage: Stage, continues_at_timeout: bool) -> World {
    let hook = Hook {
        url: None,
        stages: vec![stage],
        details: None,
        role_arn: None,
        timeout_minutes: 1440,
        continues_at_timeout,
    };
    let mut world = begun(RolloutConfiguration {
        hooks: Some(vec![hook]),
        ..by(strategy)
    });
    world.live_on();
    world
}

/// Returns the sequence of weight pairs over the next half hour.
fn shifts(world: &mut World) -> Vec<Vec<u32>> {
    let mut seen = vec![world.weights()];
    for _ in 0..40 {
        world.round();
        seen.push(world.weights());
    }
    seen.dedup();
    seen
}

fn ends_at(world: &mut World, revision: u32) {
    world.live_on();
    assert_eq!(
        world.service(0).primary().rollout_state,
        RolloutState::Completed,
        "{}",
        world.summary()
    );
    assert_eq!(world.revisions(0), [(revision, 2)].into());
}

#[test]
fn each_strategy_shifts_in_its_own_steps() {
    let of = |strategy| shifts(&mut begun(by(strategy)));
    assert_eq!(of(DeploymentStrategy::Rolling), [[100, 0]]);
    assert_eq!(of(DeploymentStrategy::BlueGreen), [[100, 0], [0, 100]]);
    assert_eq!(
        of(DeploymentStrategy::Canary),
        [[100, 0], [95, 5], [0, 100]]
    );
    assert_eq!(
        of(DeploymentStrategy::Linear),
        [[100, 0], [695, 305], [39, 61], [85, 915], [0, 100]]
    );
}

#[test]
fn the_target_groups_take_turns() {
    let mut world = begun(by(DeploymentStrategy::BlueGreen));
    ends_at(&mut world, 2);
    world.take(&Step::Update(0));
    assert_eq!(shifts(&mut world), [[0, 100], [100, 0]]);
}

#[test]
fn both_sides_are_scaled_and_healed() {
    let mut world = canary();
    world.take(&Step::Scale(0, 3));
    world.lose_tasks(0);
    assert_eq!(world.weights(), [100, 0], "no new task runs");
    world.live_on();
    assert_eq!(world.revisions(0), [(1, 3), (2, 3)].into());
    assert_eq!(world.weights(), [95, 5]);
}

#[test]
fn a_worse_canary_loses_its_requests_at_once_and_the_old_tasks_stay() {
    let mut world = canary();
    let old = world.running(0, 1);
    world.monitor(Verdict::MoreErrors);
    assert_eq!(world.weights(), [100, 0]);
    ends_at(&mut world, 1);
    assert_eq!(world.running(0, 1), old);
    assert!(matches!(
        world.service(0).history[1].deployment.failure,
        Some(Failure::Worse(_))
    ));
}

#[test]
fn a_worse_revision_is_reported_once_if_rollback_is_off() {
    let mut world = begun(by(DeploymentStrategy::BlueGreen));
    world.monitor(Verdict::MoreErrors);
    world.monitor(Verdict::MoreErrors);
    ends_at(&mut world, 2);
    let events = world.service(0).events.iter();
    assert_eq!(
        events
            .filter(|event| event.message.contains("failed 9 of 100 requests"))
            .count(),
        1
    );
}

#[test]
fn an_aborted_canary_is_stopped_and_the_old_revision_serves() {
    let mut world = canary();
    world.stop_deployment(false).unwrap();
    assert_eq!(shifts(&mut world), [[100, 0]]);
    assert_eq!(world.revisions(0), [(1, 2)].into());
}

#[test]
fn an_update_during_a_canary_begins_again_from_the_old_revision() {
    let mut world = canary();
    let (old, replaced) = (world.running(0, 1), world.running(0, 2));
    world.force_new_deployment(0);
    assert_eq!(shifts(&mut world), [[100, 0], [95, 5]]);
    assert_eq!(world.running(0, 1), old);
    assert!(world.running(0, 2).is_disjoint(&replaced));
}

#[test]
fn a_hook_before_the_scale_up_holds_every_strategy() {
    for strategy in [DeploymentStrategy::Rolling, DeploymentStrategy::BlueGreen] {
        let mut world = hooked(strategy, Stage::PreScaleUp, false);
        assert_eq!(world.revisions(0), [(1, 2)].into());
        let end = DeploymentChange::EndHook {
            step: 0,
            status: HookStatus::Succeeded,
            reason: None,
        };
        world.change_deployment(end.clone()).unwrap();
        world.change_deployment(end).unwrap_err();
        ends_at(&mut world, 2);
    }
}

#[test]
fn an_unanswered_hook_takes_its_timeout_action() {
    for (continues, revision) in [(false, 1), (true, 2)] {
        let mut world = hooked(DeploymentStrategy::BlueGreen, Stage::PostScaleUp, continues);
        assert_eq!(world.weights(), [100, 0]);
        world.take(&Step::Wait(DAY));
        ends_at(&mut world, revision);
    }
}

#[test]
fn a_paused_deployment_keeps_the_old_tasks_until_it_is_resumed() {
    for strategy in [DeploymentStrategy::Rolling, DeploymentStrategy::Linear] {
        let mut world = begun(by(strategy));
        world.change_deployment(DeploymentChange::Pause).unwrap();
        assert_eq!(shifts(&mut world), [[100, 0]]);
        assert_eq!(world.running(0, 1).len(), 2);
        world.change_deployment(DeploymentChange::Resume).unwrap();
        ends_at(&mut world, 2);
    }
}

#[test]
fn early_success_completes_while_tasks_are_missing() {
    for defers_cleanup in [true, false] {
        let early_success = Some(EarlySuccess {
            enable: true,
            healthy_percent: 50,
            defers_cleanup,
        });
        let mut world = World::deploying_by(RolloutConfiguration {
            early_success,
            ..RolloutConfiguration::default()
        });
        // The hosts have room for 19.
        world.roll_and_scale(0, 22);
        world.live_on();
        assert_eq!(
            world.service(0).primary().rollout_state,
            RolloutState::Completed
        );
        assert!(world.revisions(0)[&2] < 22);
    }
}

#[test]
fn failures_add_up_where_a_healthy_task_does_not_reset_them() {
    for (resets, end) in [
        (true, RolloutState::Completed),
        (false, RolloutState::Failed),
    ] {
        let mut world = World::deploying_by(by(DeploymentStrategy::BlueGreen));
        let threshold = Some((ThresholdType::Count, 2));
        world.set_circuit_breaker(
            0,
            CircuitBreaker {
                retry_first_deployment: false,
                enable: true,
                rollback: false,
                reset_on_healthy_task: Some(resets),
                threshold,
            },
        );
        world.take(&Step::Update(0));
        for _ in 0..2 {
            world.take(&Step::Pass);
            world.fail_a_new_task_of(0);
            world.round();
        }
        world.live_on();
        assert_eq!(world.service(0).primary().rollout_state, end);
    }
}

#[test]
fn deployments_are_listed_for_90_days_and_the_primary_one_for_ever() {
    let mut world = begun(by(DeploymentStrategy::Rolling));
    ends_at(&mut world, 2);
    world.take(&Step::Wait(89 * DAY));
    assert_eq!(world.listed_deployments(), 3);
    world.take(&Step::Wait(DAY));
    assert_eq!(world.listed_deployments(), 1);
}
