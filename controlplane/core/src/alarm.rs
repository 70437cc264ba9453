//! Alarm evaluation: an alarm is in ALARM when M of the last N periods breach its threshold.
//!
//! Periods form a sliding window that ends with the newest sample. Samples are taken at multiples of ten seconds.
//!
//! Custom metrics can arrive late. As in CloudWatch's evaluation range, older datapoints then replace the missing ones.
//! The control plane's own samples are never late, so a gap in them counts immediately.

pub mod builtin;
mod expression;
mod statistic;

use std::collections::BTreeMap;
use std::time::Duration;

use strum::Display;

use crate::id::ServiceId;
use crate::state::alarm::{AlarmChange, AlarmState, Transition};
use crate::{Command, Timestamp};
pub use expression::Expression;
pub use statistic::Statistic;

/// How many extra periods are read for a custom metric. A publisher that reports each period after its end needs both.
const LATE_PERIODS: u32 = 2;

/// Identifies a metric and statistic, using CloudWatch's names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Metric {
    pub namespace: String,
    pub name: String,
    pub dimensions: BTreeMap<String, String>,
    pub statistic: String,
}

/// A range of consecutive periods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub period_seconds: u32,
    pub periods: u32,
    pub end: Timestamp,
}

/// One optional datapoint per period of a window, oldest first.
pub type Series = Vec<Option<f64>>;

/// Callback that reads a metric, or returns an error message.
pub type Read<'a> = &'a dyn Fn(&Metric, Window) -> Result<Series, String>;

/// The operator that compares a datapoint with the threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub enum Comparison {
    #[strum(serialize = "greater than")]
    Greater,
    #[strum(serialize = "at least")]
    GreaterOrEqual,
    #[strum(serialize = "less than")]
    Less,
    #[strum(serialize = "at most")]
    LessOrEqual,
}

impl Comparison {
    pub(crate) fn is_upward(self) -> bool {
        matches!(self, Self::Greater | Self::GreaterOrEqual)
    }

    fn holds(self, value: f64, threshold: f64) -> bool {
        match self {
            Self::Greater => value > threshold,
            Self::GreaterOrEqual => value >= threshold,
            Self::Less => value < threshold,
            Self::LessOrEqual => value <= threshold,
        }
    }
}

/// How to treat a period without a datapoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissingData {
    /// The period does not breach. If all datapoints are missing, the state is `INSUFFICIENT_DATA`.
    Missing,
    /// Keeps the current state if the missing datapoints could change the outcome.
    Ignore,
    Breaching,
    NotBreaching,
}

/// The condition that triggers an alarm.
#[derive(Debug, Clone, PartialEq)]
pub struct Condition {
    pub watched: Expression,
    pub period_seconds: u32,
    pub periods: u32,
    pub datapoints_to_alarm: u32,
    pub comparison: Comparison,
    pub threshold: f64,
    pub missing: MissingData,
}

/// The result of one alarm evaluation.
#[derive(Debug, Clone, PartialEq)]
pub struct Evaluation {
    pub state: AlarmState,
    pub reason: String,
    /// The datapoint of the newest period that has been reported.
    pub value: Option<f64>,
    /// When that period began.
    pub since: Timestamp,
}

/// An action attached to an alarm state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Applies a scaling policy for as long as the state lasts.
    Scale {
        service: ServiceId,
        policy: String,
    },
    RollBack(ServiceId),
    /// Calls a URL once, on entering the state.
    Call(String),
}

/// An alarm in the form used for evaluation.
#[derive(Debug, Clone, PartialEq)]
pub struct Alarm {
    pub name: String,
    /// The condition, or the reason it cannot be evaluated.
    pub condition: Result<Condition, String>,
    /// Empty while actions are disabled.
    pub actions: Vec<(AlarmState, Action)>,
}

impl Alarm {
    /// Returns the time between two evaluations: a minute, or ten seconds for an alarm that looks back five minutes at most.
    pub(crate) fn interval(&self) -> Duration {
        let is_short = |condition: &Condition| {
            condition.period_seconds.saturating_mul(condition.periods) <= 300
        };
        Duration::from_secs(if self.condition.as_ref().is_ok_and(is_short) {
            10
        } else {
            60
        })
    }

    /// Evaluates the periods up to `end`. `before` is the current state.
    pub(crate) fn evaluate(
        &self,
        before: AlarmState,
        end: Timestamp,
        read: Read<'_>,
    ) -> Evaluation {
        let condition = self.condition.as_ref().map_err(String::clone);
        let evaluation = condition.and_then(|condition| condition.evaluate(before, end, read));
        evaluation.unwrap_or_else(|why| Evaluation {
            state: AlarmState::InsufficientData,
            reason: format!("The alarm cannot be evaluated: {why}"),
            value: None,
            since: end,
        })
    }

    /// Returns a transition together with the actions of its new state.
    pub(crate) fn change(&self, transition: Transition) -> AlarmChange {
        let (mut rolls_back, mut urls) = (Vec::new(), Vec::new());
        for (_, action) in self
            .actions
            .iter()
            .filter(|(state, _)| *state == transition.to)
        {
            match action {
                Action::RollBack(service) => rolls_back.push(service.clone()),
                Action::Call(url) => urls.push(url.clone()),
                Action::Scale { .. } => {}
            }
        }
        AlarmChange {
            transition,
            rolls_back,
            urls,
        }
    }

    /// Returns the command that makes a transition.
    #[must_use]
    pub fn command(&self, transition: Transition) -> Command {
        Command::SetAlarmState {
            name: self.name.clone(),
            change: self.change(transition),
        }
    }
}

