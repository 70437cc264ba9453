//! The timer of a connection.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Instant;

use tokio::task::unconstrained;
use tokio::time::Sleep;

/// A timer that is set again only after it has fired, so that a request costs one check and no new timer.
#[derive(Debug)]
pub(crate) struct Timer<'a> {
    sleep: Pin<&'a mut Sleep>,
    is_set: bool,
}

impl<'a> Timer<'a> {
    /// Creates a timer from a `Sleep` pinned in the caller's future.
    pub(crate) fn new(sleep: Pin<&'a mut Sleep>) -> Self {
        Self {
            sleep,
            is_set: false,
        }
    }

    pub(crate) fn set(&mut self, moment: Instant) {
        self.is_set = false;
        self.sleep.as_mut().reset(moment.into());
    }

    /// Returns `Ready` once the timer has fired. The caller must then reset it.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if !self.sleep.is_elapsed() && std::mem::replace(&mut self.is_set, true) {
            return Poll::Pending;
        }
        // Without `unconstrained`, a task that has exhausted its budget would not register the timer, and `is_set`
        // would prevent a retry.
        ready!(pin!(unconstrained(self.sleep.as_mut())).poll(cx));
        Poll::Ready(())
    }
}
