//! Converts a stored alarm into the form used for evaluation.
//!
//! Input that CloudWatch rejects is rejected here too. Valid alarms that Roadstead cannot evaluate are still stored, so
//! that Terraform projects apply. The alarm's state reason then names the missing feature.

use std::collections::BTreeMap;

use crate::alarm::{self, Action, Comparison, Condition, Expression, Metric, MissingData};
use crate::rejection::named;
use crate::scaling::policy_rule::{TrackingAlarm, policy_of, tracking_alarms};
use crate::state::alarm::AlarmState;
use crate::state::document::alarm::{Alarm, Dimension, PutMetricAlarmRequest};
use crate::state::service::scaling::service_of;
use crate::{ClusterState, Rejection};

/// Prefix of Roadstead's own actions. They look like ARNs because Terraform accepts nothing else.
pub const ROADSTEAD_ACTION_PREFIX: &str = "arn:aws:roadstead:::";
const MAX_PERIODS: u32 = 1440;
const MAX_WINDOW: u32 = 7 * 24 * 60 * 60;

/// Returns every alarm.
pub fn rules(state: &ClusterState) -> Result<Vec<alarm::Alarm>, Rejection> {
    Ok(all(state)?
        .iter()
        .map(|alarm| alarm.definition.rule())
        .collect())
}

impl PutMetricAlarmRequest {
    pub fn rule(&self) -> alarm::Alarm {
        let enabled = self
            .actions()
            .into_iter()
            .filter(|_| self.actions_enabled != Some(false));
        let actions =
            enabled.flat_map(|(state, texts)| texts.iter().map(move |text| (state, action(text))));
        alarm::Alarm {
            name: self.alarm_name.clone(),
            condition: self
                .watched()
                .and_then(|watched| self.condition(watched).map_err(|refusal| refusal.message)),
            actions: actions.collect(),
        }
    }

    pub fn actions(&self) -> [(AlarmState, &[String]); 3] {
        [
            (AlarmState::Alarm, &self.alarm_actions),
            (AlarmState::Ok, &self.ok_actions),
            (
                AlarmState::InsufficientData,
                &self.insufficient_data_actions,
            ),
        ]
    }

    pub fn actions_mut(&mut self) -> impl Iterator<Item = &mut String> {
        let lists = [
            &mut self.alarm_actions,
            &mut self.ok_actions,
            &mut self.insufficient_data_actions,
        ];
        lists.into_iter().flatten()
    }

    pub fn watched(&self) -> Result<Expression, String> {
        if self.threshold_metric_id.is_some() {
            return Err("anomaly detection is not supported; specify a Threshold".to_owned());
        }
        if self.metrics.is_empty() {
            let statistic = self
                .statistic
                .as_deref()
                .or(self.extended_statistic.as_deref());
            let names = [&self.namespace, &self.metric_name];
            return Ok(Expression::Metric(metric(
                names,
                &self.dimensions,
                statistic,
            )));
        }
        let (mut metrics, mut expressions) = (BTreeMap::new(), BTreeMap::new());
        for query in &self.metrics {
            if let Some(one) = &query.metric_stat {
                let names = [&one.metric.namespace, &one.metric.metric_name];
                metrics.insert(
                    query.id.as_str(),
                    metric(names, &one.metric.dimensions, one.stat.as_deref()),
                );
            }
            expressions.extend(
                query
                    .expression
                    .as_deref()
                    .map(|text| (query.id.as_str(), text)),
            );
        }
        let returned: Vec<_> = self
            .metrics
            .iter()
            .filter(|query| query.return_data != Some(false))
            .collect();
        let [returned] = returned[..] else {
            return Err("exactly one of Metrics must have ReturnData true".to_owned());
        };
        Expression::parse(&returned.id, &metrics, &expressions)
    }

