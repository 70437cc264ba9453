//! CloudWatch's metric math, for alarms and `GetMetricData`.

mod function;
mod parser;

use self::function::Function;
use super::{Metric, Read, Series, Window, builtin};

/// Gives one value for each period.
#[derive(Debug, Clone, PartialEq)]
pub enum Expression {
    Metric(Metric),
    Number(f64),
    Binary(Operator, Box<[Expression; 2]>),
    Call(Function, Vec<Expression>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Power,
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
    And,
    Or,
}

impl Operator {
    fn apply(self, left: f64, right: f64) -> f64 {
        match self {
            Self::Add => left + right,
            Self::Subtract => left - right,
            Self::Multiply => left * right,
            Self::Divide => left / right,
            Self::Power => left.powf(right),
            Self::Equal => (left == right).into(),
            Self::NotEqual => (left != right).into(),
            Self::Less => (left < right).into(),
            Self::AtMost => (left <= right).into(),
            Self::Greater => (left > right).into(),
            Self::AtLeast => (left >= right).into(),
            Self::And => (left != 0.0 && right != 0.0).into(),
            Self::Or => (left != 0.0 || right != 0.0).into(),
        }
    }
}

impl Expression {
    /// # Errors
    /// Fails if a metric cannot be read.
    pub fn series(&self, window: Window, read: Read<'_>) -> Result<Series, String> {
        let series = match self {
            Self::Metric(metric) => read(metric, window)?,
            Self::Number(number) => vec![Some(*number); window.periods as usize],
            Self::Call(function, arguments) => function.series(arguments, window, read)?,
            Self::Binary(operator, sides) => {
                // As in CloudWatch, a gap counts as 0 where the other series has a datapoint.
                let fills = !sides.iter().any(Self::is_scalar);
                let pairs = sides[0]
                    .series(window, read)?
                    .into_iter()
                    .zip(sides[1].series(window, read)?);
                pairs
                    .map(|(left, right)| {
                        let gap = (fills && left.or(right).is_some()).then_some(0.0);
                        Some(operator.apply(left.or(gap)?, right.or(gap)?))
                    })
                    .collect()
            }
        };
        Ok(series
            .into_iter()
            .map(|value| value.filter(|value| value.is_finite()))
            .collect())
    }

    /// Returns the metrics that it reads.
    #[must_use]
    pub fn metrics(&self) -> Vec<&Metric> {
        match self {
            Self::Metric(metric) => vec![metric],
            Self::Number(_) => Vec::new(),
            Self::Binary(_, sides) => sides.iter().flat_map(Self::metrics).collect(),
            Self::Call(_, arguments) => arguments.iter().flat_map(Self::metrics).collect(),
        }
    }

    pub(super) fn has_custom_metric(&self) -> bool {
        self.metrics()
            .iter()
            .any(|metric| !builtin::is_reserved(&metric.namespace))
    }

    fn is_scalar(&self) -> bool {
        match self {
            Self::Metric(_) | Self::Call(Function::TimeSeries, _) => false,
            Self::Number(_) | Self::Call(Function::OverTime(_) | Function::Period, _) => true,
            Self::Binary(_, sides) => sides.iter().all(Self::is_scalar),
            Self::Call(_, arguments) => arguments.iter().all(Self::is_scalar),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;

    fn values(text: &str) -> Result<String, String> {
        let metrics = ["errors", "requests"]
            .map(|name| {
                (
                    name,
                    Metric {
                        name: name.to_owned(),
                        ..Metric::default()
                    },
                )
            })
            .into();
        let expressions = [("share", "errors / requests"), ("circle", "1 + circle")].into();
        let window = Window {
            period_seconds: 60,
            periods: 3,
            end: Timestamp(3_660_000),
        };
        let series = Expression::parse(text, &metrics, &expressions)?.series(
            window,
            &|metric, window| {
                let all = match metric.name.as_str() {
                    "errors" => [None, Some(5.0), None, Some(1.0)],
                    _ => [80.0, 20.0, 10.0, 0.0].map(Some),
                };
                Ok(all[4 - window.periods as usize..].to_vec())
            },
        )?;
        Ok(Vec::from_iter(
            series
                .iter()
                .map(|value| value.map_or("-".to_owned(), |value| value.to_string())),
        )
        .join(" "))
    }

    #[test]
    fn expressions_are_evaluated_period_by_period() {
        for (text, expected) in [
            ("100 * share", "25 0 -"),
            ("errors - 1 - 2 * -(1 + 1) ", "8 - 4"),
            ("-errors ^ 2", "-25 - -1"),
            ("FILL(errors, 1)", "5 1 1"),
            ("FILL(errors, REPEAT)", "5 5 1"),
            ("FILL(errors, LINEAR)", "5 3 1"),
            (
                "IF(requests > 15 AND errors >= 5, 100 * share, 0)",
                "25 0 0",
            ),
            ("IF(requests != 0 || errors == 2, errors)", "5 0 -"),
            ("SUM(METRICS())", "25 10 1"),
            ("AVG(FILL(METRICS(\"err\"), 0) * 2)", "10 0 2"),
            ("MAX([errors, 2])", "5 2 2"),
            ("errors / MAX(requests)", "0.25 - 0.05"),
            ("RATE(requests) * PERIOD(requests)", "-60 -10 -10"),
            ("ABS(DIFF(errors))", "- - 4"),
            ("RUNNING_SUM(errors)", "5 - 6"),
            ("HOUR(requests) + DAY(requests)", "4 4 5"),
        ] {
            assert_eq!(values(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn invalid_and_unsupported_expressions_are_rejected() {
        assert!(
            values("SEARCH('a')")
                .unwrap_err()
                .contains("SEARCH is not supported")
        );
        let doubling = "SUM([1, 1] * ".repeat(12) + "errors" + &")".repeat(12);
        for text in [
            "circle",
            "errors +",
            "(errors",
            "errors requests",
            "METRICS()",
            "IF(errors)",
            &doubling,
            &"(".repeat(10_000),
        ] {
            assert!(values(text).is_err(), "{text}");
        }
    }
}
