//! Evaluates alarms, and applies scaling policies and scheduled actions to desired counts.
//!
//! A pass may read a week of data points per alarm. It runs on another thread to avoid blocking raft and the API.

mod targets;
mod timetable;

use std::sync::Arc;

use roadstead_client::tick::Ticks;
use roadstead_core::alarm::{Action, Metric, Series, Window, builtin};
use roadstead_core::scaling::{Autoscaler, Rules, alarm_rule};
use roadstead_core::state::author::Automation;
use roadstead_core::{ClusterState, Command, Rejection, Timestamp};
use tracing::warn;

use super::{SLOW_TICK, propose};
use crate::clock;
use crate::effects::automation::authorize;
use crate::leader::LeaderTerm;
use crate::metrics::{INTERVAL, MetricQuery, Reader};
use crate::raft::log::Log;
use targets::targets;
use timetable::{Timetable, timetables};

pub(super) async fn run<L: Log>(log: Arc<L>, leader_term: Arc<LeaderTerm>, metrics: Reader) {
    tokio::select! {
        biased;
        () = leader_term.ended.cancelled() => {}
        () = repeat(&*log, &metrics) => {}
    }
}

async fn repeat(log: &impl Log, metrics: &Reader) {
    let (mut passes, mut tick) = (Box::<Passes>::default(), Ticks::new(SLOW_TICK));
    loop {
        tick.tick().await;
        let state = log.newest();
        let pass = metrics.aside(move |metrics| (passes.decide(&state, metrics), passes));
        let mut commands;
        (commands, passes) = pass.await;
        // A user may have changed bounds or suspended scaling meanwhile, which `apply` cannot see.
        if !passes.seen.documents.ptr_eq(&log.newest().documents) {
            commands.retain(|command| !is_policy_command(command));
        }
        propose("scaling", log, &commands).await;
    }
}

fn is_policy_command(command: &Command) -> bool {
    matches!(command, Command::ScaleService { change, .. } if change.base.is_some())
}

/// State kept between passes.
#[derive(Debug, Default)]
struct Passes {
    /// The rules were read from the documents of this state, and checked against its authors and roles.
    seen: ClusterState,
    /// The sampling interval of that state, on which the alarms of target tracking depend.
    sample_seconds: u16,
    autoscaler: Autoscaler,
    timetables: Vec<Timetable>,
    trouble: Option<Rejection>,
}

impl Passes {
    fn decide(&mut self, state: &ClusterState, metrics: &Reader) -> Vec<Command> {
        let decided = self.pass(state, metrics, clock::now());
        let trouble = decided.as_ref().err();
        if let Some(rejection) = trouble
            && trouble != self.trouble.as_ref()
        {
            warn!(%rejection, "no alarm is evaluated, and no service scales");
        }
        self.trouble = trouble.cloned();
        decided.unwrap_or_default()
    }

    fn pass(
        &mut self,
        state: &ClusterState,
        metrics: &Reader,
        now: Timestamp,
    ) -> Result<Vec<Command>, Rejection> {
        let is_current = self.seen.documents.ptr_eq(&state.documents)
            && self.seen.authors.ptr_eq(&state.authors)
            && self.seen.roles.ptr_eq(&state.roles)
            && self.sample_seconds == builtin::sample_seconds(state);
        if !is_current {
            let may_act = |automation| authorize(state, &automation).is_ok();
            let (mut alarms, mut targets) = (alarm_rule::rules(state)?, targets(state));
            for alarm in &mut alarms {
                if !may_act(Automation::AlarmActions(alarm.name.clone())) {
                    alarm
                        .actions
                        .retain(|(_, action)| matches!(action, Action::Call(_)));
                }
            }
            targets.retain(|service, _| may_act(Automation::Scaling(service.clone())));
            self.timetables = timetables(state, now);
            self.timetables.retain(|timetable| {
                timetable
                    .service()
                    .is_some_and(|service| targets.contains_key(&service))
            });
            self.autoscaler.follow(Rules {
                alarms: alarms
                    .into_iter()
                    .map(|alarm| (alarm.name.clone(), alarm))
                    .collect(),
                targets,
            });
            self.seen.documents = state.documents.clone();
            self.seen.authors = state.authors.clone();
            self.seen.roles = state.roles.clone();
            self.sample_seconds = builtin::sample_seconds(state);
        }
        let mut commands = Vec::new();
        for timetable in &self.timetables {
            commands.extend(timetable.due(state, now)?);
        }
        let bounds_change = !commands.is_empty();
        let decided = self
            .autoscaler
            .pass(state, now, metrics.sampled_at(), &|metric, window| {
                read(metrics, metric, window)
            });
        // Policies then wait for the next pass, which knows the new bounds.
        commands.extend(
            decided
                .into_iter()
                .filter(|command| !(bounds_change && is_policy_command(command))),
        );
        Ok(commands)
    }
}

