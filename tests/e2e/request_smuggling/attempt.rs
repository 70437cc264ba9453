//! One request of the corpus.

/// The expected outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The request never reaches a target, and its connection is closed.
    Refused,
    /// The request is rejected after its head was forwarded, so the target sees it aborted.
    BrokenOff,
    /// The client disconnects mid-request, so the target sees it aborted.
    CutShort,
    /// The request is unusual, and reaches the target in a form that only one reading fits.
    Accepted,
}

use Outcome::{Accepted, BrokenOff, CutShort, Refused};

/// A smuggling attempt and its expected outcome.
pub(crate) struct Attempt {
    pub(crate) name: &'static str,
    pub(crate) outcome: Outcome,
    head: &'static str,
    body: &'static str,
}

/// The request that replaces the placeholder `HIDDEN`.
pub(crate) const HIDDEN: &str = "GET /smuggled HTTP/1.1\r\nHost: shop.example\r\n\r\n";

/// Returns the request path. Aborted requests use a separate path so that they can be recognized.
pub(crate) fn path_of(outcome: Outcome) -> &'static str {
    match outcome {
        BrokenOff | CutShort => "/broken",
        Refused | Accepted => "/attempt",
    }
}

impl Attempt {
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let head = self.head.replace("PATH", path_of(self.outcome));
        let body = self.body.replace("HIDDEN", HIDDEN);
        [head, body].concat().into_bytes()
    }
}

pub(crate) const fn attempt(
    name: &'static str,
    outcome: Outcome,
    head: &'static str,
    body: &'static str,
) -> Attempt {
    Attempt {
        name,
        outcome,
        head,
        body,
    }
}
