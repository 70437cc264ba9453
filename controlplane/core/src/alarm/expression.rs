//! The part of CloudWatch's metric math that alarms can watch: `+ - * /`, brackets, and `FILL(x, value)`.

use std::cell::Cell;
use std::collections::BTreeMap;

use super::{Metric, Read, Series, Window, builtin};

/// With those of the expressions that it names. It bounds the stack and the reads, and ends a circle of names.
const MOST_TERMS: usize = 50;

/// What gives one value for each period.
#[derive(Debug, Clone, PartialEq)]
pub enum Expression {
    Metric(Metric),
    Number(f64),
    Binary(Operator, Box<Expression>, Box<Expression>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Fill,
}

impl Expression {
    /// Reads a text that may name metrics and other expressions by their ids.
    ///
    /// # Errors
    /// Says what is not understood.
    pub fn parse(
        text: &str,
        metrics: &BTreeMap<&str, Metric>,
        expressions: &BTreeMap<&str, &str>,
    ) -> Result<Self, String> {
        let terms = &Cell::new(0);
        Parser {
            rest: text,
            metrics,
            expressions,
            terms,
        }
        .whole()
    }

    pub(super) fn series(&self, window: Window, read: Read<'_>) -> Result<Series, String> {
        let (operator, left, right) = match self {
            Self::Metric(metric) => return read(metric, window),
            Self::Number(number) => return Ok(vec![Some(*number); window.periods as usize]),
            Self::Binary(operator, left, right) => (operator, left, right),
        };
        // As in CloudWatch, a gap counts as 0 where the other metric has a datapoint.
        let fills = left.has_metric() && right.has_metric();
        let pairs = left
            .series(window, read)?
            .into_iter()
            .zip(right.series(window, read)?);
        let combined = pairs.map(|(left, right)| {
            let gap = (fills && left.or(right).is_some()).then_some(0.0);
            let value = match operator {
                Operator::Add => left.or(gap)? + right.or(gap)?,
                Operator::Subtract => left.or(gap)? - right.or(gap)?,
                Operator::Multiply => left.or(gap)? * right.or(gap)?,
                Operator::Divide => left.or(gap)? / right.or(gap)?,
                Operator::Fill => left.or(right)?,
            };
            value.is_finite().then_some(value)
        });
        Ok(combined.collect())
    }

    pub(super) fn has_custom_metric(&self) -> bool {
        match self {
            Self::Metric(metric) => !builtin::is_reserved(&metric.namespace),
            Self::Number(_) => false,
            Self::Binary(_, left, right) => left.has_custom_metric() || right.has_custom_metric(),
        }
    }

    fn has_metric(&self) -> bool {
        match self {
            Self::Metric(_) => true,
            Self::Number(_) => false,
            Self::Binary(_, left, right) => left.has_metric() || right.has_metric(),
        }
    }

    fn with(self, operator: Operator, right: Self) -> Self {
        Self::Binary(operator, Box::new(self), Box::new(right))
    }
}

type Parsed = Result<Expression, String>;

struct Parser<'a> {
    rest: &'a str,
    metrics: &'a BTreeMap<&'a str, Metric>,
    expressions: &'a BTreeMap<&'a str, &'a str>,
    terms: &'a Cell<usize>,
}

impl Parser<'_> {
    fn whole(mut self) -> Parsed {
        let sum = self.sum()?;
        if self.rest.is_empty() {
            Ok(sum)
        } else {
            Err(self.unexpected())
        }
    }

    fn sum(&mut self) -> Parsed {
        self.chain(
            [("+", Operator::Add), ("-", Operator::Subtract)],
            Self::product,
        )
    }

    fn product(&mut self) -> Parsed {
        self.chain(
            [("*", Operator::Multiply), ("/", Operator::Divide)],
            Self::term,
        )
    }

    fn chain(&mut self, signs: [(&str, Operator); 2], operand: fn(&mut Self) -> Parsed) -> Parsed {
        let mut left = operand(self)?;
        while let Some((_, operator)) = signs.into_iter().find(|(sign, _)| self.takes(sign)) {
            left = left.with(operator, operand(self)?);
        }
        Ok(left)
    }

    fn term(&mut self) -> Parsed {
        if self.terms.replace(self.terms.get() + 1) > MOST_TERMS {
            return Err(format!(
                "an expression may have {MOST_TERMS} terms, and must not name itself"
            ));
        }
        if self.takes("-") {
            return Ok(Expression::Number(0.0).with(Operator::Subtract, self.term()?));
        }
        if self.takes("(") {
            return self.sum_before(")");
        }
        if self.takes("FILL(") {
            return Ok(self
                .sum_before(",")?
                .with(Operator::Fill, self.sum_before(")")?));
        }
        let end = self
            .rest
            .find(|one: char| !one.is_ascii_alphanumeric() && !"_.".contains(one));
        let (word, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        let term = if let Some(metric) = self.metrics.get(word) {
            Expression::Metric(metric.clone())
        } else if let Some(text) = self.expressions.get(word) {
            Parser {
                rest: text,
                ..*self
            }
            .whole()?
        } else {
            let number = word.parse().ok().filter(|number: &f64| number.is_finite());
            Expression::Number(number.ok_or_else(|| self.unexpected())?)
        };
        self.rest = rest;
        Ok(term)
    }

    fn sum_before(&mut self, end: &str) -> Parsed {
        let sum = self.sum()?;
        if self.takes(end) {
            Ok(sum)
        } else {
            Err(self.unexpected())
        }
    }

    fn takes(&mut self, sign: &str) -> bool {
        self.rest = self.rest.trim_start();
        let rest = self.rest.strip_prefix(sign);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn unexpected(&self) -> String {
        format!(
            "an expression may have ids, numbers, + - * /, brackets and FILL(id, number); this one fails at '{:.40}'",
            self.rest
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;

    fn values(text: &str) -> Result<Series, String> {
        let metric = |name: &'static str| {
            (
                name,
                Metric {
                    name: name.to_owned(),
                    ..Metric::default()
                },
            )
        };
        let metrics = ["errors", "requests"].map(metric).into();
        let expressions = [("share", "errors / requests"), ("circle", "1 + circle")].into();
        let window = Window {
            period_seconds: 60,
            periods: 3,
            end: Timestamp(0),
        };
        Expression::parse(text, &metrics, &expressions)?.series(window, &|metric, _| {
            Ok(match metric.name.as_str() {
                "errors" => vec![Some(5.0), None, None],
                _ => vec![Some(20.0), Some(10.0), Some(0.0)],
            })
        })
    }

    #[test]
    fn arithmetic_goes_period_by_period() {
        assert_eq!(
            values("100 * share").unwrap(),
            [Some(25.0), Some(0.0), None]
        );
        assert_eq!(
            values("errors - 1 - 2 * -(1 + 1) ").unwrap(),
            [Some(8.0), None, None]
        );
        assert_eq!(
            values("FILL(errors, 1)").unwrap(),
            [5.0, 1.0, 1.0].map(Some)
        );
    }

    #[test]
    fn what_is_not_understood_is_named() {
        assert!(
            values("RATE(errors)")
                .unwrap_err()
                .ends_with("'RATE(errors)'")
        );
        for text in [
            "circle",
            "errors +",
            "(errors",
            "errors requests",
            &"(".repeat(10_000),
        ] {
            assert!(values(text).is_err(), "{text}");
        }
    }
}
