//! What was tried for one request.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::TargetAnswer;
use super::refusal::{Failure, Refusal};
use crate::target::{Target, Ticket};

/// The most attempts in a row. A target that could not be reached is left out of the next ones.
const MOST_ATTEMPTS: usize = 8;

/// How long a request that waits leaves a target alone that it could not reach.
const PAUSE: Duration = Duration::from_millis(250);

/// A request that was with a target for longer may have crashed it. If the target has merely closed an unused
/// connection, that shows sooner.
const LONG: Duration = Duration::from_millis(100);

/// What was tried for one request without success.
#[derive(Debug, Default)]
pub(super) struct Tried {
    /// The priority of the rule that it follows, if that sends it to targets.
    pub(super) rule: Option<u32>,
    pub(super) attempts: usize,
    /// This attempt or a later one may go to another region. The head is written once for all of them.
    pub(super) may_leave: bool,
    /// Targets that cannot be reached, and since when that is known of the last.
    unreachable: Vec<Arc<Target>>,
    unreachable_since: Option<Instant>,
    /// Attempts since it last waited for a target that cannot be reached.
    in_a_row: usize,
    /// The ticket of the last attempt, held until it is known whether there is another one.
    pub(super) last: Option<Ticket>,
    /// The last target has refused the request, because it is ending, or its connection is.
    pub(super) declined: bool,
    /// The target that may have acted on it already, and gave no answer.
    sent_to: Option<Arc<Target>>,
    /// It was there for longer than `LONG`.
    may_be_deadly: bool,
    failure: Option<Failure>,
}

impl Tried {
    pub(super) fn excludes(&self, target: &Arc<Target>) -> bool {
        self.unreachable
            .iter()
            .any(|tried| Arc::ptr_eq(tried, target))
    }

    /// Returns whether that target may have acted on it already.
    pub(super) fn was_sent_to(&self, target: &Arc<Target>) -> bool {
        let mut sent_to = self.sent_to.iter();
        sent_to.any(|tried| Arc::ptr_eq(tried, target))
    }

    /// A target that may have acted on the request gave no answer; returns whether another target may get it. That is allowed once: a
    /// request that crashes its targets must not reach all of them.
    pub(super) fn may_repeat(&mut self, target: &Arc<Target>, sent: Instant) -> bool {
        let is_first = self.sent_to.is_none();
        self.may_be_deadly = sent.elapsed() >= LONG;
        self.sent_to = Some(Arc::clone(target));
        is_first
    }

    /// Returns whether the request must not go to the last healthy target, so that one request never crashes a whole group.
    pub(super) fn spares_the_last(&self) -> bool {
        self.may_be_deadly
    }

    pub(super) fn give_up(&mut self, ticket: Ticket, why: Failure) {
        self.declined = false;
        self.last = Some(ticket);
        self.failure = Some(why);
        self.attempts += 1;
        self.in_a_row += 1;
    }

    /// The target of this ticket cannot be reached; returns that there is no answer.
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

    /// Lets targets that could not be reached be tried again, but only after `PAUSE`: otherwise a request that waits for its turn
    /// would use up all attempts at once.
    pub(super) fn forget_unreachable(&mut self, now: Instant) {
        if self.again_at().is_some_and(|again| again <= now) {
            self.unreachable.clear();
            self.unreachable_since = None;
            self.in_a_row = 0;
        }
    }

    /// Returns whether all attempts are used up.
    pub(super) fn is_enough(&self) -> bool {
        self.in_a_row >= MOST_ATTEMPTS
    }

    /// Returns whether the request's own last ticket may be what fills a target that could take it.
    pub(super) fn may_fill_a_target(&self) -> bool {
        let mut last = self.last.iter();
        !self.is_enough() && last.any(|ticket| !self.excludes(ticket.target()))
    }

    /// There is no further target. The failure of the last one, if there was one, decides the answer.
    pub(super) fn in_vain(&mut self, refusal: Refusal) -> Refusal {
        if let Some(ticket) = &mut self.last {
            ticket.failed();
        }
        self.failure.map_or(refusal, Refusal::Target)
    }
}
