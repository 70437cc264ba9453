//! A request's turn: when it came, and how it waits for a target.

use std::sync::Arc;
use std::time::Instant;

use roadstead_http1::Clock;
use tokio::time::timeout_at;

use super::refusal::Refusal;
use crate::table::TargetGroup;
use crate::waiting::Waiter;

/// How far a request's turn has come.
#[derive(Debug)]
pub(super) struct Turn {
    now: Instant,
    waiter: Option<Waiter>,
    /// Until when it waits for a target; a pause of its group does not count.
    deadline: Option<Instant>,
}

impl Turn {
    /// Returns the turn of a request that came at that moment.
    pub(super) fn at(now: Instant) -> Self {
        Self {
            now,
            waiter: None,
            deadline: None,
        }
    }

    /// Returns when the last look for a target began.
    pub(super) fn now(&self) -> Instant {
        self.now
    }

    pub(super) fn has_waited(&self) -> bool {
        self.waiter.is_some()
    }

    /// Returns whether the request waits, if there is no target for it.
    pub(super) fn may_wait(&self, group: &TargetGroup) -> bool {
        self.is_paused(group)
            || match self.deadline {
                Some(deadline) => self.now < deadline,
                None => group.waiting.patience.is_some(),
            }
    }

    /// Returns whether it waits even if there is a target, because its group is paused or others came before.
    pub(super) fn is_behind(&self, group: &TargetGroup) -> bool {
        self.is_paused(group) || (self.waiter.is_none() && !group.room.is_empty())
    }

    fn is_paused(&self, group: &TargetGroup) -> bool {
        let until = group.waiting.paused_until;
        until.is_some_and(|until| self.now < until)
    }

    /// Waits until another look is worthwhile, but not beyond `at_most`.
    ///
    /// # Errors
    /// Fails when as many requests wait as are allowed to.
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
                let patience = waiting.patience.unwrap_or_default();
                let until = match waiting.paused_until.filter(|until| self.now < *until) {
                    Some(end_of_pause) => end_of_pause,
                    None => *self.deadline.get_or_insert(self.now + patience),
                };
                let until = at_most.map_or(until, |at_most| until.min(at_most));
                clock.stop();
                // It does not matter whether it was called: the next look shows what has changed.
                let _called = timeout_at(until.into(), waiter.called(calls)).await;
                clock.begin();
            }
            Some(_) | None => {
                let entered = group.room.enter(waiting.most);
                let (waiter, before) = entered.ok_or(Refusal::Overload)?;
                self.waiter = Some(waiter);
                if before == 0 && group.targets.iter().all(|target| target.is_draining()) {
                    group.room.report_now();
                }
                if before > 0 && !self.is_paused(group) {
                    // Others came before. Each of them calls the next when it leaves.
                    let calls = group.room.calls();
                    return Box::pin(self.wait(clock, group, calls, at_most)).await;
                }
                // From now on the request can be called, so it looks once more before it waits.
            }
        }
        self.now = Instant::now();
        Ok(())
    }

    /// It has a target.
    pub(super) fn end(&mut self) {
        self.waiter = None;
    }
}
