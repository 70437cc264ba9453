//! Series selectors: `name{label="value", other=~"pattern"}`.

use std::str::FromStr;

use regex::{Regex, RegexBuilder};

use super::parse::{Expression, parse};
use super::{Labels, NAME, QueryError, invalid};
use crate::metrics::Series;

/// Bytes of a compiled pattern.
const MAX_PATTERN_SIZE: usize = 256 << 10;

/// Label matchers, all of which must match.
#[derive(Debug, Default)]
pub struct Selector(Vec<Matcher>);

#[derive(Debug)]
struct Matcher {
    label: String,
    value: String,
    pattern: Option<Regex>,
    negated: bool,
}

impl Selector {
    /// Adds a condition; the operator is `=`, `!=`, `=~` or `!~`.
    pub(super) fn require(
        &mut self,
        label: &str,
        operator: &str,
        value: String,
    ) -> Result<(), QueryError> {
        let compile = || {
            RegexBuilder::new(&format!("^(?:{value})$"))
                .size_limit(MAX_PATTERN_SIZE)
                .build()
        };
        let pattern = operator.ends_with('~').then(compile).transpose();
        let pattern = pattern.map_err(|error| {
            invalid(format!("the pattern of label {label} is invalid: {error}"))
        })?;
        self.0.push(Matcher {
            label: label.to_owned(),
            value,
            pattern,
            negated: operator.starts_with('!'),
        });
        Ok(())
    }

    /// Returns the prefix shared by all matching series.
    #[must_use]
    pub fn prefix(&self) -> Series {
        let name = self
            .0
            .iter()
            .find(|matcher| matcher.label == NAME && matcher.pattern.is_none() && !matcher.negated);
        name.map(|name| Series::new(&name.value, &[]))
            .unwrap_or_default()
    }

    /// Tells whether a series is selected.
    #[must_use]
    pub fn matches(&self, series: &Series) -> bool {
        self.0.iter().all(|matcher| {
            let value = if matcher.label == NAME {
                series.name()
            } else {
                series.label(&matcher.label)
            };
            let fits = matcher
                .pattern
                .as_ref()
                .map_or(value == matcher.value, |pattern| pattern.is_match(value));
            fits != matcher.negated
        })
    }
}

impl FromStr for Selector {
    type Err = QueryError;

    fn from_str(text: &str) -> Result<Self, QueryError> {
        match parse(text)? {
            Expression::Select(source) if source.range.is_none() => Ok(source.selector),
            _ => Err(invalid(
                "expected a selector, such as name{label=\"value\"}",
            )),
        }
    }
}

/// Returns a series' labels, including `__name__`.
#[must_use]
pub fn labels(series: &Series) -> Labels {
    let all = series.labels().chain([(NAME, series.name())]);
    all.map(|(label, value)| (label.to_owned(), value.to_owned()))
        .collect()
}
