//! Wakes all worker tasks when a listener closes or a target's requests are aborted.
//!
//! Otherwise an idle connection or a stalled response would notice only when its own timer fires.
//!
//! An alarm carries no data. Every poll of a request already checks its listener and target, at the cost of two loads,
//! so a woken task sees the change.

use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::AcqRel, Ordering::Acquire};
use std::task::{Poll, Waker};

use parking_lot::Mutex;
use slab::Slab;

/// The wakers of all worker tasks.
#[derive(Debug)]
pub(crate) struct Alarm {
    times: AtomicU64,
    workers: Box<[Mutex<Slab<Waker>>]>,
}

impl Alarm {
    pub(crate) fn new(workers: usize) -> Self {
        Self {
            times: AtomicU64::new(0),
            workers: (0..workers).map(|_| Mutex::default()).collect(),
        }
    }

    pub(crate) fn ring(&self) {
        self.times.fetch_add(1, AcqRel);
        for tasks in &self.workers {
            // Woken outside the lock, because accepting a connection needs it.
            let wakers: Vec<Waker> = tasks.lock().iter().map(|(_, task)| task.clone()).collect();
            wakers.into_iter().for_each(Waker::wake);
        }
    }

    /// Returns how often the alarm has rung. A task with subtasks wakes them when this number changes.
    pub(crate) fn times(&self) -> u64 {
        self.times.load(Acquire)
    }

    /// Registers the current task for wakeups until the returned guard is dropped.
    ///
    /// This does not wrap the task's future, because async functions store their arguments twice, which wastes memory
    /// on the many idle connections.
    pub(crate) async fn wake_me(&self, worker: usize) -> AlarmRegistration<'_> {
        let tasks = &self.workers[worker];
        let waker = std::future::poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
        let place = tasks.lock().insert(waker);
        AlarmRegistration { tasks, place }
    }
}

/// Keeps a task registered with the alarm until dropped.
pub(crate) struct AlarmRegistration<'a> {
    tasks: &'a Mutex<Slab<Waker>>,
    place: usize,
}

impl Drop for AlarmRegistration<'_> {
    fn drop(&mut self) {
        self.tasks.lock().remove(self.place);
    }
}

/// Waits for `future`; `None` once `is_over` is true. The code that makes it true must ring the alarm.
pub(crate) async fn unless<F: Future>(is_over: impl Fn() -> bool, future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    std::future::poll_fn(|cx| {
        if is_over() {
            return Poll::Ready(None);
        }
        future.as_mut().poll(cx).map(Some)
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::AtomicBool;

    use super::*;

    #[tokio::test]
    async fn the_alarm_wakes_a_task_that_waits_for_another_future() {
        let alarm = Arc::new(Alarm::new(1));
        let is_over = Arc::new(AtomicBool::new(false));
        let (task_alarm, task_is_over) = (Arc::clone(&alarm), Arc::clone(&is_over));
        let task = tokio::spawn(async move {
            let never = std::future::pending::<()>();
            let waiting = unless(|| task_is_over.load(Acquire), never);
            let _woken = task_alarm.wake_me(0).await;
            waiting.await
        });
        tokio::task::yield_now().await;
        alarm.ring();
        tokio::task::yield_now().await;
        assert!(!task.is_finished());
        is_over.store(true, std::sync::atomic::Ordering::Release);
        alarm.ring();
        assert_eq!(task.await.unwrap(), None);
        assert!(alarm.workers[0].lock().is_empty());
    }
}
