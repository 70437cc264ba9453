//! How soon a stored target tracking policy adds tasks to `web`, which begins at 2, and when it must add none.

use std::time::Duration;

use roadstead_core::alarm::{Metric, Window};
use roadstead_core::scaling::warm_up::is_warm;
use roadstead_core::scaling::{Autoscaler, Bounds, Rules, Target, alarm_rule};
use roadstead_core::state::document::scaling_policy::ScalingPolicy;
use roadstead_core::state::document::{self, DocumentId, DocumentKind};
use roadstead_core::{ClusterState, Timestamp};

use crate::world::{Step, World};

const CPU: &str =
    r#""PredefinedMetricSpecification":{"PredefinedMetricType":"ECSServiceAverageCPUUtilization"}"#;
const MEMORY: &str = r#""PredefinedMetricSpecification":{"PredefinedMetricType":"ECSServiceAverageMemoryUtilization"}"#;
const REQUESTS: &str = r#""PredefinedMetricSpecification":{"PredefinedMetricType":"ALBRequestCountPerTarget","ResourceLabel":"app/web/1/targetgroup/web/2"}"#;
const CUSTOM: &str = r#""CustomizedMetricSpecification":{"Namespace":"Shop","MetricName":"Backlog","Statistic":"Average"}"#;

/// Returns a state with a policy as version 0.5.0 stored it: a target of 60, and no cooldowns.
fn stored_policy(metric: &str) -> ClusterState {
    let text = format!(
        r#"{{"name":"load","resource":"service/default/web","kind":"TargetTrackingScaling","created_at":1,
        "tracking":{{"TargetValue":60.0,{metric}}}}}"#
    );
    let id = DocumentId {
        kind: DocumentKind::ScalingPolicy,
        name: "service/default/web load".to_owned(),
    };
    let mut state = ClusterState::default();
    state.documents.insert(id, text.as_str().into());
    state
}

struct Story {
    world: World,
    autoscaler: Autoscaler,
    /// Second 0 of the story, at which a sample is taken.
    start: Timestamp,
}

impl Story {
    fn new(metric: &str) -> Self {
        let mut world = World::new(100, 200);
        world.settle();
        world.make_web_scalable();
        world.now = Timestamp(world.now.0 - world.now.0 % 10_000 + 600_000);

        let stored = stored_policy(metric);
        let policy = document::readable::<ScalingPolicy>(&stored).remove(0);
        let target = Target {
            bounds: Bounds { least: 2, most: 20 },
            policies: [(
                "load".to_owned(),
                policy.rule().expect("the policy is valid"),
            )]
            .into(),
            ..Target::default()
        };
        let alarms = alarm_rule::rules(&stored).expect("the state is readable");
        let mut autoscaler = Autoscaler::default();
        autoscaler.follow(Rules {
            alarms: alarms
                .into_iter()
                .map(|alarm| (alarm.name.clone(), alarm))
                .collect(),
            targets: [(world.service(0).id.clone(), target)].into(),
        });
        Self {
            start: world.now,
            world,
            autoscaler,
        }
    }

    /// Runs a pass every second, and returns the desired count. `load` gives the metric in each second of the story, with
    /// requests counted per minute. A sample can be read one second after its time.
    fn run(&mut self, seconds: u32, load: impl Fn(i64) -> f64) -> u32 {
        let start = self.start;
        let read = |metric: &Metric, window: Window| {
            let period = i64::from(window.period_seconds);
            let end = (window.end.0 - start.0) / 1000;
            let divisor = if metric.statistic == "Sum" {
                60.0
            } else {
                f64::from(window.period_seconds)
            };
            let datapoint = |age: i64| {
                let seconds = end - (age + 1) * period..end - age * period;
                Some(seconds.map(&load).sum::<f64>() / divisor)
            };
            let ages = (0..i64::from(window.periods)).rev();
            Ok::<_, String>(ages.map(datapoint).collect::<Vec<_>>())
        };
        for _ in 0..seconds {
            let sampled_at = self.world.now;
            let now = sampled_at.after(Duration::from_secs(1));
            self.world.now = now;
            for command in self
                .autoscaler
                .pass(&self.world.state, now, sampled_at, &read)
            {
                self.world.must(&command);
            }
        }
        self.world.service(0).spec.desired_count
    }