fn read(metrics: &Reader, metric: &Metric, window: Window) -> Result<Series, String> {
    let period = u64::from(window.period_seconds);
    let mut end = window.end.since(Timestamp(0)).as_secs();
    // A sample describes the ten seconds before its time, so the one taken at the window's end belongs to the window.
    if builtin::is_reserved(&metric.namespace) {
        end += INTERVAL;
    }
    let start = end.saturating_sub(period * u64::from(window.periods));
    let query = MetricQuery {
        namespace: metric.namespace.clone(),
        name: metric.name.clone(),
        dimensions: metric.dimensions.clone(),
        statistic: metric.statistic.parse()?,
        period: window.period_seconds,
        range: start..end,
    };
    let points = metrics
        .datapoints(&query)
        .map_err(|error| roadstead_client::with_causes(&error))?;
    let mut points = points.into_iter().peekable();
    let ends = (1..=window.periods).map(|number| start + period * u64::from(number));
    Ok(ends
        .map(|end| Some(points.next_if(|point| point.at < end)?.value))
        .collect())
}

#[cfg(test)]
mod tests {
    use roadstead_core::state::document::{DocumentId, DocumentKind};
    use roadstead_store::metrics::{self as store, Batch, MetricStore, Point};

    use super::*;

    #[test]
    fn the_newest_period_is_the_sample_that_was_taken_at_the_end_of_the_window() {
        let directory = tempfile::tempdir().unwrap();
        let samples = Arc::new(MetricStore::new(
            directory.path().to_owned(),
            u64::MAX,
            |_| true,
        ));
        let end = crate::metrics::now() / 10 * 10;
        let series = store::Series::new(
            "roadstead_service_warm_cpu_utilization_percent",
            &[("cluster", "default"), ("service", "web")],
        );
        for (age, value) in [(30, 1.0), (20, 2.0), (10, 3.0), (0, 4.0)] {
            let points = vec![(series.clone(), Point::from_value(end - age, value))];
            samples.record(&Batch::from_points(&points)).unwrap();
        }

        let reader = Reader::new(&samples, &Arc::new(end.into()));
        let metric = Metric {
            namespace: builtin::SERVICE.to_owned(),
            name: builtin::WARM_CPU.to_owned(),
            dimensions: [("ClusterName", "default"), ("ServiceName", "web")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            statistic: "Average".to_owned(),
        };
        let window = Window {
            period_seconds: 10,
            periods: 3,
            end: reader.sampled_at(),
        };
        assert_eq!(
            read(&reader, &metric, window).unwrap(),
            [2.0, 3.0, 4.0].map(Some)
        );
    }

    #[test]
    fn documents_from_before_anything_acted_on_them_are_rules_too() {
        let mut state = ClusterState::default();
        for (kind, text) in [
            (
                DocumentKind::ScalableTarget,
                r#"{"resource":"service/default/web","least":2,"most":6,"suspended":{},"created_at":1,"tags":[]}"#,
            ),
            (
                DocumentKind::ScalingPolicy,
                r#"{"name":"cpu","resource":"service/default/web","kind":"TargetTrackingScaling","created_at":1,
                "tracking":{"TargetValue":60.0,"PredefinedMetricSpecification":{"PredefinedMetricType":"ECSServiceAverageCPUUtilization"}}}"#,
            ),
            (
                DocumentKind::ScheduledAction,
                r#"{"name":"night","resource":"service/default/web","schedule":"cron(0 22 * * ? *)","action":{"MaxCapacity":2},"created_at":1}"#,
            ),
            (
                DocumentKind::MetricAlarm,
                r#"{"said":{"AlarmName":"odd","MetricName":"5xx","ComparisonOperator":"Above"},"changed_at":1,"tags":[]}"#,
            ),
        ] {
            let name = "service/default/web".to_owned();
            state
                .documents
                .insert(DocumentId { kind, name }, text.into());
        }
        let ten_at_night = Timestamp(22 * 3_600_000);
        let pass = |state: &ClusterState| {
            Passes::default()
                .pass(state, &Reader::default(), ten_at_night)
                .unwrap()
        };
        for command in pass(&state) {
            state.apply(command).unwrap();
        }
        assert_eq!(pass(&state), [], "another leader has nothing left to do");
        assert!(
            state.alarms["odd"]
                .last
                .reason
                .contains("ComparisonOperator must be")
        );
        let (service, target) = targets(&state).pop_first().unwrap();
        assert_eq!((target.bounds.most, target.policies.len()), (2, 1));
        let scale = Action::Scale {
            service,
            policy: "cpu".to_owned(),
        };
        assert_eq!(alarm_rule::rules(&state).unwrap()[1].actions[0].1, scale);
    }
}
