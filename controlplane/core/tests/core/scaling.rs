//! How alarms and policies move the desired count of `web`, which begins at 2.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::alarm::{
    Action, Alarm, Comparison, Condition, Expression, Metric, MissingData,
};
use roadstead_core::id::TargetGroupName;
use roadstead_core::scaling::{
    self, Adjustment, Autoscaler, Bounds, Policy, Rules, Steps, Tracking,
};
use roadstead_core::state::alarm::AlarmState;
use roadstead_core::state::service::AdvancedConfiguration;
use roadstead_core::{Command, Timestamp};

use crate::world::{Step, World};

const COOLDOWN: Duration = Duration::from_secs(60);

struct Story {
    world: World,
    rules: Rules,
}

impl Story {
    fn new() -> Self {
        let mut world = World::new(100, 200);
        world.settle();
        world.make_web_scalable();
        Self {
            world,
            rules: Rules::default(),
        }
    }

    fn with(mut self, name: &str, policy: Policy, comparison: Comparison, threshold: f64) -> Self {
        let service = self.world.service(0).id.clone();
        let target = self.rules.targets.entry(service.clone()).or_default();
        target.bounds = Bounds { least: 1, most: 6 };
        target.policies.insert(name.to_owned(), policy);
        let metric = Metric {
            name: "RequestCountPerTarget".to_owned(),
            dimensions: [("TargetGroup".to_owned(), "targetgroup/web/1".to_owned())].into(),
            ..Metric::default()
        };
        let condition = Condition {
            watched: Expression::Metric(metric),
            period_seconds: 10,
            periods: 2,
            datapoints_to_alarm: 2,
            comparison,
            threshold,
            missing: MissingData::Missing,
        };
        let actions = vec![(
            AlarmState::Alarm,
            Action::Scale {
                service,
                policy: name.to_owned(),
            },
        )];
        let name = threshold.to_string();
        self.rules.alarms.insert(
            name.clone(),
            Alarm {
                name,
                condition: Ok(condition),
                actions,
            },
        );
        self
    }

    fn tracking(self, name: &str, target_value: f64) -> Self {
        let policy = Policy::Tracking(Tracking {
            target_value,
            scale_out_cooldown: COOLDOWN,
            scale_in_cooldown: COOLDOWN,
        });
        self.with(name, policy.clone(), Comparison::Greater, target_value)
            .with(name, policy, Comparison::Less, target_value * 0.9)
    }

    fn stepping(self, low: f64, high: f64) -> Self {
        let by = |amount| {
            Policy::Steps(Steps {
                adjustment: Adjustment::Change,
                steps: vec![scaling::Step {
                    lower: f64::NEG_INFINITY,
                    upper: f64::INFINITY,
                    amount,
                }],
                cooldown: COOLDOWN,
            })
        };
        self.with("out", by(1), Comparison::Greater, high)
            .with("in", by(-1), Comparison::Less, low)
    }

    /// Each pass is made by a new leader.
    fn leader(&self) -> Autoscaler {
        let mut autoscaler = Autoscaler::default();
        autoscaler.follow(self.rules.clone());
        autoscaler
    }

    /// Returns the desired count after one pass.
    fn pass(&mut self, value: impl Into<Option<f64>>) -> u32 {
        self.world.autoscale(&mut self.leader(), value.into());
        self.world.service(0).spec.desired_count
    }

    /// Returns the desired count after each of several passes, with tasks starting and stopping in between.
    fn live<const PASSES: usize>(&mut self, value: f64) -> [u32; PASSES] {
        std::array::from_fn(|_| {
            let count = self.pass(value);
            self.world.take(&Step::Pass);
            self.world.end_drains();
            self.world.start_tasks();
            self.world.answer_targets();
            count
        })
    }
}

#[test]
fn steps_wait_for_their_cooldown_except_to_grow_after_shrinking() {
    let mut story = Story::new().stepping(30.0, 70.0);
    assert_eq!(story.live(80.0), [3, 3, 3, 3, 3, 3, 4]);
    assert_eq!(story.live(10.0), [4, 4, 4, 4, 4, 3]);
    assert_eq!(story.live::<3>(80.0)[2], 4);
}

#[test]
fn tracking_counts_the_tasks_that_are_on_their_way_and_keeps_the_maximum() {
    let mut story = Story::new().tracking("one", 50.0);
    assert_eq!(story.pass(None), 2);
    assert_eq!([90.0; 9].map(|value| story.pass(value)), [4; 9]);
    assert_eq!(story.pass(900.0), 6);
}

