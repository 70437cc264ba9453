//! Queues a request while it waits for a target.

use std::sync::Arc;
use std::time::Instant;

use tokio::time::timeout_at;

use super::refusal::Refusal;
use crate::clock::Clock;
use crate::table::TargetGroup;
use crate::waiting::Waiter;

/// A request's queueing state.
#[derive(Debug)]
pub(super) struct Turn {
    now: Instant,
    waiter: Option<Waiter>,
    /// The deadline for finding a target. Time during which the group is paused does not count.
    deadline: Option<Instant>,
}

impl Turn {
    /// Creates the state for a request that arrived at `now`.
    pub(super) fn at(now: Instant) -> Self {
        Self {
            now,
            waiter: None,
            deadline: None,
        }
    }

    /// Returns when the latest target lookup started.
    pub(super) fn now(&self) -> Instant {
        self.now
    }

    pub(super) fn has_waited(&self) -> bool {
        self.waiter.is_some()
    }

    /// Returns whether the request may queue if no target is available.
    pub(super) fn may_wait(&self, group: &TargetGroup) -> bool {
        self.is_paused(group)
            || match self.deadline {
                Some(deadline) => self.now < deadline,
                None => group.waiting.max_wait.is_some(),
            }
    }

    /// Returns whether the request must queue even if a target is available, because the group is paused or other
    /// requests are ahead of it.
    pub(super) fn is_behind(&self, group: &TargetGroup) -> bool {
        self.is_paused(group) || (self.waiter.is_none() && !group.room.is_empty())
    }

    fn is_paused(&self, group: &TargetGroup) -> bool {
        let until = group.waiting.paused_until;
        until.is_some_and(|until| self.now < until)
    }

    /// Waits until another lookup is worthwhile, but no later than `at_most`.
    ///
    /// # Errors
    /// Fails if the queue is full.
    pub(super) async fn wait(
        &mut self,
        clock: &Clock,
        group: &Arc<TargetGroup>,
        calls: u64,
        at_most: Option<Instant>,
    ) -> Result<(), Refusal> {
        let waiting = &group.waiting;
        match &self.waiter {
            Some(waiter) if waiter.is_in(&group.room) => {
                let max_wait = waiting.max_wait.unwrap_or_default();
                let until = match waiting.paused_until.filter(|until| self.now < *until) {
                    Some(end_of_pause) => end_of_pause,
                    None => *self.deadline.get_or_insert(self.now + max_wait),
                };
                let until = at_most.map_or(until, |at_most| until.min(at_most));
                clock.stop();
                // A notification and a timeout both lead to another lookup.
                let _called = timeout_at(until.into(), waiter.called(calls)).await;
                clock.begin();
            }
            Some(_) | None => {
                let entered = group.room.enter(waiting.max);
                let (waiter, before) = entered.ok_or(Refusal::Overload)?;
                self.waiter = Some(waiter);
                group.traffic.note_activity();
                if before == 0 && group.targets.iter().all(|target| target.is_draining()) {
                    group.room.report_now();
                }
                if before > 0 && !self.is_paused(group) {
                    // Other requests are ahead. Each notifies the next when it leaves the queue.
                    let calls = group.room.calls();
                    return Box::pin(self.wait(clock, group, calls, at_most)).await;
                }
                // Now that the request can be notified, check for a target once more before waiting.
            }
        }
        self.now = Instant::now();
        Ok(())
    }

    /// Leaves the queue once the request has a target.
    pub(super) fn end(&mut self) {
        self.waiter = None;
    }
}
