//! Where requests wait for a target: those of a group that is paused, whose targets are all full, or that has none ready.
//!
//! By default no request waits for a full target, and the answer is 503 with `Retry-After`: `proxy/pick.rs` finds that there is no target,
//! and `proxy/turn.rs` decides by the group's settings whether and how long the request waits.
//!
//! The number of waiting requests is limited here. They are called when there may be room: one when a request has ended, all when the
//! targets have changed. A call carries no data: the request looks for a target again.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};

use tokio::sync::Notify;

/// The waiting requests of one target group, of all workers.
#[derive(Debug, Default)]
pub(crate) struct Room {
    waiting: AtomicUsize,
    calls: AtomicU64,
    notify: Notify,
    /// Asks the control loop for a report.
    report: Arc<Notify>,
}

impl Room {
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

    /// Returns how many calls there were. Read this before looking for a target, so that no later call is missed.
    pub(crate) fn calls(&self) -> u64 {
        self.calls.load(SeqCst)
    }

    /// Lets one more wait, and returns how many were there before; `None` when there are `most` requests already.
    pub(crate) fn enter(self: &Arc<Self>, most: usize) -> Option<(Waiter, usize)> {
        let step = |waiting| (waiting < most).then_some(waiting + 1);
        let entered = self.waiting.fetch_update(SeqCst, SeqCst, step);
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

    /// A target may have room for one more request.
    pub(crate) fn call_one(&self) {
        if !self.is_empty() {
            self.calls.fetch_add(1, SeqCst);
            self.notify.notify_one();
        }
    }

    /// Something has changed for all.
    pub(crate) fn call_all(&self) {
        self.calls.fetch_add(1, SeqCst);
        self.notify.notify_waiters();
    }
}

/// A request that waits in a room.
#[derive(Debug)]
pub(crate) struct Waiter {
    room: Arc<Room>,
}

impl Waiter {
    pub(crate) fn is_in(&self, room: &Arc<Room>) -> bool {
        Arc::ptr_eq(&self.room, room)
    }

    /// Waits for a call after the first `calls`.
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
        // This request may have been called, and have left before it could use the call. So another one is called.
        self.room.call_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_room_has_so_many_places_and_no_more() {
        let room = Arc::new(Room::default());
        let first = room.enter(1);
        assert!(first.is_some() && room.enter(1).is_none());
        drop(first);
        assert!(room.enter(1).is_some());
        assert!(room.enter(0).is_none());
        assert!(room.is_empty());
    }

    #[tokio::test]
    async fn who_leaves_after_a_call_passes_it_on() {
        let room = Arc::new(Room::default());
        let ((first, _), (second, before)) = (room.enter(2).unwrap(), room.enter(2).unwrap());
        assert_eq!(before, 1);
        let calls = room.calls();
        drop(first);
        second.called(calls).await;
    }
}
