//! The subset of PromQL that most dashboards use, with Prometheus 2 semantics.
//!
//! `parse` builds an expression, `evaluate` computes it for all steps at once, and `function` implements the
//! arithmetic. `tests/prometheus.rs` compares results against Prometheus.

mod evaluate;
mod function;
mod parse;
mod selector;

use std::collections::BTreeMap;

use crate::metrics::{MetricStore, MetricsError};
pub use function::quantile;
pub use parse::duration;
pub use selector::{Selector, labels};

/// The label that holds the name of the metric.
pub const NAME: &str = "__name__";
/// As in Prometheus.
const MAX_STEPS: u64 = 11_000;

/// The labels of a series, with its name among them.
pub type Labels = BTreeMap<String, String>;
/// Milliseconds since the epoch, and a value.
pub type Sample = (u64, f64);

/// An error parsing or evaluating a query.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Store(#[from] MetricsError),
}

/// When a query is evaluated: at `start`, and then at each `step` up to `end`. All are milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct Steps {
    pub start: u64,
    pub end: u64,
    pub step: u64,
    /// Decides which tiers still have the points.
    pub now: u64,
}

/// The type of an expression.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// One series without labels.
    Scalar,
    /// Series with a sample at some of the steps.
    Vector,
    /// Series with their raw samples.
    Matrix,
}

/// The result of a query.
#[derive(Debug, PartialEq)]
pub struct QueryOutput {
    pub kind: Kind,
    /// Sorted by labels. Each series has at least one sample.
    pub series: Vec<(Labels, Vec<Sample>)>,
}

/// Evaluates a query.
///
/// # Errors
/// Fails when the query is malformed, not supported or too large, or the store cannot be read.
pub fn query(store: &MetricStore, text: &str, steps: Steps) -> Result<QueryOutput, QueryError> {
    let span = steps
        .end
        .checked_sub(steps.start)
        .ok_or_else(|| invalid("the end must not be before the start"))?;
    let count = span
        .checked_div(steps.step)
        .ok_or_else(|| invalid("the step must be longer than zero"))?;
    if count > MAX_STEPS {
        return Err(invalid(format!(
            "a query may have {MAX_STEPS} steps, and this one has {count}; choose a longer step"
        )));
    }
    let times = (0..=count).map(|index| steps.start + index * steps.step);
    evaluate::answer(store, &parse::parse(text)?, steps, times.collect())
}

fn invalid(text: impl Into<String>) -> QueryError {
    QueryError::Invalid(text.into())
}

#[cfg(test)]
mod tests;