    fn start_tasks(&mut self) {
        self.world.take(&Step::Pass);
        for _ in 0..4 {
            self.world.start_tasks();
        }
    }

    fn warm_tasks(&self) -> usize {
        let state = &self.world.state;
        let tasks = state.live_tasks_of(&self.world.service(0).id);
        tasks
            .filter(|task| is_warm(state, task, self.world.now))
            .count()
    }
}

#[test]
fn a_spike_adds_tasks_within_40_seconds_wherever_it_begins() {
    for metric in [CPU, MEMORY, REQUESTS] {
        for begin in 0..10 {
            for spike in [65.0, 90.0] {
                let load = |second: i64| {
                    if second < i64::from(begin) {
                        20.0
                    } else {
                        spike
                    }
                };
                let mut story = Story::new(metric);
                assert_eq!(story.run(begin + 20, load), 2, "{metric} {begin}");
                assert_eq!(story.run(20, load), 3, "{metric} {begin}");
            }
        }
    }
}

#[test]
fn a_burst_of_ten_seconds_adds_no_tasks_however_high_it_is() {
    for metric in [CPU, MEMORY, REQUESTS] {
        for begin in 0..10 {
            let burst = begin..begin + 10;
            let load = |second: i64| {
                if burst.contains(&second) {
                    9000.0
                } else {
                    58.0
                }
            };
            assert_eq!(Story::new(metric).run(70, load), 2, "{metric} {begin}");
        }
    }
}

#[test]
fn tasks_that_start_slowly_cause_no_second_scale_out_until_they_are_warm() {
    let mut story = Story::new(CPU);
    assert_eq!(story.run(1, |_| 120.0), 4);
    story.start_tasks();

    // The added tasks run, but take two minutes to pass their health check.
    assert_eq!(story.run(120, |_| 120.0), 4);
    assert_eq!(story.warm_tasks(), 2);
    story.world.answer_targets();
    assert_eq!(story.run(60, |_| 120.0), 4);

    // All four are warm, and still overloaded.
    assert_eq!(story.warm_tasks(), 4);
    assert_eq!(story.run(30, |_| 120.0), 8);
}

#[test]
fn more_load_on_the_warm_tasks_is_seen_while_others_warm_up() {
    let mut story = Story::new(CPU);
    assert_eq!(story.run(1, |_| 120.0), 4);
    story.start_tasks();
    assert_eq!(story.run(20, |_| 180.0), 6);
}

#[test]
fn tasks_that_never_become_ready_do_not_stop_the_growth_for_ever() {
    let mut story = Story::new(CPU);
    assert_eq!(story.run(1, |_| 120.0), 4);
    story.start_tasks();
    assert_eq!(story.run(290, |_| 120.0), 4);
    assert_eq!(story.run(40, |_| 120.0), 8);
}

#[test]
fn the_tasks_of_a_deployment_are_warm_only_after_a_minute() {
    let mut story = Story::new(CPU);
    story.world.force_new_deployment(0);
    story.start_tasks();
    story.world.answer_targets();

    story.run(59, |_| 58.0);
    assert_eq!(story.warm_tasks(), 2);
    story.run(1, |_| 58.0);
    assert!(story.warm_tasks() > 2);
}

#[test]
fn the_alarms_show_the_metric_threshold_and_periods_that_decide() {
    let alarms = |metric: &str| -> Vec<String> {
        let alarms = alarm_rule::all(&stored_policy(metric)).unwrap();
        let summaries = alarms.into_iter().map(|alarm| {
            format!(
                "{} {} {}x{}",
                alarm.definition.metric_name.unwrap(),
                alarm.definition.threshold.unwrap(),
                alarm.definition.evaluation_periods.unwrap(),
                alarm.definition.period.unwrap()
            )
        });
        summaries.collect()
    };
    assert_eq!(
        alarms(CPU),
        ["WarmCPUUtilization 60 3x10", "CPUUtilization 54 15x60"]
    );
    assert_eq!(
        alarms(REQUESTS),
        [
            "RequestCountPerTarget 10 3x10",
            "RequestCountPerTarget 54 15x60"
        ]
    );
    assert_eq!(alarms(CUSTOM), ["Backlog 60 3x60", "Backlog 54 15x60"]);
}
