//! Tests that a plan terminates and reports its final state.

use roadstead_core::plan::{Change, foresee};
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::service::{DeploymentStrategy, Hook, Stage};

use crate::fleet::{Fleet, cluster, service};
use crate::stories::steps;

#[test]
fn the_clock_jumps_also_while_a_service_waits_for_room() {
    let mut fleet = Fleet::new(&["a1", "a2", "a3"]);
    fleet.create("web", 2, |spec| {
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });
    fleet.settle();
    let unchecked = fleet.register("web", |definition| {
        definition.containers[0].health_check = None;
    });
    let plan = fleet.update("web", |update| update.task_definition = Some(unchecked));
    assert_eq!(steps(&plan), ["+web@a3", "-web@a1", "+web@a1", "-web@a2"]);
    assert_eq!(plan.moves[3].after.as_secs(), 80);
    assert_eq!(plan.services[&service("web")].unfinished, None);
}

#[test]
fn plans_for_a_loss_or_drain_without_room_report_the_unplaced_tasks() {
    let crowded = || {
        let mut fleet = Fleet::new(&["a1", "a2"]);
        fleet.create("web", 120, |_| {});
        fleet.settle();
        fleet
    };
    for (plan, fewest, prefix) in [
        (crowded().lose("a1"), 60, "runs 100 of 120 tasks"),
        (
            crowded().drain("a1"),
            120,
            "keeps 20 of its tasks on a draining instance",
        ),
    ] {
        let outcome = &plan.services[&service("web")];
        let why = outcome.unfinished.as_ref().unwrap();
        assert!(
            why.starts_with(prefix) && why.contains("insufficient memory"),
            "{why}"
        );
        assert_eq!(outcome.fewest, fewest);
    }
}

#[test]
fn a_plan_that_is_ended_early_says_so() {
    let fleet = Fleet::new(&["a1"]);
    assert!(
        foresee(
            &fleet.state,
            &cluster(),
            Change::default(),
            fleet.now,
            || false
        )
        .unwrap()
        .cut_short
    );
}

#[test]
fn a_plan_passes_hooks_and_waits_out_bake_times() {
    let mut fleet = Fleet::new(&["a1"]);
    fleet.create("web", 1, |_| {});
    fleet.settle();
    let plan = fleet.update("web", |update| {
        update.force_new_deployment = true;
        update.rollout.strategy = Some(DeploymentStrategy::BlueGreen);
        update.rollout.bake_seconds = Some(600);
        update.rollout.hooks = Some(vec![Hook {
            url: None,
            stages: vec![Stage::PostScaleUp],
            details: None,
            role_arn: None,
            timeout_minutes: 60,
            continues_at_timeout: false,
        }]);
    });
    let activities: Vec<_> = plan
        .milestones
        .iter()
        .map(|milestone| &milestone.activity)
        .collect();
    assert_eq!(
        activities,
        [
            "waits at POST_SCALE_UP until it is continued",
            "takes 100 % of the requests",
            "bakes for 600 s"
        ]
    );
    assert_eq!(steps(&plan), ["+web@a1", "-web@a1"]);
    assert_eq!(
        (plan.moves[1].step, plan.moves[1].after.as_secs()),
        (5, 600)
    );
    assert_eq!(plan.services[&service("web")].unfinished, None);
}