impl Condition {
    fn evaluate(
        &self,
        before: AlarmState,
        end: Timestamp,
        read: Read<'_>,
    ) -> Result<Evaluation, String> {
        let Self {
            period_seconds,
            periods,
            comparison,
            threshold,
            ..
        } = *self;
        let late_periods = if self.watched.has_custom_metric() {
            LATE_PERIODS
        } else {
            0
        };
        let range = Window {
            period_seconds,
            periods: periods + late_periods,
            end,
        };
        let series = self.watched.series(range, read)?;
        let datapoints = series.iter().rev().flatten().take(periods as usize);
        let breaching = datapoints
            .clone()
            .filter(|value| comparison.holds(**value, threshold))
            .count();
        let present = datapoints.count();
        let missing = periods as usize - present;
        let needed = self.datapoints_to_alarm as usize;
        let state = match self.missing {
            _ if breaching >= needed => AlarmState::Alarm,
            _ if breaching + missing < needed => AlarmState::Ok,
            MissingData::Breaching => AlarmState::Alarm,
            MissingData::Ignore => before,
            MissingData::Missing if present == 0 => AlarmState::InsufficientData,
            MissingData::Missing | MissingData::NotBreaching => AlarmState::Ok,
        };
        let (age, value) = (0..=late_periods)
            .zip(series.iter().rev().copied())
            .find(|(_, value)| value.is_some())
            .unwrap_or((0, None));
        let mut reason = format!(
            "{breaching} of {periods} periods of {period_seconds} s were {comparison} {threshold}"
        );
        if missing > 0 {
            reason += &format!(", {missing} had no data");
        }
        if let Some(value) = value {
            reason += &format!(", the newest was {}", (value * 1000.0).round() / 1000.0);
        }
        let since = Timestamp(end.0 - i64::from(age + 1) * i64::from(period_seconds) * 1000);
        Ok(Evaluation {
            state,
            reason,
            value,
            since,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_of_three_periods_decide_and_missing_ones_count_as_the_alarm_says() {
        use AlarmState::{Alarm, InsufficientData, Ok};
        use MissingData::{Breaching, Ignore, Missing, NotBreaching};
        for (digits, missing, before, expected) in [
            ("919", Missing, Ok, Alarm),
            ("955", Missing, Alarm, Ok),
            ("--9", Missing, InsufficientData, Ok),
            ("---", Missing, Alarm, InsufficientData),
            ("---", NotBreaching, Alarm, Ok),
            ("1-9", Breaching, Ok, Alarm),
            ("1-1", Breaching, Alarm, Ok),
            ("9--", Ignore, Alarm, Alarm),
            ("9--", Ignore, Ok, Ok),
            ("-11", Ignore, Alarm, Ok),
        ] {
            let condition = Condition {
                watched: Expression::Metric(Metric::default()),
                period_seconds: 60,
                periods: 3,
                datapoints_to_alarm: 2,
                comparison: Comparison::Greater,
                threshold: 5.0,
                missing,
            };
            let series: Series = digits
                .chars()
                .map(|digit| digit.to_digit(10).map(f64::from))
                .collect();
            let found =
                condition.evaluate(before, Timestamp(0), &|_, _| Result::Ok(series.clone()));
            assert_eq!(found.unwrap().state, expected, "{digits} {missing:?}");
        }
    }

    /// Evaluates "above 5 for `periods` minutes" at minute 10. Each digit is a minute's datapoint, and the last is the newest.
    fn evaluate(namespace: &str, periods: u32, missing: MissingData, digits: &str) -> Evaluation {
        let condition = Condition {
            watched: Expression::Metric(Metric {
                namespace: namespace.to_owned(),
                ..Metric::default()
            }),
            period_seconds: 60,
            periods,
            datapoints_to_alarm: periods,
            comparison: Comparison::Greater,
            threshold: 5.0,
            missing,
        };
        let evaluation = condition.evaluate(AlarmState::Ok, Timestamp(600_000), &|_, window| {
            let digits = digits.chars().skip(digits.len() - window.periods as usize);
            Ok(digits
                .map(|digit| digit.to_digit(10).map(f64::from))
                .collect())
        });
        evaluation.unwrap()
    }

    #[test]
    fn older_datapoints_replace_those_that_have_not_arrived_yet() {
        use MissingData::{Breaching, Missing, NotBreaching};
        for (periods, missing, digits, expected) in [
            (1, Missing, "9--", AlarmState::Alarm),
            (1, Missing, "91-", AlarmState::Ok),
            (1, Missing, "9---", AlarmState::InsufficientData),
            (1, Breaching, "1--", AlarmState::Ok),
            (1, Breaching, "1---", AlarmState::Alarm),
            (3, Missing, "999--", AlarmState::Alarm),
            (3, NotBreaching, "199-9", AlarmState::Alarm),
            (3, Breaching, "1-9-9", AlarmState::Ok),
            (3, Missing, "99991", AlarmState::Ok),
        ] {
            let state = evaluate("shop", periods, missing, digits).state;
            assert_eq!(state, expected, "{digits} {missing:?}");
        }
    }

    #[test]
    fn a_late_datapoint_is_reported_with_its_own_period() {
        let evaluation = evaluate("shop", 3, MissingData::Missing, "789--");
        assert_eq!(
            evaluation.reason,
            "3 of 3 periods of 60 s were greater than 5, the newest was 9"
        );
        assert_eq!(evaluation.value, Some(9.0));
        assert_eq!(evaluation.since, Timestamp(420_000));
    }

    #[test]
    fn a_gap_in_a_built_in_metric_counts_at_once() {
        let evaluation = evaluate("AWS/ECS", 1, MissingData::Breaching, "11-");
        assert_eq!(evaluation.state, AlarmState::Alarm);
        assert_eq!(evaluation.value, None);
    }
}
