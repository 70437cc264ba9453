//! Computes the task count that one scaling policy requests for a datapoint.

use std::time::Duration;

use crate::alarm::builtin::WARM_CPU;
use crate::alarm::{Condition, Evaluation, Expression, Metric};
use crate::state::alarm::AlarmState;

/// A target tracking or step scaling policy.
#[derive(Debug, Clone, PartialEq)]
pub enum Policy {
    Tracking(Tracking),
    Steps(Steps),
}

/// Keeps a metric at a target value. Triggered by one alarm above the target and one slightly below it.
#[derive(Debug, Clone, PartialEq)]
pub struct Tracking {
    pub target_value: f64,
    pub scale_out_cooldown: Duration,
    pub scale_in_cooldown: Duration,
}

/// Adds or removes tasks by how far a metric is from its alarm's threshold.
#[derive(Debug, Clone, PartialEq)]
pub struct Steps {
    pub adjustment: Adjustment,
    pub steps: Vec<Step>,
    pub cooldown: Duration,
}

/// How a step's amount is interpreted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Adjustment {
    Change,
    Exact,
    /// A percentage, rounded towards zero, but at least `least` tasks.
    Percent {
        least: u32,
    },
}

/// A step adjustment. Bounds are relative to the threshold, and infinite if unset. The bound nearer the threshold is
/// inclusive.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Step {
    pub lower: f64,
    pub upper: f64,
    pub amount: i32,
}

/// An alarm's evaluation, as input to one policy.
pub(super) struct Signal<'a> {
    pub(super) alarm: &'a str,
    pub(super) policy: &'a str,
    pub(super) acts_in: AlarmState,
    pub(super) condition: &'a Condition,
    pub(super) evaluation: &'a Evaluation,
}

impl Signal<'_> {
    pub(super) fn fires(&self) -> bool {
        self.evaluation.state == self.acts_in
    }

    pub(super) fn is_upward(&self) -> bool {
        self.condition.comparison.is_upward()
    }

    /// Returns the datapoint in the unit of a target value, which counts requests per minute.
    fn tracked_value(&self) -> Option<f64> {
        let value = self.evaluation.value?;
        let counts_requests = matches!(&self.condition.watched, Expression::Metric(metric) if is_request_count(metric));
        Some(if counts_requests {
            value * 60.0 / f64::from(self.condition.period_seconds)
        } else {
            value
        })
    }

    /// Returns the task count that keeps this alarm from firing at the current load on `running` tasks, if that is more
    /// than one. Only works for metrics that are divided among the tasks.
    pub(super) fn quiet_with(&self, running: u32) -> Option<u32> {
        let Expression::Metric(metric) = &self.condition.watched else {
            return None;
        };
        let is_shared = match metric.name.as_str() {
            "CPUUtilization" | WARM_CPU => metric.dimensions.contains_key("ServiceName"),
            name => name == "RequestCountPerTarget",
        };
        let full = f64::from(running) * self.evaluation.value? / self.condition.threshold;
        let grows = self.is_upward() && self.acts_in == AlarmState::Alarm;
        (is_shared && grows && full >= 1.0 && full.is_finite()).then(|| tasks(full + 1.0))
    }
}

/// Returns whether a metric's datapoints grow with the length of their period.
pub(super) fn is_request_count(metric: &Metric) -> bool {
    metric.name == "RequestCountPerTarget" && metric.statistic == "Sum"
}

impl Policy {
    /// Returns the task count that the policy requests, starting from `base` tasks.
    pub(super) fn wanted(&self, base: u32, signal: &Signal<'_>) -> Option<u32> {
        match self {
            Self::Tracking(tracking) => Some(tasks(
                (f64::from(base.max(1)) * signal.tracked_value()? / tracking.target_value).ceil(),
            )),
            Self::Steps(steps) => {
                let distance = signal
                    .evaluation
                    .value
                    .map_or(0.0, |value| value - signal.condition.threshold);
                steps.wanted(base, distance, signal.is_upward())
            }
        }
    }

    pub(super) fn scale_out_cooldown(&self) -> Duration {
        match self {
            Self::Tracking(tracking) => tracking.scale_out_cooldown,
            Self::Steps(steps) => steps.cooldown,
        }
    }

    pub(super) fn scale_in_cooldown(&self) -> Duration {
        match self {
            Self::Tracking(tracking) => tracking.scale_in_cooldown,
            Self::Steps(steps) => steps.cooldown,
        }
    }
}

impl Steps {
    fn wanted(&self, base: u32, distance: f64, upward: bool) -> Option<u32> {
        let is_above = distance > 0.0 || (distance == 0.0 && upward);
        let step = self.steps.iter().find(|step| {
            let excluded = if is_above { step.upper } else { step.lower };
            (step.lower..=step.upper).contains(&distance) && distance != excluded
        })?;
        let (base, amount) = (i64::from(base), i64::from(step.amount));
        let wanted = match self.adjustment {
            Adjustment::Change => base + amount,
            Adjustment::Exact => amount,
            Adjustment::Percent { least } => {
                base + amount.signum() * (base * amount.abs() / 100).max(least.max(1).into())
            }
        };
        Some(u32::try_from(wanted.max(0)).unwrap_or(u32::MAX))
    }
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "it rounds down and saturates, as wanted"
)]
fn tasks(number: f64) -> u32 {
    number as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_distance_from_the_threshold_chooses_the_step() {
        let steps = |adjustment| Steps {
            adjustment,
            steps: [
                (f64::NEG_INFINITY, 0.0, -15),
                (0.0, 10.0, 1),
                (10.0, 20.0, 29),
            ]
            .map(|(lower, upper, amount)| Step {
                lower,
                upper,
                amount,
            })
            .into(),
            cooldown: Duration::ZERO,
        };
        let wanted = |adjustment| {
            [-1.0, 0.0, 10.0].map(|distance| steps(adjustment).wanted(10, distance, true).unwrap())
        };
        assert_eq!(wanted(Adjustment::Change), [0, 11, 39]);
        assert_eq!(wanted(Adjustment::Exact), [0, 1, 29]);
        assert_eq!(wanted(Adjustment::Percent { least: 0 }), [9, 11, 12]);
        assert_eq!(wanted(Adjustment::Percent { least: 3 }), [7, 13, 13]);
        assert_eq!(steps(Adjustment::Change).wanted(20, 0.0, false), Some(5));
        assert_eq!(steps(Adjustment::Change).wanted(20, 20.0, true), None);
    }
}
