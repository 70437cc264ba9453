//! Property tests for invariants that must hold in any order of events.
//!
//! A small simulated cluster runs random steps: control loop passes, task starts, failures and health changes, and user
//! updates, scaling, drains and stops. Invariants are checked after each command. Finally the faults stop, and the
//! cluster must converge.

use crate::strategies::by;
use crate::world::{Step, World};
use proptest::prelude::*;
use roadstead_core::state::service::{CircuitBreaker, DeploymentStrategy};

fn step() -> impl Strategy<Value = Step> {
    let any_index = 0_usize..64;
    prop_oneof![
        6 => Just(Step::Pass),
        2 => Just(Step::Remember),
        2 => Just(Step::StalePass),
        8 => any_index.clone().prop_map(Step::TaskProgresses),
        6 => any_index.clone().prop_map(Step::TargetAnswers),
        2 => any_index.clone().prop_map(Step::TargetFails),
        1 => any_index.clone().prop_map(Step::TaskDies),
        4 => any_index.clone().prop_map(Step::DrainEnds),
        1 => any_index.clone().prop_map(Step::UserStopsTask),
        1 => (0_usize..2).prop_map(Step::Update),
        1 => (0_usize..2, 0_u32..9).prop_map(|(service, count)| Step::Scale(service, count)),
        1 => (0_usize..3, any::<bool>()).prop_map(|(instance, draining)| Step::Drain(instance, draining)),
        1 => (0_usize..3, any::<bool>()).prop_map(|(instance, here)| Step::Connect(instance, here)),
        1 => (0_usize..3).prop_map(Step::Replace),
        1 => (0_usize..2).prop_map(Step::Delete),
        2 => (0_usize..2).prop_map(Step::Create),
        1 => Just(Step::Forget),
        1 => any::<bool>().prop_map(Step::LoadBalancer),
        2 => (1_u32..60).prop_map(Step::Wait),
    ]
}

fn step_with_scaling_and_a_daemon() -> impl Strategy<Value = Step> {
    prop_oneof![
        40 => step(),
        2 => (0_u32..9).prop_map(Step::PolicyScales),
        1 => Just(Step::ScalingEnds),
        2 => Just(Step::DeployDaemon),
        1 => Just(Step::DeleteDaemon),
    ]
}

/// Runs `cases` cases unless `PROPTEST_CASES` is set.
fn config(cases: u32) -> ProptestConfig {
    let defaults = ProptestConfig::default();
    ProptestConfig {
        cases: match std::env::var_os("PROPTEST_CASES") {
            Some(_) => defaults.cases,
            None => cases,
        },
        failure_persistence: None,
        ..defaults
    }
}

proptest! {
    #![proptest_config(config(256))]

    #[test]
    fn invariants_hold_at_every_step_and_the_world_settles(
        minimum in prop_oneof![Just(0_u32), Just(50), Just(100)],
        maximum in prop_oneof![Just(110_u32), Just(150), Just(200)],
        rollback in any::<bool>(),
        steps in prop::collection::vec(step(), 1..160),
    ) {
        let mut world = World::new(minimum, maximum);
        world.set_circuit_breaker(1, CircuitBreaker { enable: true, rollback, ..CircuitBreaker::default() });
        for step in &steps {
            world.take(step);
        }
        world.settle();
        prop_assert!(world.replay_equals(), "the same log gave another state");
        prop_assert!(world.restored_equals(), "a stored state came back different");
    }
}

proptest! {
    // Fewer cases, because each one is long.
    #![proptest_config(config(64))]

    #[test]
    fn deployments_that_shift_traffic_keep_the_invariants_and_settle(
        strategy in prop_oneof![Just(DeploymentStrategy::BlueGreen), Just(DeploymentStrategy::Linear)],
        parts in prop::collection::vec((0..14, prop::collection::vec(step(), 0..30), any::<Option<bool>>()), 1..4),
    ) {
        let mut world = World::deploying_by(by(strategy));
        for (rounds, steps, stop) in &parts {
            world.take(&Step::Update(0));
            for _ in 0..*rounds {
                world.round();
            }
            for step in steps {
                world.take(step);
            }
            // Rejected if the deployment has ended. `World` checks that a rejection changes nothing.
            drop(stop.map(|rolls_back| world.stop_deployment(rolls_back)));
        }
        world.settle();
        prop_assert!(world.replay_equals(), "the same log gave another state");
        prop_assert!(world.restored_equals(), "a stored state came back different");
    }

    #[test]
    fn scaling_and_a_critical_daemon_keep_the_invariants_and_settle(
        steps in prop::collection::vec(step_with_scaling_and_a_daemon(), 1..160),
    ) {
        let mut world = World::new(50, 150);
        world.make_web_scalable();
        world.take(&Step::DeployDaemon);
        world.settle();
        for step in &steps {
            world.take(step);
        }
        world.settle();
        prop_assert!(world.replay_equals(), "the same log gave another state");
        prop_assert!(world.restored_equals(), "a stored state came back different");
    }

    #[test]
    fn a_service_whose_new_revision_cannot_start_keeps_its_floor_of_the_old_one(
        minimum in prop_oneof![Just(0_u32), Just(50), Just(100)],
        maximum in prop_oneof![Just(110_u32), Just(150), Just(200)],
        circuit_breaker in prop_oneof![
            Just(None),
            any::<bool>().prop_map(|rollback| Some(CircuitBreaker { enable: true, rollback, ..CircuitBreaker::default() })),
        ],
        steps in prop::collection::vec(step(), 1..100),
    ) {
        let mut world = World::new(minimum, maximum);
        world.settle();
        world.roll_to_broken_revisions(minimum, maximum, circuit_breaker);
        for step in &steps {
            world.take(step);
        }
        world.end_the_trouble();
        world.live_on();
        world.check_floors();
    }
}
