//! A range of affected versions.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Range {
    /// `None` is before every version.
    pub introduced: Option<String>,
    pub end: End,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum End {
    Open,
    Fixed(String),
    LastAffected(String),
}

impl Range {
    /// Returns whether a version is affected. `compare_to` compares the version with a bound.
    pub(crate) fn contains(&self, compare_to: impl Fn(&str) -> Ordering) -> bool {
        self.introduced
            .as_deref()
            .is_none_or(|first| compare_to(first).is_ge())
            && match &self.end {
                End::Open => true,
                End::Fixed(fixed) => compare_to(fixed).is_lt(),
                End::LastAffected(last) => compare_to(last).is_le(),
            }
    }

    pub(super) fn fixed(&self) -> Option<&str> {
        match &self.end {
            End::Fixed(fixed) => Some(fixed),
            End::Open | End::LastAffected(_) => None,
        }
    }
}
