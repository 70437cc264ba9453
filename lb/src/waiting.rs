//! Queues requests while their target group is paused, full, or has no ready target.
//!
//! By default, requests do not wait for a full target and get 503 with `Retry-After`. `proxy/pick.rs` detects that no
//! target is available, and `proxy/turn.rs` applies the group's queueing policy.
//!
//! This module limits the queue length and notifies waiters: one when a request finishes, and all when the targets
//! change. A notification, or "call", carries no data. The waiter simply repeats its lookup.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use tokio::sync::Notify;

/// The request queue of one target group, shared by all workers.
#[derive(Debug, Default)]
pub(crate) struct WaitQueue {
    waiting: AtomicUsize,
    calls: AtomicU64,
    notify: Notify,
    /// Asks the control loop for a report.
    report: Arc<Notify>,
}

impl WaitQueue {
    pub(crate) fn new(report: Arc<Notify>) -> Self {
        Self {
            report,
            ..Self::default()
        }
    }

    /// Reports the waiting requests at once, so that the control plane can wake a sleeping service.
    pub(crate) fn report_now(&self) {
        self.report.notify_one();
    }

    /// Returns the notification count. Read it before looking for a target, so that no later notification is missed.
    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(SeqCst)
    }

    /// Joins the queue and returns the number of earlier waiters, or `None` if `max` requests are already queued.
    pub(crate) fn enter(self: &Arc<Self>, max: usize) -> Option<(Waiter, usize)> {
        let step = |waiting| (waiting < max).then_some(waiting + 1);
        let entered = self.waiting.try_update(SeqCst, SeqCst, step);
        let room = Arc::clone(self);
        entered.ok().map(|before| (Waiter { room }, before))
    }

    /// Returns how many requests wait.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(SeqCst)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting() == 0
    }

    /// Wakes one waiter, because a target may have spare capacity.
    pub(crate) fn call_one(&self) {
        if !self.is_empty() {
            self.calls.fetch_add(1, SeqCst);
            self.notify.notify_one();
        }
    }

    /// Wakes all waiters.
    pub(crate) fn call_all(&self) {
        self.calls.fetch_add(1, SeqCst);
        self.notify.notify_waiters();
    }
}

/// A queued request. Leaves the queue on drop.
#[derive(Debug)]
pub(crate) struct Waiter {
    room: Arc<WaitQueue>,
}

impl Waiter {
    pub(crate) fn is_in(&self, room: &Arc<WaitQueue>) -> bool {
        Arc::ptr_eq(&self.room, room)
    }

    /// Waits for a notification, unless the count has already advanced past `calls`.
    pub(crate) async fn called(&self, calls: u64) {
        let mut called = pin!(self.room.notify.notified());
        called.as_mut().enable();
        if self.room.calls() == calls {
            called.await;
        }
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.room.waiting.fetch_sub(1, SeqCst);
        // Wake the next waiter, in case this one was notified but left without using the capacity.
        self.room.call_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_has_so_many_places_and_no_more() {
        let room = Arc::new(WaitQueue::default());
        let first = room.enter(1);
        assert!(first.is_some() && room.enter(1).is_none());
        drop(first);
        assert!(room.enter(1).is_some());
        assert!(room.enter(0).is_none());
        assert!(room.is_empty());
    }

    #[tokio::test]
    async fn a_notified_waiter_that_leaves_wakes_the_next_one() {
        let room = Arc::new(WaitQueue::default());
        let ((first, _), (second, before)) = (room.enter(2).unwrap(), room.enter(2).unwrap());
        assert_eq!(before, 1);
        let calls = room.calls();
        drop(first);
        second.called(calls).await;
    }
}
