//! Tracks one request attempt at a target.

use std::sync::Arc;
use std::sync::atomic::Ordering::{AcqRel, Acquire};

use super::Target;
use crate::counts::Counts;

/// The outcome of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum End {
    /// Still in progress. A drop in this state means that the client disconnected or the request was aborted.
    Open,
    Served,
    Failed,
    /// Timed out without traffic, which could also be the client's fault.
    Expired,
    PassedOn,
    /// Like `PassedOn`, but the target declined the request.
    Declined,
}

/// A guard for one in-flight request. The target cannot finish draining while it exists.
#[derive(Debug)]
pub(crate) struct Ticket {
    target: Arc<Target>,
    counts: Option<Arc<Counts>>,
    worker: usize,
    end: End,
    is_stream: bool,
}

impl Ticket {
    /// Returns a ticket, or `None` when the target is draining, or full.
    pub(crate) fn begin(
        target: &Arc<Target>,
        counts: Option<&Arc<Counts>>,
        worker: usize,
    ) -> Option<Self> {
        target.begin().then(|| Self {
            target: Arc::clone(target),
            counts: counts.cloned(),
            worker,
            end: End::Open,
            is_stream: false,
        })
    }

    pub(crate) fn target(&self) -> &Arc<Target> {
        &self.target
    }

    pub(crate) fn worker(&self) -> usize {
        self.worker
    }

    /// Records that the request has become an upgraded connection or an event stream.
    pub(crate) fn becomes_stream(&mut self) {
        self.is_stream = true;
        self.target.streams.fetch_add(1, AcqRel);
    }

    /// Moves the request to the receipt of the deployment that drains its target. Returns whether the drain has cut the request.
    #[cold]
    fn end_during_drain(&mut self) -> bool {
        self.counts = self
            .counts
            .take()
            .map(|own| self.target.drain_counts.load_full().unwrap_or(own));

        let ends_with_task = self.end == End::Failed && self.target.is_released.load(Acquire);
        if ends_with_task && self.is_stream {
            // Its client reconnects.
            self.end = End::Served;
        }
        ends_with_task || self.target.is_cut()
    }

    /// Records that the target sent a complete response.
    pub(crate) fn served(&mut self) {
        self.end = End::Served;
    }

    /// Records a gateway error or a truncated response.
    pub(crate) fn failed(&mut self) {
        self.end = End::Failed;
    }

    /// Records an inactivity timeout.
    pub(crate) fn expired(&mut self) {
        self.end = End::Expired;
    }

    /// Records a retry after this target declined the request, which does not count as a failure.
    pub(crate) fn declined(mut self) {
        self.end = End::Declined;
    }

    /// Records a retry on another target.
    pub(crate) fn passed_on(mut self) {
        self.end = End::PassedOn;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let is_cut = self.target.is_draining() && self.end_during_drain();
        if self.is_stream {
            self.target.streams.fetch_sub(1, AcqRel);
        }

        match self.end {
            End::Served => self.target.record_success(),
            End::Failed | End::PassedOn if !self.target.is_draining() => self.target.has_failed(),
            End::Open | End::Failed | End::Expired | End::PassedOn | End::Declined => {}
        }
        for traffic in [
            &self.target.traffic,
            self.target.group_context.traffic.as_ref(),
        ] {
            match self.end {
                End::Failed | End::Expired => traffic.failed(self.worker),
                End::PassedOn | End::Declined => traffic.retried(self.worker),
                End::Open | End::Served => {}
            }
        }
        // A retried failure still counts against the deployment. An abort at the drain deadline does not, and neither does a request
        // that reached a starting target because no other was left.
        if matches!(self.end, End::Failed | End::Expired | End::PassedOn)
            && !is_cut
            && self.target.health.lock().is_proven()
            && let Some(deployment) = &*self.target.deployment.load()
        {
            deployment.failed(self.worker);
        }
        if let Some(counts) = &self.counts {
            let shard = counts.of(self.worker);
            match self.end {
                End::Served => shard.served.add(1),
                End::Open | End::Failed | End::Expired if is_cut => {
                    shard.cut.add(1);
                }
                End::Failed | End::Expired => shard.failed.add(1),
                End::PassedOn | End::Declined => shard.retried.add(1),
                End::Open => {}
            }
        }
        // The counts come first, because a report that says drained must include the last request.
        self.target.end();
    }
}