    pub fn condition(&self, watched: Expression) -> Result<Condition, Rejection> {
        let of_queries = self
            .metrics
            .iter()
            .filter_map(|query| query.metric_stat.as_ref()?.period);
        let period_seconds = number("Period", self.period.or(of_queries.max()), 60, MAX_WINDOW)?;
        if period_seconds % 10 != 0 {
            return Err(Rejection::validation(
                "Period must be a multiple of 10 seconds",
            ));
        }
        let max = MAX_PERIODS.min(MAX_WINDOW / period_seconds);
        let periods = number("EvaluationPeriods", self.evaluation_periods, 1, max)?;
        let comparisons = [
            ("GreaterThanThreshold", Comparison::Greater),
            ("GreaterThanOrEqualToThreshold", Comparison::GreaterOrEqual),
            ("LessThanThreshold", Comparison::Less),
            ("LessThanOrEqualToThreshold", Comparison::LessOrEqual),
        ];
        let treatments = [
            ("missing", MissingData::Missing),
            ("ignore", MissingData::Ignore),
            ("breaching", MissingData::Breaching),
            ("notBreaching", MissingData::NotBreaching),
        ];
        let threshold = self.threshold.filter(|threshold| threshold.is_finite());
        Ok(Condition {
            watched,
            period_seconds,
            periods,
            datapoints_to_alarm: number(
                "DatapointsToAlarm",
                self.datapoints_to_alarm,
                periods,
                periods,
            )?,
            comparison: named(
                "ComparisonOperator",
                comparisons,
                self.comparison_operator.as_deref().unwrap_or_default(),
            )?,
            threshold: threshold
                .ok_or_else(|| Rejection::validation("Threshold must be a number"))?,
            missing: named(
                "TreatMissingData",
                treatments,
                self.treat_missing_data.as_deref().unwrap_or("missing"),
            )?,
        })
    }
}

fn number(field: &str, given: Option<i32>, default: u32, max: u32) -> Result<u32, Rejection> {
    let number = given.map_or(Ok(default), u32::try_from).ok();
    let number = number.filter(|number| (1..=max).contains(number));
    number.ok_or_else(|| Rejection::validation(format!("{field} must be 1 to {max}")))
}

fn metric(
    names: [&Option<String>; 2],
    dimensions: &[Dimension],
    statistic: Option<&str>,
) -> Metric {
    let [namespace, name] = names.map(|name| name.clone().unwrap_or_default());
    Metric {
        namespace,
        name,
        dimensions: dimensions
            .iter()
            .map(|dimension| (dimension.name.clone(), dimension.value.clone()))
            .collect(),
        statistic: statistic.unwrap_or("Average").to_owned(),
    }
}

/// Parses an alarm action. An unrecognized ARN becomes a call, which fails unless it names an SNS topic. The alarm's
/// history shows the failure.
pub fn action(text: &str) -> Action {
    let known = match text
        .strip_prefix(ROADSTEAD_ACTION_PREFIX)
        .and_then(|own| own.split_once('/'))
    {
        Some(("rollback", resource)) => service_of(resource).map(Action::RollBack),
        Some(("call", url)) => Some(Action::Call(url.to_owned())),
        _ => policy_of(text),
    };
    known.unwrap_or_else(|| Action::Call(text.to_owned()))
}

impl From<TrackingAlarm> for Alarm {
    fn from(alarm: TrackingAlarm) -> Self {
        let dimensions = alarm.metric.dimensions.into_iter();
        let definition = PutMetricAlarmRequest {
            alarm_name: alarm.name,
            alarm_description: Some(format!(
                "For TargetTrackingScaling policy {}.",
                alarm.policy_arn
            )),
            alarm_actions: vec![alarm.policy_arn],
            namespace: Some(alarm.metric.namespace),
            metric_name: Some(alarm.metric.name),
            statistic: Some(alarm.metric.statistic),
            dimensions: dimensions
                .map(|(name, value)| Dimension { name, value })
                .collect(),
            period: Some(alarm.period_seconds.into()),
            evaluation_periods: Some(alarm.periods),
            threshold: Some(alarm.threshold),
            comparison_operator: Some(alarm.comparison.to_owned()),
            ..PutMetricAlarmRequest::default()
        };
        Self {
            definition,
            changed_at: alarm.created_at,
            tags: Vec::new(),
        }
    }
}

/// Returns user-defined alarms and those of target tracking policies.
pub fn all(state: &ClusterState) -> Result<Vec<Alarm>, Rejection> {
    let mut alarms = crate::state::document::readable::<Alarm>(state);
    alarms.extend(tracking_alarms(state)?.into_iter().map(Alarm::from));
    Ok(alarms)
}
