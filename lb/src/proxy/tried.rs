//! Retry state for one request.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::TargetAnswer;
use super::refusal::{Failure, Refusal};
use crate::target::{Target, Ticket};

/// The maximum number of consecutive attempts. Unreachable targets are excluded from later attempts.
const MAX_ATTEMPTS: usize = 8;

/// How long a queued request waits before retrying an unreachable target.
const PAUSE: Duration = Duration::from_millis(250);

/// The failed attempts of one request.
#[derive(Debug, Default)]
pub(super) struct RetryState {
    /// The priority of the matched rule, if it is a forward rule.
    pub(super) rule: Option<u32>,
    pub(super) attempts: usize,
    /// This attempt or a later one may go to another region.
    pub(super) may_leave: bool,
    /// The unreachable targets, and when the latest one failed.
    unreachable: Vec<Arc<Target>>,
    unreachable_since: Option<Instant>,
    /// Attempts since the request last waited to retry unreachable targets.
    in_a_row: usize,
    /// The ticket of the last attempt, held until it is known whether there is another one.
    pub(super) last: Option<Ticket>,
    /// The last target declined the request, because the target or its connection is shutting down.
    pub(super) declined: bool,
    /// The target that may have processed the request without responding.
    sent_to: Option<Arc<Target>>,
    /// The request spent at least `Config::crash_suspect_after` at that target.
    may_be_deadly: bool,
    failure: Option<Failure>,
}

impl RetryState {
    pub(super) fn excludes(&self, target: &Arc<Target>) -> bool {
        self.unreachable
            .iter()
            .any(|tried| Arc::ptr_eq(tried, target))
    }

    /// Returns whether `target` is healthy and eligible for the request.
    pub(super) fn can_use(&self, target: &Arc<Target>, now: Instant) -> bool {
        target.is_healthy()
            && !target.is_ejected(now)
            && !target.is_draining()
            && !self.excludes(target)
    }

    /// Returns whether `target` may already have processed the request.
    pub(super) fn was_sent_to(&self, target: &Arc<Target>) -> bool {
        let mut sent_to = self.sent_to.iter();
        sent_to.any(|tried| Arc::ptr_eq(tried, target))
    }

    /// Records that `target` may have processed the request without responding, and returns whether a retry is allowed.
    /// Only one is, so that a request that crashes targets cannot reach them all.
    pub(super) fn may_repeat(&mut self, target: &Arc<Target>, may_be_deadly: bool) -> bool {
        let is_first = self.sent_to.is_none();
        self.may_be_deadly = may_be_deadly;
        self.sent_to = Some(Arc::clone(target));
        is_first
    }

    /// Returns whether the request must not go to the last healthy target, so that one request never crashes a whole group.
    pub(super) fn must_avoid_last_target(&self) -> bool {
        self.may_be_deadly
    }

    pub(super) fn give_up(&mut self, ticket: Ticket, why: Failure) {
        self.declined = false;
        self.last = Some(ticket);
        self.failure = Some(why);
        self.attempts += 1;
        self.in_a_row += 1;
    }

    /// Marks the ticket's target as unreachable. Always returns `None`.
    pub(super) fn unreachable(&mut self, ticket: Ticket, why: Failure) -> Option<TargetAnswer> {
        self.unreachable.push(Arc::clone(ticket.target()));
        self.unreachable_since = Some(Instant::now());
        self.give_up(ticket, why);
        None
    }

    pub(super) fn passed_on(&mut self) {
        if let Some(ticket) = self.last.take() {
            if self.declined {
                ticket.declined();
            } else {
                ticket.passed_on();
            }
        }
    }

    /// Returns when targets that could not be reached may be tried again.
    pub(super) fn again_at(&self) -> Option<Instant> {
        self.unreachable_since.map(|since| since + PAUSE)
    }

    /// Makes unreachable targets eligible again after `PAUSE`. Without the delay, a queued request would exhaust its
    /// attempts immediately.
    pub(super) fn forget_unreachable(&mut self, now: Instant) {
        if self.again_at().is_some_and(|again| again <= now) {
            self.unreachable.clear();
            self.unreachable_since = None;
            self.in_a_row = 0;
        }
    }

    /// Returns whether all attempts are used up.
    pub(super) fn is_exhausted(&self) -> bool {
        self.in_a_row >= MAX_ATTEMPTS
    }

    /// Returns whether the request's own previous ticket may be holding an eligible target at its limit.
    pub(super) fn may_fill_a_target(&self) -> bool {
        let mut last = self.last.iter();
        !self.is_exhausted() && last.any(|ticket| !self.excludes(ticket.target()))
    }

    /// Returns the error to send when no target is left: the last target's failure if there was one, otherwise
    /// `refusal`.
    pub(super) fn final_refusal(&mut self, refusal: Refusal) -> Refusal {
        if let Some(ticket) = &mut self.last {
            ticket.failed();
        }
        self.failure.map_or(refusal, Refusal::Target)
    }
}