#[test]
fn a_service_grows_although_its_load_has_just_killed_a_task() {
    let mut story = Story::new().stepping(30.0, 70.0);
    for alarm in story.rules.alarms.values_mut() {
        alarm.condition.as_mut().unwrap().period_seconds = 60;
    }
    story.world.take(&Step::Wait(600));
    story.world.fail_a_task_of_web();
    assert_eq!(story.live(50.0), [2, 2]);
    assert_eq!(story.world.running(0, 1).len(), 2);
    assert_eq!(story.pass(99.0), 3);
}

#[test]
fn a_service_shrinks_only_when_every_tracking_policy_agrees() {
    let mut story = Story::new().tracking("loose", 80.0).tracking("tight", 10.0);
    assert_eq!(story.pass(9.5), 2);
    assert_eq!(story.pass(4.0), 1);
}

#[test]
fn a_service_does_not_shrink_into_its_own_upper_alarm() {
    let mut story = Story::new().stepping(50.0, 70.0);
    assert_eq!(story.pass(40.0), 2);
    assert_eq!(story.pass(30.0), 1);
}

#[test]
fn a_deployment_lets_a_service_grow_but_not_shrink() {
    let mut story = Story::new().stepping(30.0, 70.0);
    story.world.force_new_deployment(0);
    assert_eq!(story.pass(10.0), 2);
    assert_eq!(story.pass(80.0), 3);
}

#[test]
fn a_datapoint_from_a_deployment_with_its_extra_tasks_shrinks_nothing() {
    let mut story = Story::new().tracking("one", 50.0);
    story.world.force_new_deployment(0);
    let completes =
        (0..20).any(|_| story.live(20.0) == [2] && story.world.service(0).deployments.len() == 1);
    assert!(completes);
    assert_eq!(story.live(20.0), [2, 1]);
}

#[test]
fn requests_count_also_when_a_deployment_has_moved_them_to_the_alternate_group() {
    let story = Story::new().tracking("one", 50.0);
    let (mut leader, mut web) = (story.leader(), story.world.service(0).clone());
    web.spec.load_balancers[0].advanced = Some(AdvancedConfiguration {
        alternate_target_group: TargetGroupName::new("green"),
        production_rule: None,
        test_rule: None,
        role_arn: None,
    });
    let (mut state, _) = story.world.into_parts();
    state.services.insert(web.id.clone(), Arc::new(web));
    let now = Timestamp(1_000_000_000);
    let commands = leader.pass(&state, now, now, &|metric, _| {
        let is_green = metric.dimensions["TargetGroup"].contains("/green/");
        Ok(vec![Some(if is_green { 100.0 } else { 0.0 }); 2])
    });
    assert!(
        matches!(commands.last(), Some(Command::ScaleService { change, .. }) if change.to == 4),
        "{commands:?}"
    );
}

#[test]
fn scaling_forgives_no_failure() {
    let mut story = Story::new().tracking("one", 50.0);
    story.world.take(&Step::Update(0));
    story.world.take(&Step::Pass);
    story.world.fail_a_new_task_of(0);
    let failures = |story: &Story| {
        let web = story.world.service(0);
        (
            web.failed_starts,
            web.primary().failed_tasks,
            web.retry_at.is_some(),
        )
    };
    assert_eq!(failures(&story), (1, 1, true));
    assert!(story.pass(200.0) > 2);
    assert_eq!(failures(&story), (1, 1, true));
    assert!(
        story.world.service(0).events[0]
            .message
            .contains("triggered policy one")
    );
}

#[test]
fn an_alarm_asks_for_a_rollback_while_it_lasts_and_owes_one_call() {
    let mut story = Story::new().stepping(30.0, 70.0);
    let web = story.world.service(0).id.clone();
    let actions = [
        Action::RollBack(web.clone()),
        Action::Call("http://hooks.example".into()),
    ];
    story.rules.alarms.get_mut("70").unwrap().actions =
        actions.map(|action| (AlarmState::Alarm, action)).into();
    let mut leader = story.leader();
    for (value, asks, calls) in [(50.0, 0, 0), (80.0, 1, 1), (90.0, 1, 1), (50.0, 0, 1)] {
        let state = story.world.autoscale(&mut leader, Some(value));
        assert_eq!(state.alarms_that_roll_back(&web).count(), asks);
        assert_eq!(state.in_alarm_since("70").is_some(), asks == 1);
        assert_eq!(state.alarms["70"].calls.len(), calls);
    }
    leader.follow(Rules::default());
    assert!(story.world.autoscale(&mut leader, None).alarms.is_empty());
}
