//! The stored result of comparing a new revision's responses with the old one's.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Summary of one revision's responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    pub requests: u64,
    pub errors: u64,
    pub p95_microseconds: u64,
}

/// The outcome of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    TooFewRequests,
    NotWorse,
    MoreErrors,
    Slower,
}

impl Verdict {
    /// Returns whether the new revision is a regression.
    #[must_use]
    pub fn is_worse(self) -> bool {
        matches!(self, Self::MoreErrors | Self::Slower)
    }
}

/// A comparison of the new and old revisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Comparison {
    pub new: Summary,
    pub old: Summary,
    pub verdict: Verdict,
}

/// Completes a sentence whose subject is the new revision.
impl fmt::Display for Comparison {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { new, old, verdict } = self;
        let milliseconds = |summary: &Summary| summary.p95_microseconds as f64 / 1000.0;
        match verdict {
            Verdict::TooFewRequests => formatter.write_str("has too few requests to be compared"),
            Verdict::NotWorse => formatter.write_str("answers no worse than the old one"),
            Verdict::MoreErrors => write!(
                formatter,
                "failed {} of {} requests, and the old one {} of {}",
                new.errors, new.requests, old.errors, old.requests
            ),
            Verdict::Slower => write!(
                formatter,
                "has a p95 of {:.1} ms, and the old one of {:.1} ms",
                milliseconds(new),
                milliseconds(old)
            ),
        }
    }
}
